// Package endcommand finds a recovery_end_command that would end the server at its promotion. That
// happens if the shell can't start a program; any other failure is only logged. The package never
// runs the command, and passes one whose outcome it can't foresee.
package endcommand

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/text/printable"
)

// Query returns the command that a promotion runs. It reloads the files, so their value counts.
const Query = `SELECT coalesce((SELECT setting FROM pg_file_settings WHERE lower(name) = 'recovery_end_command'
	AND source <> 'command line' ORDER BY seqno DESC LIMIT 1), CASE source WHEN 'command line' THEN s.setting END) AS command
	FROM pg_settings AS s WHERE name = 'recovery_end_command'`

// lookUp is a script that fails unless the program in $1 could start, with a script's interpreter.
const lookUp = `p=$(command -v -- "$1") || exit 1
case $p in */*) ;; *) exit 0 ;; esac
test -f "$p" && test -x "$p" || exit 1
test "$(head -c 2 "$p" 2>/dev/null)" = '#!' || exit 0
read -r line <"$p"
set -f -- ${line#??}
case $1:$2 in */env:[a-z]*) command -v "$2" >/dev/null ;; *) test $# = 0 || test -x "$1" ;; esac`

// errProgramFailed is the SQLSTATE external_routine_exception.
const errProgramFailed = "38000"

// Check has the server's own shell look the programs up, with its user, PATH and view of the files.
// The session should log no errors. A finding names only the program, since the rest may be a secret.
func Check(ctx context.Context, c pgsql.Querier, command string, major int) ([]dbstate.Finding, error) {
	const remedy = "correct that on that node, or remove the setting and reload the server"
	if major >= 16 && strings.Contains(placeholder.ReplaceAllString(command, ""), "%") {
		const text = "recovery_end_command has a placeholder other than %r and %%"
		return []dbstate.Finding{rehearsal.Step(text, remedy)}, nil
	}
	for _, need := range listNeeds(command) {
		script := lookUp
		if need.isScript {
			script = `test -r "$1"`
		}
		err := c.Do(ctx, "COPY (SELECT WHERE false) TO PROGRAM "+pgsql.Quote("set -- "+need.word+"\n"+script))
		if pgsql.HasCode(err, errProgramFailed) {
			text := "recovery_end_command needs " + need.word + ", which is missing or can't be run"
			return []dbstate.Finding{rehearsal.Step(printable.Line(text), remedy)}, nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// need is a file without which the command ends with the status 126 or 127.
type need struct {
	word     string // as the shell gets it; its expansion runs nothing
	isScript bool   // bash reads it, so it needn't be executable
}

var (
	placeholder = regexp.MustCompile(`%[r%]`)
	token       = regexp.MustCompile(`#.*|&&|\|\||\d*[<>]+&?|[;&|()\n]|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s;&|()<>])+`)
	redirection = regexp.MustCompile(`^\d*[<>]`)
	assignment  = regexp.MustCompile(`^\w+=`)
	// plainWord has no substitution, pattern or escape, and no variable but $HOME.
	plainWord = regexp.MustCompile(`^(?:[\w./+~][\w./+~@:,-]*|'[\w./+@:, -]*'|"(?:\$HOME)?[\w./+@:, -]*"|\$HOME/)+$`)
)

// unforeseeable are the words after which the status, or the way to a program, may be another.
var unforeseeable = []string{
	"(", ")", "{", "!", "if", "for", "while", "until", "case",
	"cd", ".", "source", "eval", "export", "set", "trap", "exit", "alias",
}

// listNeeds returns the needs of the last list of commands, whose status is that of the whole.
func listNeeds(command string) (needs []need) {
	var words []string
	tokens := token.FindAllString(strings.TrimRight(command, "; \t\n"), -1)
	guarded := false // the rest of this list may be skipped, or its failure ignored
	for i := 0; i <= len(tokens); i++ {
		next := "&&"
		if i < len(tokens) {
			next = tokens[i]
		}
		switch {
		case strings.ContainsAny(next, "`") || strings.HasPrefix(next, "PATH=") || next == "(",
			len(words) == 0 && slices.Contains(unforeseeable, next):
			return nil
		case strings.HasPrefix(next, "#"):
		case redirection.MatchString(next):
			i = min(i+1, len(tokens)-1)
		case next == ";" || next == "\n" || next == "&":
			words, needs, guarded = nil, nil, false
		case next == "||":
			words, needs, guarded = nil, nil, true
		case next == "|":
			words = nil
		case next == "&&":
			if len(words) > 0 && slices.Contains([]string{"test", "[", "command", "which", "type"}, words[0]) {
				guarded = true
			}
			if !guarded {
				needs = append(needs, listPrograms(words)...)
			}
			words = nil
		default:
			words = append(words, next)
		}
	}
	return needs
}

// listPrograms returns the program of a simple command, and those that a common wrapper starts.
func listPrograms(words []string) (needs []need) {
	for len(words) > 0 && assignment.MatchString(words[0]) {
		words = words[1:]
	}
	if len(words) == 0 || !plainWord.MatchString(words[0]) {
		return nil
	}
	needs, rest := []need{{word: words[0]}}, words[1:]
	switch name := words[0][strings.LastIndex(words[0], "/")+1:]; {
	case name == "exec" || name == "env" || name == "nice" || name == "nohup":
		return append(needs, listPrograms(rest)...)
	case name == "timeout" && len(rest) > 1 && plainWord.MatchString(rest[0]):
		return append(needs, listPrograms(rest[1:])...)
	case name == "bash" && len(rest) > 0 && plainWord.MatchString(rest[0]) && strings.Contains(rest[0], "/"):
		return append(needs, need{rest[0], true})
	}
	return needs
}
