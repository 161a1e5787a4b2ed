package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// patience is for anything that must happen.
const patience = 3 * time.Minute

var (
	members = []string{"db1", "db2"}
	nodes   = []string{"db1", "db2", "arb"}
)

// layout says which machines a site has.
type layout struct {
	members, nodes []string
	up             func(context.Context, string, nspawn.Database, ...nspawn.Database) (*nspawn.Lab, error)
}

var (
	pairAndArbiter = layout{members, nodes, nspawn.Up}
	threeMembers   = layout{[]string{"db1", "db2", "db3"}, []string{"db1", "db2", "db3"}, nspawn.UpWithThreeMembers}
)

// replicas are all members but the primary.
func (l layout) replicas(primary string) []string {
	return slices.DeleteFunc(slices.Clone(l.members), func(m string) bool { return m == primary })
}

// third is the arbiter, or the member that is neither the primary nor its standby.
func (l layout) third(primary, standby string) string {
	return l.nodes[slices.IndexFunc(l.nodes, func(n string) bool { return n != primary && n != standby })]
}

// site is a lab, and the administrator who works in it.
type site struct {
	layout
	t      *testing.T // of the present step
	ctx    context.Context
	lab    *nspawn.Lab
	engine engine
	tool   tool
	client *client // nil until the application has a table
	last   pair    // the roles before the servers were detached

	mayFence bool // the present step has a fault that calls for a fence
	mayInit  bool // the present step calls for db init on a running cluster
}

// builtPackage is the content of the .deb. SOLEVIP_DEB names one that is built already.
var builtPackage = sync.OnceValues(func() ([]byte, error) {
	if path := os.Getenv("SOLEVIP_DEB"); path != "" {
		return os.ReadFile(path)
	}
	return buildPackage("deb")
})

func buildPackage(format string) ([]byte, error) {
	dist, err := os.MkdirTemp("", "solevip-packages")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dist)
	build := exec.Command("../../packaging/packages.sh")
	build.Env = append(os.Environ(), "DIST="+dist)
	out, err := build.CombinedOutput()
	found, _ := filepath.Glob(filepath.Join(dist, "*."+format))
	if err != nil || len(found) != 1 {
		return nil, fmt.Errorf("packages %v: %v\n%s", found, err, out)
	}
	return os.ReadFile(found[0])
}

// sites counts the labs of this process, to name their directories.
var sites atomic.Int32

func newSite(t *testing.T, e engine, extras ...nspawn.Database) *site {
	return pairAndArbiter.newSite(t, e, extras...)
}

func (l layout) newSite(t *testing.T, e engine, extras ...nspawn.Database) *site {
	// The machines would outlive this process, so an interruption fails the step and cleans up.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	t.Cleanup(stop)
	if end, limited := t.Deadline(); limited { // at its timeout go test runs no cleanup
		ctx, stop = context.WithDeadline(ctx, end.Add(-30*time.Second))
		t.Cleanup(stop)
	}
	s := &site{layout: l, t: t, ctx: ctx, engine: e}
	deb, err := builtPackage()
	s.must(err)
	hasAnsible := e.kind == nspawn.Ansible || slices.Contains(extras, nspawn.Ansible)
	if hasAnsible {
		extras = slices.Concat(extras, ansibleExtras(t))
	}
	s.lab, err = l.up(ctx, filepath.Join(nspawn.DefaultRoot, fmt.Sprintf("test-%d-%d", os.Getpid(), sites.Add(1))), e.kind, extras...)
	s.must(err)
	t.Cleanup(func() {
		if s.client != nil {
			s.client.stop()
		}
		if err := s.lab.Down(); err != nil {
			t.Error(err)
		}
	})
	s.must(os.WriteFile(filepath.Join(s.lab.Shared(), "solevip_test.deb"), deb, 0o644))
	if hasAnsible {
		s.run(nspawn.Client, "ansible-playbook --version | grep -F '[core "+*ansibleVersion+".'")
	}
	return s
}

// play does one step of the journey. No step may leave a unit failed, or cut the power without cause.
func (s *site) play(t *testing.T, step func(*site)) {
	s.t = t
	began := time.Now()
	defer func() {
		if t.Failed() {
			s.report(began)
		}
	}()
	paired, cuts, known := s.client != nil, s.powerCuts(), s.nodes
	s.mayFence, s.mayInit = false, false
	step(s)
	if cuts = s.powerCuts() - cuts; cuts > 0 && !s.mayFence {
		t.Errorf("a healthy machine's power was cut %d times", cuts)
	}
	for _, node := range s.nodes {
		s.awaitBoot(node)
		if failed := s.run(node, "systemctl list-units --failed --plain --no-legend"); failed != "" {
			t.Errorf("failed units on %s:\n%s", node, failed)
		}
		s.checkJournal(node, began, paired && !s.mayInit && slices.Contains(known, node)) // a new member does need db init
	}
}

// powerCuts counts the commands to power off that the BMCs have got.
func (s *site) powerCuts() (n int) {
	for _, member := range s.members {
		b, err := s.lab.BMC(member)
		s.must(err)
		commands, err := b.Commands()
		s.must(err)
		n += len(slices.DeleteFunc(commands, func(c string) bool { return c != "set power 0" }))
	}
	return n
}

// setTTL gives files without a ttl that of physical machines, so that the tests take as long on a virtual
// host. SOLEVIP_TTL names another one, for trials on an overloaded machine, or is "default".
func (s *site) setTTL() {
	ttl := cmp.Or(os.Getenv("SOLEVIP_TTL"), "3s")
	if ttl == "default" {
		return
	}
	s.run(nspawn.Client, fmt.Sprintf(`for file in $(find orders -name solevip.yaml -type f); do
		grep -q '^ledger:' $file || sed -i '/^metrics:/i ledger:\n' $file
		grep -q '^  ttl:' $file || sed -i '/^ledger:/a\  ttl: 3s' $file
		sed -i 's/ttl: 3s/ttl: %s/' $file
	done`, ttl))
}

// report logs what each node says now, and the end of its journal.
func (s *site) report(since time.Time) {
	for _, node := range s.nodes {
		status, _ := s.try(node, "timeout 10 solevip status || true; timeout 10 solevip db status")
		journal := s.journal(node, "--lines=80", fmt.Sprintf("--since=@%d", since.Unix()), "--unit=solevip*", "--unit="+s.engine.unit)
		s.t.Logf("%s (power: %t):\n%s\n\n%s", node, s.lab.Powered(node), status, journal)
		if log, _ := s.try(node, "tail -n 20 /var/log/postgresql/*.log /var/log/mysql/error.log 2>/dev/null"); log != "" {
			s.t.Logf("the server's log on %s:\n%s", node, log)
		}
	}
}

func (s *site) journal(node string, args ...string) string {
	out, err := s.lab.Journal(context.WithoutCancel(s.ctx), node, args...)
	if err != nil {
		s.t.Error(err)
	}
	return out
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) try(machine, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(s.ctx, 2*patience)
	defer cancel()
	return s.lab.Run(ctx, machine, commands)
}

// run types commands once. They must work at the first attempt.
func (s *site) run(machine, commands string) string {
	s.t.Helper()
	out, err := s.try(machine, commands)
	s.must(err)
	return out
}

// confirm types commands, and answers y to whatever they ask.
func (s *site) confirm(machine, commands string) {
	s.t.Helper()
	s.t.Logf("%s# %s\n%s", machine, commands, s.run(machine, "yes | {\n"+commands+"\n}"))
}

func (s *site) onAll(machines []string, commands string) (err error) {
	for _, machine := range machines {
		_, failure := s.try(machine, commands)
		err = errors.Join(err, failure)
	}
	return err
}

// reboot returns the id of the boot that it ended.
func (s *site) reboot(machine string) (oldBoot string) {
	s.t.Helper()
	const bootID = "cat /proc/sys/kernel/random/boot_id"
	oldBoot = s.run(machine, bootID)
	s.run(machine, "systemd-run --no-block systemctl reboot") // a plain one may end the shell that asks
	s.await("a new boot", func() error { return s.onAll([]string{machine}, "test $("+bootID+") != "+oldBoot) })
	s.awaitBoot(machine)
	return oldBoot
}

func (s *site) awaitBoot(machine string) {
	s.t.Helper()
	s.must(s.lab.AwaitBoot(s.ctx, machine))
}

// await repeats a check until it finds nothing wrong.
func (s *site) await(what string, check func() error) {
	s.t.Helper()
	s.awaitWithin(patience, what, check)
}

func (s *site) awaitWithin(limit time.Duration, what string, check func() error) {
	s.t.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(500 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) || s.ctx.Err() != nil {
			s.t.Fatalf("waited in vain for: %s\n%v", what, err)
		}
	}
}
