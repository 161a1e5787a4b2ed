package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/shell"
)

// invocation is a program as the daemon starts it.
type invocation struct {
	key  string // of its path
	path string
	args []string // that it gets first; none where the daemon puts a word of its own before them
	user string
	// orShell is set where /bin/sh reads a text that the kernel doesn't start: for checks and notifications.
	orShell bool
}

// script is [reader.program] of a check or a notification, whose keys stand below a path.
func (r reader) script(path, file string, args []string, user string) {
	r.program(invocation{key: path + ".path", path: file, args: args, user: user, orShell: true})
}

// program makes sure that a file can be run, as a user who is there, and that nobody else can change it.
func (r reader) program(p invocation) {
	if p.path == "" || r.anyWrong(p.key) {
		return
	}
	switch info, err := os.Stat(p.path); {
	case err != nil && strings.Contains(p.path, " "):
		r.report(p.key, reason(err), "a program's arguments stand beside it: {path: "+strings.Fields(p.path)[0]+", args: [...]}")
	case err != nil:
		r.report(p.key, reason(err), "put the program there")
	case !info.Mode().IsRegular():
		r.report(p.key, "is not a regular file", "write the program's path")
	case info.Mode().Perm()&0o111 == 0:
		r.refused(p.key, problem.ProgramCannotRun, problem.OfPath(problem.ProgramCannotRun, "is not executable", p.path, "chmod", "+x"))
	case r.machine.Program != nil && r.there(p.user) == nil:
		r.refused(p.key, problem.PathExposed, r.machine.Program(p.path, p.user))
	}
	if r.o.CheckStart == nil || r.anyWrong(p.key) {
		return
	}
	if !r.o.MustStart {
		r.faults = &r.warnings
	}
	p = r.behindEnv(p)
	r.starts(p)
	r.sparesKeepalived(p)
}

func (r reader) starts(p invocation) {
	err := r.o.CheckStart(p.path)
	if p.orShell && errors.Is(err, syscall.ENOEXEC) {
		r.doubt(p.key, p.path+" doesn't begin with #! and an interpreter, so /bin/sh runs it", "make its very first characters #!/bin/sh, or name the shell that it needs")
		return
	}
	r.refused(p.key, problem.ProgramCannotRun, err)
}

const (
	// fallbackPath is what programs get from a daemon that has no PATH.
	fallbackPath = "/usr/sbin:/usr/bin:/sbin:/bin"
	// servicePath is what systemd gives a service (systemd.exec(5)).
	servicePath = "/usr/local/sbin:/usr/local/bin:" + fallbackPath
)

// systemdDir exists while systemd runs the machine (sd_booted(3)).
var systemdDir = "/run/systemd/system"

// behindEnv returns the program that env looks up, and reports one that it won't find. Any other
// invocation comes back as it is, and so does one with options, which change the search.
func (r reader) behindEnv(p invocation) invocation {
	i := slices.IndexFunc(p.args, func(w string) bool { return !strings.Contains(w, "=") || strings.HasPrefix(w, "-") })
	if filepath.Base(p.path) != "env" || i < 0 || strings.HasPrefix(p.args[i], "-") {
		return p
	}
	name, own := p.args[i], cmp.Or(os.Getenv("PATH"), fallbackPath)
	given := own
	if _, err := os.Stat(systemdDir); err == nil && r.o.MustStart { // this process is not the daemon
		given = servicePath
	}
	for _, w := range p.args[:i] {
		if dirs, is := strings.CutPrefix(w, "PATH="); is {
			given, own = dirs, dirs
		}
	}
	found := cmp.Or(lookUp(name, given), lookUp(name, own))
	switch {
	case found == "":
		r.report(p.key, fmt.Sprintf("%q is no program in the PATH that scripts get (%s)", name, given), "install it; a command of the shell needs /bin/sh -c")
		return p
	case lookUp(name, given) == "":
		r.doubt(p.key, fmt.Sprintf("%q is not in the PATH that systemd gives the daemon and its scripts", name), "write its whole path, "+found)
	}
	return invocation{key: p.key, path: found, args: p.args[i+1:], orShell: true} // as execvp(3) has it
}

// lookUp finds a program as env does, or returns "". Programs run in the root directory.
func lookUp(name, path string) string {
	if strings.Contains(name, "/") {
		path = "/"
	}
	for _, dir := range filepath.SplitList(path) {
		file := filepath.Join("/", dir, name)
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o111 != 0 {
			return file
		}
	}
	return ""
}

// sparesKeepalived warns of a program that hands over by stopping keepalived, as many tutorials have it.
func (r reader) sparesKeepalived(p invocation) {
	const remedy = "let a check of the group, without a weight, end with exit status 1 instead: the node then hands over"
	if shell.StopsKeepalived(append([]string{p.path}, p.args...)) {
		r.doubt(p.key, "the command stops keepalived, which moves no address of solevip", remedy)
		return
	}
	file := p.path
	if i := slices.IndexFunc(p.args, func(w string) bool { return !strings.HasPrefix(w, "-") }); i >= 0 && shell.IsShell(file) {
		file = filepath.Join("/", p.args[i])
	}
	if line := shell.LineThatStopsKeepalived(scriptText(file)); line > 0 {
		r.doubt(p.key, fmt.Sprintf("line %d of %s stops keepalived, which moves no address of solevip", line, file), remedy)
	}
}

// scriptText is "" for a binary, and for a file that is too large to be a script or can't be read.
func scriptText(file string) string {
	const longest = 1 << 20
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > longest {
		return ""
	}
	text, err := input.Read(file, longest)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return ""
	}
	return string(text)
}
