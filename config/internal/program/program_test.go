package program

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/config/internal/report"
)

func TestInspect(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	write := func(name, text string, mode os.FileMode) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return file
	}
	good, env := write("good-script", "", 0o700), write("env", "", 0o700)
	starts := func(string) error { return nil }
	noInterpreter := func(string) error { return fmt.Errorf("cannot start: %w", syscall.ENOEXEC) }
	exposed := func(_, user string) error { return errors.New("exposed for " + user) }
	for _, row := range []struct {
		name         string
		p            Invocation
		o            Options
		err, warning string
	}{
		{"no program", Invocation{}, Options{}, "", ""},
		{"a good program", Invocation{Path: good}, Options{CanStart: starts}, "", ""},
		{"arguments in the path", Invocation{Path: good + " -v"}, Options{}, "args: [...]", ""},
		{"a directory, as a warning", Invocation{Path: dir}, Options{Severity: report.Warning}, "", "not a regular file"},
		{"not executable", Invocation{Path: write("text", "", 0o600)}, Options{}, "chmod +x", ""},
		{"others can change it", Invocation{Path: good, User: "ann"}, Options{Protected: exposed}, "exposed for ann", ""},
		{"cannot start", Invocation{Path: good}, Options{CanStart: noInterpreter}, "", "cannot start"},
		{"must start", Invocation{Path: good}, Options{CanStart: noInterpreter, MustStart: true}, "cannot start", ""},
		{"the shell runs it", Invocation{Path: good, ShellFallback: true}, Options{CanStart: noInterpreter, MustStart: true}, "", "/bin/sh runs it"},
		{"env finds nothing", Invocation{Path: env, Args: []string{"A=b", "none"}}, Options{CanStart: starts}, "", `"none" is no program`},
		{"systemd has another PATH", Invocation{Path: env, Args: []string{"good-script"}}, Options{CanStart: starts, MustStart: true, Systemd: true}, "", "write its whole path"},
		{"stops keepalived", Invocation{Path: write("stops", "\nkillall keepalived\n", 0o700)}, Options{CanStart: starts}, "", "line 2 of"},
		{"restarts keepalived", Invocation{Path: write("starts", "service keepalived restart", 0o700)}, Options{CanStart: starts}, "", "starts keepalived, which can then hold"},
	} {
		var rep report.Report
		NewInspector(&rep, row.o).Inspect(row.p)
		for severity, want := range map[report.Severity]string{report.Error: row.err, report.Warning: row.warning} {
			got := rep.Entries(severity)
			if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Err.Error(), want)) {
				t.Errorf("%s: got %v, want %q", row.name, got, want)
			}
		}
	}
}
