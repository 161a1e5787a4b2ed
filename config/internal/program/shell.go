package program

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/solevip/solevip/config/internal/shell"
)

var interpreter = regexp.MustCompile(`^#![ \t]*(?:\S*/env[ \t]+)?(\S+)`)

// warnOfShell warns of a command that its shell will not run as it was meant. For example, dash
// runs "check &>/dev/null" in the background, so that the check never fails.
func (in *Inspector) warnOfShell(p Invocation) {
	warn := func(program, script, place, remedy string) {
		if construct, line := shell.BashSyntax(script); line > 0 && lacksBashSyntax(program) {
			if place != "" {
				place = fmt.Sprintf("line %d of ", line) + place
			}
			in.rep.Warn(p.Key, fmt.Sprintf("%s has %q, which needs bash, but %s runs it",
				cmp.Or(place, "the command"), construct, program), remedy)
		}
	}
	words := append([]string{p.Path}, p.Args...)
	if program, script, ok := shell.Inline(words); ok {
		warn(words[program], words[script], "", "write /bin/bash as the shell")
		return
	}
	file := p.script()
	text := scriptText(file)
	switch m := interpreter.FindStringSubmatch(text); {
	case shell.IsShell(p.Path) && len(p.Args) == 0:
		in.rep.Warn(p.Key, p.Path+" gets no command as its first argument; hooks and notify scripts get the event there",
			"put the command into a script, and write that script's path")
	case file != p.Path:
		warn(p.Path, text, file, "write /bin/bash as the shell")
	case m != nil:
		warn(m[1], text, file, "make its first line #!/bin/bash")
	case p.ShellFallback:
		warn("/bin/sh", text, file, "make its first line #!/bin/bash")
	}
}

// lacksBashSyntax reports whether a program is a POSIX shell. On some systems sh is a link to bash.
func lacksBashSyntax(program string) bool {
	target, _ := filepath.EvalSymlinks(lookUp(program, fallbackPath))
	return shell.IsPOSIX(program) && filepath.Base(target) != "bash"
}
