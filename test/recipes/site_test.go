package recipes_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

const (
	// private is the directory that each machine has for itself. It outlives a power cut.
	private   = "/srv"
	configDir = private + "/solevip"
	runDir    = private + "/run"
	// patience bounds every wait, also on a busy machine.
	patience = 3 * time.Minute
)

var members = []string{"db1", "db2"}

// bootScript starts a machine's services, and then becomes its daemon.
const bootScript = `#!/bin/sh
cd /srv
PATH=/srv/bin:$PATH
rm -rf /srv/run
[ ! -e services ] || sh -e services >>services.log 2>&1
export SOLEVIP_BOOT_ID=$(cat /proc/sys/kernel/random/uuid)
exec %s run -c /srv/solevip/solevip.yaml --node %s --state-dir /srv/state --run-dir /srv/run
`

// site is a lab whose daemons run on the files that init wrote.
type site struct {
	t *testing.T
	*lab.Lab
	judge *lab.Observer
	since time.Time
}

var sites atomic.Int32

// newSite runs the init commands, and copies the files to the machines, which are off. The test
// fails if two machines ever answer for the VIP at once.
func newSite(t *testing.T, commands string, o lab.Options) *site {
	t.Helper()
	need.Available(t, lab.Available(lab.Custom))
	t.Parallel()
	o.Name, o.Dir = fmt.Sprintf("r%d-%d", os.Getpid(), sites.Add(1)), t.TempDir()+"/lab"
	o.Program, o.Binary, o.OwnDirs = lab.Custom, private+"/boot", []string{private}
	l, err := lab.Create(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, Lab: l, since: time.Now()}
	t.Cleanup(s.end)
	s.judge, err = l.Observe(context.Background(), 10*time.Millisecond)
	s.must(err)

	shell := exec.Command("sh", "-ec", commands)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(solevip)+":"+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s%v\n%s", commands, err, out)
	}
	for _, n := range l.Machines() {
		folders, _ := filepath.Glob(filepath.Join(shell.Dir, "*", n.Name))
		if len(folders) != 1 {
			t.Fatalf("init wrote %v for %s, want one folder", folders, n.Name)
		}
		s.must(os.Rename(folders[0], s.Own(n.Name, configDir)))
		s.write(n.Name, "boot", fmt.Sprintf(bootScript, solevip, n.Name))
		s.configure(n.Name, func(file string) string { return strings.ReplaceAll(file, "/etc/solevip", configDir) })
	}
	return s
}

func (s *site) end() {
	if s.judge != nil {
		if err := s.judge.Stop(); err != nil {
			s.t.Error(err)
		}
		r := s.judge.Report(s.since, time.Now())
		if r.TwoHolders > 0 {
			s.t.Errorf("two holders for %v: %+v", r.TwoHolders, r.Overlaps)
		}
		if s.t.Failed() {
			s.showLogs(r)
		}
	}
	if err := s.Destroy(); err != nil {
		s.t.Error(err)
	}
}

func (s *site) showLogs(r lab.Report) {
	var b strings.Builder
	events, _ := s.Timeline(r)
	for _, e := range events {
		fmt.Fprintf(&b, "%s %-6s %s\n", e.At.Format("15:04:05.000"), e.Who, e.Text)
	}
	for _, n := range s.Machines() {
		for _, path := range []string{s.Log(n.Name), s.Own(n.Name, private+"/services.log")} {
			text, _ := os.ReadFile(path)
			fmt.Fprintf(&b, "\nthe end of %s:\n%s", path, text[max(0, len(text)-3000):])
		}
	}
	s.t.Log("\n" + b.String())
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write puts a file, which may be a script, into a machine's private directory.
func (s *site) write(node, name, text string) {
	s.t.Helper()
	path := s.Own(node, private+"/"+name)
	s.must(os.MkdirAll(filepath.Dir(path), 0o755))
	s.must(os.WriteFile(path, []byte(text), 0o755))
}

// configure edits a machine's configuration file.
func (s *site) configure(node string, edit func(file string) string) {
	s.t.Helper()
	path := s.Own(node, configDir+"/solevip.yaml")
	text, err := os.ReadFile(path)
	s.must(err)
	s.must(os.WriteFile(path, []byte(edit(string(text))), 0o600))
}

// paste edits the configuration file of every machine.
func (s *site) paste(edit func(file string) string) {
	s.t.Helper()
	for _, n := range s.Machines() {
		s.configure(n.Name, edit)
	}
}

// sh runs commands in one of the lab's namespaces.
func (s *site) sh(part, commands string) (string, error) {
	s.must(os.MkdirAll(s.Own(part, private), 0o755)) // the lab makes it only for machines
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	out, err := s.RunOn(ctx, part, "sh", "-ec", "PATH=/srv/bin:$PATH\n"+commands)
	return strings.TrimSpace(out), err
}

func (s *site) do(part, commands string) {
	s.t.Helper()
	_, err := s.sh(part, commands)
	s.must(err)
}

// command is a command line of solevip for the daemon of the machine that runs it.
func command(args string) string { return solevip + " " + args + " --run-dir " + runDir }

// await repeats an attempt until it succeeds.
func (s *site) await(what string, attempt func() error) {
	s.t.Helper()
	start := time.Now()
	for err := attempt(); err != nil; err = attempt() {
		if time.Since(start) > patience {
			s.t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
	s.t.Logf("%5.1f s: %s", time.Since(s.since).Seconds(), what)
}

// prints is an attempt that succeeds if commands print a text, whatever their exit status.
func (s *site) prints(part, commands, text string) func() error {
	return func() error {
		if out, _ := s.sh(part, commands); !strings.Contains(out, text) {
			return fmt.Errorf("%s on %s prints no %q:\n%s", commands, part, text, out)
		}
		return nil
	}
}

// awaitHolder waits until the judge sees one of these nodes, and no other, answer for the VIP.
// Without a node it waits until nobody answers.
func (s *site) awaitHolder(nodes ...string) (holder string) {
	s.t.Helper()
	s.await(fmt.Sprintf("the VIP is on %v", nodes), func() error {
		holders := s.judge.Holders()
		holder = strings.Join(holders, " and ")
		if len(holders)+len(nodes) > 0 && !slices.Contains(nodes, holder) {
			return fmt.Errorf("it is on %v", holders)
		}
		return nil
	})
	return holder
}

// awaitReady waits until the status promises a failover, and returns the holder.
func (s *site) awaitReady() string {
	s.t.Helper()
	s.await("a failover is possible", s.prints(members[0], command("status"), "can take over"))
	return s.awaitHolder(members...)
}

// neverHeld fails the test if the VIP has been on an interface of a node since then.
func (s *site) neverHeld(node string, since time.Time) {
	s.t.Helper()
	for _, span := range s.judge.Report(since, time.Now()).Links {
		if span.Node == node {
			s.t.Errorf("%s had the VIP from %v to %v", node, span.From, span.To)
		}
	}
}

// program returns the path of a program, which test/setup.sh may have only unpacked, or skips the test.
func program(t *testing.T, name string) string {
	t.Helper()
	tools, _ := filepath.Abs("../../bin/tools/usr")
	for _, dir := range []string{"", tools + "/bin/", tools + "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	need.Missing(t, "needs %s: run test/setup.sh and test/setup-recipes.sh", name)
	return ""
}
