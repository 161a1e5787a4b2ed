package keepalived

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/text/shell"
)

// advise adds a note with finished lines. It leaves out the line for keepalived.conf if a macro, a
// condition or another statement shares the original line, because replacing it would lose those.
func (r *router) advise(s statement, n Note) {
	if r.written[s.at] != s.raw {
		n.KeepalivedLine = ""
	}
	n.Place, n.Keyword = s.at, s.keyword()
	r.log.put(n)
}

// setKey adds the line that gives a value to a key of solevip's file. The key is a whole path.
func (n *Note) setKey(key string, value any) {
	if dot := strings.LastIndex(key, "."); dot > 0 {
		n.Text += "; solevip's key is under " + key[:dot]
		n.SolevipLine = fmt.Sprintf("%s: %v", key[dot+1:], value)
	}
}

var (
	quotedCommand = regexp.MustCompile(`^(?:"([^\s"]*)"|"(.*)"|'(.*)'|(\S+))(\s.*)?$`)
	userAndGroup  = regexp.MustCompile(`^(\s+\w[\w.-]*(\s+:?\w[\w.-]*)?)?$`)
	unescape      = strings.NewReplacer(`\"`, `"`, `\$`, `$`, `\\`, `\`)
	urlWithQuery  = regexp.MustCompile(`\s(\w+://[^\s|;<>$']*&\w[^\s|;<>$')]*)`)
	// scriptCall matches a command that is named by its path, up to the end of its arguments.
	scriptCall = regexp.MustCompile(`(?:^|[;&|])\s*(?:(?:\S*/)?(?:sudo|sh|bash) +)?(\S*/[^\s;&|<>]+)` +
		`((?: +[^\s;&|<>]+)*?) *(?:\d?[<>]|[;&|]|$)`)
	// These searches would find their own shell, whose arguments have the pattern too.
	psAndGrep = regexp.MustCompile(`\bps [^|;&]*\|( *e?grep )`)
	pgrepFull = regexp.MustCompile(`(\bpgrep -f +['"]?)([\w/])`)
	// endsInFilter matches a pipeline whose exit status is 0 whatever its output is.
	endsInFilter  = regexp.MustCompile(`[^|]\| *(wc|head|tail|cut|tee|sort|tr)\b[^|;&)` + "`" + `]*$`)
	systemProgram = regexp.MustCompile(`^(/usr)?/s?bin/`)
	usesArguments = regexp.MustCompile(`\$\{?[1-9@*]`)
	plainWord     = regexp.MustCompile(`^[\w/.:=@%+,-]+$`)
)

// takesUser reports whether a user and a group may follow a statement's command.
func takesUser(s statement) bool { return s.keyword() != "script" && s.keyword() != "misc_path" }

// commandLine returns a statement's command as its author would type it into a shell, and the user
// that follows it.
func commandLine(s statement) (line, user string) {
	m := quotedCommand.FindStringSubmatch(strings.TrimSpace(strings.TrimPrefix(s.raw, s.keyword())))
	if m == nil {
		return "", ""
	}
	if line = unescape.Replace(m[1]+m[2]) + m[3] + m[4]; takesUser(s) && userAndGroup.MatchString(m[5]) {
		return strings.TrimSpace(line), m[5]
	}
	return strings.TrimSpace(line + m[5]), ""
}

// withURLsQuoted replaces each unquoted URL that has an &, at which a shell would end the command.
func withURLsQuoted(line string) string {
	for _, m := range slices.Backward(urlWithQuery.FindAllStringSubmatchIndex(shell.MaskQuoted(line), -1)) {
		if url := line[m[2]:m[3]]; !strings.ContainsAny(url, `"\`) {
			line = line[:m[2]] + "'" + url + "'" + line[m[3]:]
		}
	}
	return line
}

// inShell returns the command that runs a line in a shell. For the keywords that append arguments,
// the line's first script gets them.
func inShell(keyword, line string) []string {
	line = pgrepFull.ReplaceAllString(line, "$1[$2]")
	if m := psAndGrep.FindStringSubmatchIndex(line); m != nil && !strings.Contains(line, "grep -v grep") {
		line = line[:m[2]] + " grep -v grep |" + line[m[2]:]
	}
	words := []string{"/bin/sh", "-c", line}
	if _, at := shell.BashSyntax(line); at > 0 {
		words[0] = "/bin/bash"
	}
	if keyword != "notify" && !strings.HasSuffix(keyword, "fifo_script") {
		return words
	}
	code := shell.MaskQuoted(line)
	for from := 0; !usesArguments.MatchString(code); {
		m := scriptCall.FindStringSubmatchIndex(code[from:])
		if m == nil {
			break
		}
		if end := from + m[5]; !systemProgram.MatchString(code[from+m[2]:]) {
			words[2] = line[:end] + " $@" + line[end:]
			break
		}
		from += m[5]
	}
	return append(words, keyword) // The shell takes its first argument as $0.
}

const noShell = "there is no shell, so the program gets the shell's syntax as arguments, as under keepalived"

// intended returns the command that a statement's author meant, and why keepalived runs another.
// The reason is "" if they are the same, and the command is nil if it is not plain.
func intended(s statement, c command) (words []string, why string) {
	line, user := commandLine(s)
	line = withURLsQuoted(line)
	if s.keyword() == "script" && strings.HasPrefix(c.said(), "<") { // keepalived's one use of a shell
		c.words = []string{"/bin/sh", "-c", c.said()}
	}
	program, script, inline := shell.Inline(c.words)
	if inline && shell.IsPOSIX(c.words[program]) {
		if construct, at := shell.BashSyntax(c.words[script]); at > 0 {
			return slices.Replace(slices.Clone(c.words), program, program+1, "/bin/bash"),
				fmt.Sprintf("the command has %q, which needs bash, but %s runs it, as under keepalived", construct, c.words[program])
		}
	}
	switch outside := len(c.user) > 0 && user == ""; {
	case len(c.words) == 0, inline && script == len(c.words)-1 && !outside:
	case !takesUser(s) && endsInFilter.MatchString(shell.MaskQuoted(line)):
		return nil, noShell + "; in a shell the check would never fail, because only the last command's exit status counts"
	case shell.Needed(line):
		return inShell(s.keyword(), line), noShell + "; to run it in a shell, replace the command"
	case outside:
		words, _ = cutWords(line, true)
		return words, fmt.Sprintf("keepalived runs it without %q, which stands outside of the quotes, and so does solevip; "+
			"if these are arguments, replace the command", strings.Join(c.user, " "))
	}
	return nil, ""
}

// reportCommand reports the doubts about a statement's command, and returns whether there are any.
// In solevip's file the command has a key, and more keys beside its path and arguments. The key is
// "" if the command was left out.
func (r *router) reportCommand(s statement, label, key string, more pairs) bool {
	c := commandOf(s)
	if c.escapes {
		r.note(s, Changed, label+"keepalived 2.3.2 changed how backslashes are read; the import follows the earlier releases")
	}
	words, why := intended(s, c)
	if why == "" {
		return c.escapes
	}
	n := Note{Fate: Changed, Text: label + why}
	if path, args, unusable := (command{words: words}).program(); unusable == "" {
		n.KeepalivedLine = keepalivedLine(s, words)
		n.setKey(key, append(programKeys(path, args), more...))
	}
	r.advise(s, n)
	return true
}

// keepalivedLine writes a statement with another command. It returns "" if that needs backslashes,
// which keepalived's releases read differently.
func keepalivedLine(s statement, words []string) string {
	if strings.ContainsAny(strings.Join(words, ""), `'"\`) {
		return ""
	}
	_, user := commandLine(s)
	return fmt.Sprintf(`%s "%s"%s`, s.keyword(), strings.Join(each(words, func(w string) string {
		if plainWord.MatchString(w) {
			return w
		}
		return "'" + w + "'"
	}), " "), user)
}

// processTest matches the commands that only test whether a process with some name exists.
var processTest = regexp.MustCompile(`^(?:(?:/usr)?/s?bin/)?` +
	`(?:killall(?: -q)? (?:-0|-s ?0)(?: -q)?|(pidof)(?: -[sq])*|ps -C|pgrep -x|(pgrep|pkill -0)) +['"]?(\w[\w.-]*)['"]?` +
	`(?: --no-headers?)?(?: *\| *wc -l)?(?: *(?:[12&]?>>? */dev/null|2>&1))*(?: *&& *exit 0)?(?: *\|\| *exit 1)?;?$`)

// adviseProcess suggests a process check for a script that only looks for a process, and returns
// whether it did.
func (r *router) adviseProcess(s statement) bool {
	line, _ := commandLine(s)
	words := commandOf(s).words
	if program, script, ok := shell.Inline(words); ok && program == 0 && script == len(words)-1 {
		line = words[script]
	}
	// The kernel shortens a process's name to 15 bytes. Only pidof compares the executable's
	// whole name instead, as the process check does.
	m := processTest.FindStringSubmatch(strings.Join(strings.Fields(line), " "))
	if m == nil || len(m[3]) > 15 && m[1] == "" {
		return false
	}
	text := checksKey + "[].script; a process check tests the same without a program; it can replace the check's script line, " +
		"and keeps its interval, weight, rise and fall"
	if m[2] != "" {
		text += ". The check needs the whole name, so use it only if pgrep -x " + m[3] + " finds the service too"
	}
	r.advise(s, Note{Fate: Mapped, Text: text, SolevipLine: "process: {name: " + quote(m[3]) + "}"})
	return true
}
