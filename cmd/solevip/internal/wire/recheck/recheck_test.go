package recheck

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

const text = `
cluster:
  nodes: {a: {}, b: {}}
groups:
  web:
    protection: vrrp
    hooks: {promote: DIR/promote, demote: DIR/demote}
    checks:
      - {script: {path: DIR/everywhere}}
      - {script: {path: DIR/holder}, holder_only: true}
    instances: [{vrid: 51, interface: d0, addresses: [192.0.2.10/24], version: 2, auth: {password_file: DIR/password}}]
`

// node is a daemon's checker, on real files.
type node struct {
	t       *testing.T
	dir     string
	checker *Checker
	reloads int
}

func newNode(t *testing.T) *node {
	n := &node{t: t, dir: t.TempDir()}
	n.write("solevip.yaml", strings.ReplaceAll(text, "DIR", n.dir))
	n.write("password", "secret")
	for _, name := range []string{"promote", "demote", "everywhere", "holder"} {
		n.write(name, "#!/bin/sh\n")
	}
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) path(name string) string { return filepath.Join(n.dir, name) }

func (n *node) write(name, text string) {
	_ = os.Remove(n.path(name))
	n.must(os.WriteFile(n.path(name), []byte(text), 0o700))
}

func (n *node) start() {
	paths := app.Paths{Config: n.path("solevip.yaml"), StateDir: n.path("state"), RunDir: n.path("run")}
	o := config.Options{Node: "a", Files: config.NeedFiles, CheckStart: proc.CheckStart}
	source, err := reload.OpenSource(paths)
	n.must(err)
	conf, err := source.Configure(o, paths)
	n.must(err)
	n.checker = New(startup.ForDaemon(conf, "a", paths, slog.New(slog.DiscardHandler), source, nil), o)
	go n.checker.Run(n.t.Context(), func(context.Context) { n.reloads++ })
	synctest.Wait()
}

// expect waits for one check, and compares the codes.
func (n *node) expect(want ...problem.Code) {
	n.t.Helper()
	synctest.Sleep(pause + time.Second)
	var got []problem.Code
	for _, p := range n.checker.Problems() {
		got = append(got, p.Code)
	}
	if !slices.Equal(got, want) {
		n.t.Fatalf("the problems are %+v, want %v", n.checker.Problems(), want)
	}
}

func TestAProblemBeginsAndEndsWithItsCause(t *testing.T) {
	const script, noInterpreter = "#!/bin/sh\n", "#!/no/such/shell\n"
	remove := func(n *node, file string) { n.must(os.Remove(n.path(file))) }
	chmod := func(mode os.FileMode) func(*node, string) {
		return func(n *node, file string) { n.must(os.Chmod(n.path(file), mode)) }
	}
	write := func(text string) func(*node, string) { return func(n *node, file string) { n.write(file, text) } }
	for _, row := range []struct {
		name, file, good string
		spoil            func(*node, string)
		want             problem.Code
	}{
		{"a deleted promote hook", "promote", script, remove, problem.StartWouldFail},
		{"a promote hook without its x bit", "promote", script, chmod(0o600), problem.StartWouldFail},
		{"a promote hook without its interpreter", "promote", script, write(noInterpreter), problem.StartWouldFail},
		{"a check of the holder", "holder", script, remove, problem.StartWouldFail},
		{"a check that /bin/sh still runs", "holder", script, write("true\n"), problem.FileDoubtful},
		{"a check that fails by itself", "everywhere", script, remove, problem.PathUnusable},
		{"a takeover needs no demote hook", "demote", script, write(noInterpreter), problem.ProgramCannotRun},
		{"a deleted secret", "password", "secret", remove, problem.PathUnusable},
		{"an exposed secret", "password", "secret", chmod(0o644), problem.PathExposed},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				n.start()
				n.expect()
				row.spoil(n, row.file)
				n.expect(row.want)
				n.write(row.file, row.good)
				n.expect()
				if n.reloads > 0 {
					t.Error("the daemon has reloaded")
				}
			})
		})
	}
}

func TestARepairThatNeedsAReloadSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.write("password", "secret ")
		n.start()
		n.expect(problem.FileDoubtful)
		n.write("password", "secret")
		n.expect(problem.FileDoubtful) // the daemon still sends the blank
		if p := n.checker.Problems()[0]; p.Command != "solevip reload" {
			t.Errorf("the problem is %v", p)
		}
	})
}

func TestADaemonThatStartedWithoutAGroupReloadsOnceAfterTheLastRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.must(os.Remove(n.path("promote")))
		n.write("password", "")
		n.start()
		n.write("promote", "#!/bin/sh\n")
		if n.expect(); n.reloads != 0 {
			t.Fatal("the daemon has reloaded with an empty password")
		}
		n.write("password", "secret")
		n.expect()
		if n.expect(); n.reloads != 1 {
			t.Fatalf("the daemon has reloaded %d times", n.reloads)
		}
	})
}

func TestAUnitCannotStartWithoutTheRunDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.start()
		n.write("run", "")
		n.expect(problem.RunDirUnwritable)
		n.must(os.Remove(n.path("run")))
		n.expect()

		n = newNode(t)
		n.write("solevip.yaml", strings.ReplaceAll(text, "DIR", n.dir)+"    services: [{unit: app}]\n")
		n.start()
		n.write("run", "")
		n.expect(problem.FileDoubtful, problem.StartWouldFail) // the first is about services without a lease
	})
}
