package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/host/proc"
)

// everyKind has PROGRAM at each place where a script gets its own arguments first.
const everyKind = `
cluster: {nodes: {a: {}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.10/24]}]
    checks: [{script: PROGRAM}]
    virtual_servers:
      www:
        addresses: ["192.0.2.10:80"]
        forwarding: nat
        on_down: PROGRAM
        checks: [{script: PROGRAM}]
        real_servers: [{address: 10.0.0.11, on_up: PROGRAM}]
notify:
  - keepalived: {fault: PROGRAM}
  - fifo: {path: /run/events, reader: PROGRAM}
`

func TestWhatIsSaidOfScripts(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"plain": "#!/bin/sh\n# Never: systemctl stop keepalived\nexit 1\n", "stops": "#!/bin/sh\n\nkillall keepalived\n", "bare": "exit 0\n", "crlf": "exit 0\r\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	defer func(was string) { systemdDir = was }(systemdDir)
	for name, row := range map[string]struct {
		program, mistake, warning string
		systemd, daemon           bool
	}{
		"a comment":                     {program: "{path: DIR/plain}"},
		"a program in the PATH":         {program: "{path: /usr/bin/env, args: [A=b, plain]}"},
		"env with an option":            {program: "{path: /usr/bin/env, args: [-u, HOME, plain]}"},
		"one that isn't installed":      {program: "{path: /usr/bin/env, args: [killall, '-0', web]}", mistake: `"killall" is no program`},
		"which keeps no daemon away":    {program: "{path: /usr/bin/env, args: ['[[']}", warning: `"[[" is no program`, daemon: true},
		"a PATH of its own":             {program: "{path: /usr/bin/env, args: [PATH=/nowhere, plain]}", mistake: "(/nowhere)"},
		"only in the service's PATH":    {program: "{path: /usr/bin/env, args: ['true']}", systemd: true},
		"only in the operator's PATH":   {program: "{path: /usr/bin/env, args: [plain]}", warning: "write its whole path", systemd: true},
		"which a daemon has, too":       {program: "{path: /usr/bin/env, args: [plain]}", systemd: true, daemon: true},
		"a script stops keepalived":     {program: "{path: DIR/stops}", warning: "line 3 of"},
		"behind env":                    {program: "{path: /usr/bin/env, args: [stops]}", warning: "line 3 of"},
		"behind a shell":                {program: "{path: /bin/sh, args: [-e, DIR/stops]}", warning: "line 3 of"},
		"a command line stops it":       {program: "{path: /bin/sh, args: [-c, 'pidof web || pkill keepalived']}", warning: "write exit 1 instead"},
		"no #!":                         {program: "{path: DIR/bare}", warning: "/bin/sh runs it"},
		"no #!, and Windows line ends ": {program: "{path: DIR/crlf}", mistake: "Windows line endings"},
	} {
		t.Run(name, func(t *testing.T) {
			if systemdDir = filepath.Join(dir, "none"); row.systemd {
				systemdDir = dir
			}
			text := strings.ReplaceAll(everyKind, "PROGRAM", strings.ReplaceAll(row.program, "DIR", dir))
			c, err := Parse("f", []byte(text), Options{Node: "a", Files: NeedFiles, CheckStart: proc.CheckStart, MustStart: !row.daemon})
			mistakes, _ := errors.AsType[Errors](err)
			expect := func(what string, got Errors, want string) {
				if n := strings.Count(everyKind, "PROGRAM"); want == "" && len(got) > 0 || want != "" && (len(got) != n || strings.Count(got.Error(), want) != n) {
					t.Errorf("%s: want %q of each script, got\n%v", what, want, got)
				}
			}
			expect("mistakes", mistakes, row.mistake)
			expect("warnings", c.Warnings, row.warning)
		})
	}
}

func TestAHookWithoutAnInterpreterLineCannotBeStarted(t *testing.T) {
	hook := filepath.Join(t.TempDir(), "hook")
	if err := os.WriteFile(hook, []byte("exit 0\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	text, _, _ := strings.Cut(everyKind, "checks:")
	_, err := Parse("f", []byte(text+"hooks: {post: {path: "+hook+"}}\n"), Options{Node: "a", Files: NeedFiles, CheckStart: proc.CheckStart, MustStart: true})
	if err == nil || !strings.Contains(err.Error(), "can't be started") {
		t.Errorf("got %v", err)
	}
}

// A virtual server with a mistake is not validated further, so its paths reach the inspection as
// they are written.
func TestABlankPathIsAMissingProgram(t *testing.T) {
	const text = `{cluster: {nodes: {a: {}}}, virtual_servers: {www: {on_up: " "}}}`
	_, err := Parse("f", []byte(text), Options{Files: NeedFiles})
	if err == nil || !strings.Contains(err.Error(), "put the program there") {
		t.Errorf("got %v", err)
	}
}
