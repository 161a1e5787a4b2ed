// Package program inspects the programs that a configuration names: hooks, and the scripts of
// checks, notifications and fence devices.
//
// It reports a program that is missing, cannot start, can be changed by other users, has the wrong
// shell, or controls keepalived. It runs no program, and does not know which of them a node needs.
package program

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

	"github.com/solevip/solevip/config/internal/files"
	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/shell"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// Invocation is a program as the daemon starts it.
type Invocation struct {
	Key  string // the path of the key that names the program
	Path string
	Args []string // the first arguments; nil if the daemon puts one of its own before them
	User string   // "" means the daemon's user
	// ShellFallback means that /bin/sh runs the file if the kernel cannot. That applies to checks
	// and notifications.
	ShellFallback bool
}

// Options configures an [Inspector]. A nil function is skipped.
type Options struct {
	// Severity applies to a program or user that cannot be used.
	Severity report.Severity
	// UserExists returns an error if the node has no such user.
	UserExists func(name string) error
	// Protected returns an error if anyone but root and the user can change a program.
	Protected func(path, user string) error
	// CanStart returns why the kernel would not start a program.
	CanStart func(path string) error
	// MustStart applies Severity to a program that cannot start; otherwise that is a warning. It
	// also means that this process is not the daemon, and may have another PATH.
	MustStart bool
	// Systemd means that systemd starts the daemon, and so sets its PATH.
	Systemd bool
}

// Inspector inspects the programs of one configuration.
type Inspector struct {
	rep *report.Report
	o   Options
}

// NewInspector returns an Inspector that adds its problems to rep.
func NewInspector(rep *report.Report, o Options) *Inspector { return &Inspector{rep, o} }

// User reports a user that does not exist on the node.
func (in *Inspector) User(path, user string) {
	if !in.rep.HasError(path) {
		in.rep.Add(in.o.Severity, path, problem.UserMissing, in.lookUpUser(user))
	}
}

// lookUpUser returns nil for a user that exists, and for "", which is the daemon's user.
func (in *Inspector) lookUpUser(user string) error {
	if user == "" || in.o.UserExists == nil {
		return nil
	}
	return in.o.UserExists(user)
}

// Inspect requires an executable file that no other user can change. It skips an empty Path, and a
// key that has an error.
func (in *Inspector) Inspect(p Invocation) {
	if p.Path == "" || in.rep.HasError(p.Key) {
		return
	}
	switch info, err := os.Stat(p.Path); {
	case err != nil && strings.Contains(p.Path, " ") && strings.TrimSpace(p.Path) != "":
		in.rep.Unusable(in.o.Severity, p.Key, files.Cause(err), "a program's arguments stand beside it: {path: "+strings.Fields(p.Path)[0]+", args: [...]}")
	case err != nil:
		in.rep.Unusable(in.o.Severity, p.Key, files.Cause(err), "put the program there")
	case !info.Mode().IsRegular():
		in.rep.Unusable(in.o.Severity, p.Key, "is not a regular file", "write the program's path")
	case info.Mode().Perm()&0o111 == 0:
		in.rep.Add(in.o.Severity, p.Key, problem.ProgramCannotRun, problem.OfPath(problem.ProgramCannotRun, "is not executable", p.Path, "chmod", "+x"))
	case in.o.Protected != nil && in.lookUpUser(p.User) == nil:
		in.rep.Add(in.o.Severity, p.Key, problem.PathExposed, in.o.Protected(p.Path, p.User))
	}
	if in.o.CanStart == nil || in.rep.HasError(p.Key) {
		return
	}
	severity := report.Warning
	if in.o.MustStart {
		severity = in.o.Severity
	}
	p = in.followEnv(p, severity)
	in.inspectStart(p, severity)
	in.warnOfKeepalived(p)
	in.warnOfShell(p)
}

func (in *Inspector) inspectStart(p Invocation, severity report.Severity) {
	err := in.o.CanStart(p.Path)
	if p.ShellFallback && errors.Is(err, syscall.ENOEXEC) {
		in.rep.Warn(p.Key, p.Path+" doesn't begin with #! and an interpreter, so /bin/sh runs it", "make its very first characters #!/bin/sh, or name the shell that it needs")
		return
	}
	in.rep.Add(severity, p.Key, problem.ProgramCannotRun, err)
}

const (
	// fallbackPath is the PATH that programs get from a daemon that has none.
	fallbackPath = "/usr/sbin:/usr/bin:/sbin:/bin"
	// servicePath is the PATH that systemd gives a service (systemd.exec(5)).
	servicePath = "/usr/local/sbin:/usr/local/bin:" + fallbackPath
)

// followEnv returns the program that env(1) would run, and reports one that env would not find. It
// returns any other invocation unchanged. That includes env with options, which change the search.
func (in *Inspector) followEnv(p Invocation, severity report.Severity) Invocation {
	i := slices.IndexFunc(p.Args, func(w string) bool { return !strings.Contains(w, "=") || strings.HasPrefix(w, "-") })
	if filepath.Base(p.Path) != "env" || i < 0 || strings.HasPrefix(p.Args[i], "-") {
		return p
	}
	name, own := p.Args[i], cmp.Or(os.Getenv("PATH"), fallbackPath)
	given := own
	if in.o.Systemd && in.o.MustStart { // This process is not the daemon.
		given = servicePath
	}
	for _, w := range p.Args[:i] {
		if dirs, is := strings.CutPrefix(w, "PATH="); is {
			given, own = dirs, dirs
		}
	}
	found := cmp.Or(lookUp(name, given), lookUp(name, own))
	switch {
	case found == "":
		in.rep.Unusable(severity, p.Key, fmt.Sprintf("%q is no program in the PATH that scripts get (%s)", name, given), "install it; a command of the shell needs /bin/sh -c")
		return p
	case lookUp(name, given) == "":
		in.rep.Warn(p.Key, fmt.Sprintf("%q is not in the PATH that systemd gives the daemon and its scripts", name), "write its whole path, "+found)
	}
	// Env uses execvp(3), which falls back to the shell.
	return Invocation{Key: p.Key, Path: found, Args: p.Args[i+1:], ShellFallback: true}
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

// warnOfKeepalived warns of a program that stops or starts keepalived.
func (in *Inspector) warnOfKeepalived(p Invocation) {
	file := p.script()
	text := scriptText(file)
	for _, k := range shell.Controls {
		if k.By(append([]string{p.Path}, p.Args...)) {
			in.rep.Warn(p.Key, "the command "+k.Effect, k.Remedy)
		} else if line := k.Line(text); line > 0 {
			in.rep.Warn(p.Key, fmt.Sprintf("line %d of %s %s", line, file, k.Effect), k.Remedy)
		}
	}
}

// script returns the file with the commands: the program, or the file that a shell is given.
func (p Invocation) script() string {
	if i := slices.IndexFunc(p.Args, func(w string) bool { return !strings.HasPrefix(w, "-") }); i >= 0 && shell.IsShell(p.Path) {
		return filepath.Join("/", p.Args[i])
	}
	return p.Path
}

// scriptText returns a script's text. It returns "" for a binary, a very large file or an
// unreadable one.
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
