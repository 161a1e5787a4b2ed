package keepalived

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/shell"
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
	search    = regexp.MustCompile(`\bp(?:grep|kill) [^|;&<>)]*`)
	fullFlag  = regexp.MustCompile(` (-[a-z]*f[a-z]*|--full)\b`)
	psInPipe  = regexp.MustCompile(`\bps [^|;&]*\|[^|]`)
	// inWord matches syntax that may as well be part of a password. An operator between two letters
	// is plain only before one of the usual commands.
	inWord        = regexp.MustCompile(`[^\s&|<>]&[^&>]|[^\s(;|&]\$[^({\s]|\$[a-z$]|\w[()` + "`" + `]\w|[^\s;|&<>][;|&<>]+[^\s;|&<>/(]`)
	usualCommand  = regexp.MustCompile(`(;|&&|\|)([ef]?grep|wc|awk|exit|test|then|else|fi)\b|>&\d`)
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

// flawInShell returns why a line would be no good check in a shell, or "".
func flawInShell(s statement, line string) string {
	findsItself := psInPipe.MatchString(line) && !strings.Contains(line, "grep -v grep")
	for _, call := range search.FindAllString(line, -1) {
		words, ok := cutWords(call, true)
		findsItself = findsItself || fullFlag.MatchString(call) && (!ok || slices.ContainsFunc(words[1:], func(w string) bool {
			found, err := regexp.MatchString(w, line)
			return (found || err != nil) && strings.IndexAny(w, "-12") != 0 // neither an option nor the 2 of 2>
		}))
	}
	const remedy = "; put the commands into a script that exits with 1 if the service is down"
	switch {
	case takesUser(s):
	case !shell.CanFail(line):
		return "; in a shell the check might never fail, because only the last command's exit status counts" + remedy
	case findsItself:
		return "; in a shell the check would never fail, because the search finds that shell's arguments" + remedy
	}
	return ""
}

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
			why = fmt.Sprintf("the command has %q, which needs bash, but %s runs it, as under keepalived", construct, c.words[program])
			if flaw := flawInShell(s, c.words[script]); flaw != "" {
				return nil, why + flaw
			}
			return slices.Replace(slices.Clone(c.words), program, program+1, "/bin/bash"), why
		}
	}
	needed := shell.Needed(line)
	plain := !inWord.MatchString(usualCommand.ReplaceAllString(shell.MaskQuoted(line), " "))
	switch outside := len(c.user) > 0 && user == ""; {
	case len(c.words) == 0, inline && script == len(c.words)-1 && !outside:
	case needed && plain:
		words = inShell(s.keyword(), line)
		if flaw := flawInShell(s, words[2]); flaw != "" {
			return nil, noShell + flaw
		}
		return words, noShell + "; to run it in a shell, replace the command"
	case needed && !outside:
		return nil, "there is no shell, so the program gets characters such as & and $ unchanged, as under keepalived; " +
			"that is right for a password, but shell syntax belongs in a script"
	case outside:
		if !needed {
			words, _ = cutWords(line, true)
		}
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
	controls := r.reportControls(s, c, label)
	words, why := intended(s, c)
	if why == "" {
		return c.escapes || controls
	}
	n := Note{Fate: Changed, Text: label + why}
	if path, args, unusable := (command{words: words}).program(); unusable == "" {
		n.KeepalivedLine = keepalivedLine(s, words)
		n.setKey(key, append(programKeys(path, args), more...))
	}
	r.advise(s, n)
	return true
}

var absolutePath = regexp.MustCompile(`/[^\s;&|<>()'"]+`)

// reportControls reports a command that stops or starts keepalived, itself or in a copied script.
func (r *router) reportControls(s statement, c command, label string) (found bool) {
	report := func(what string, k *shell.Control) {
		r.note(s, Changed, label+what+" "+k.Effect+"; "+k.Remedy)
		found = true
	}
	for _, k := range shell.Controls {
		if line, _ := commandLine(s); k.Line(line) > 0 {
			report("the command", k)
		}
		for _, path := range absolutePath.FindAllString(c.said(), -1) {
			if line := k.Line(r.copyOf(path)); line > 0 {
				report(fmt.Sprintf("line %d of %s on the router", line, path), k)
			}
		}
	}
	return found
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
