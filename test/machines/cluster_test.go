// Package machines_test runs clusters of virtual machines with Debian's kernel: real boots, a
// hardware watchdog, delay, VLANs, bonds and IPVS. Their processors are emulated, so the tests check
// what happens and in which order, never how fast. One cluster runs at a time.
//
// `make test-machines` runs these tests, as a part of `make test-all`.
package machines_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
)

// patience limits each wait. On a quiet host the longest takes half a minute.
const patience = 5 * time.Minute

var binaries string // the directory that build fills

var build = sync.OnceValue(func() (err error) {
	if binaries, err = os.MkdirTemp("", "solevip-machines-"); err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-ldflags=-s -w", "-o", binaries+"/", "../../cmd/solevip", "../../cmd/solevip-lab", "./writer")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build: %w\n%s", err, out)
	}
	return nil
})

func TestMain(m *testing.M) {
	m.Run()
	os.RemoveAll(binaries)
	postgres.Remove()
}

// cluster is a lab of guests whose methods end the test when they fail.
type cluster struct {
	*lab.Lab
	t        *testing.T
	observer *lab.Observer
	patience time.Duration
}

// newCluster makes a lab whose machines are still off. At the end of the test it checks that solevip
// never had two holders.
func newCluster(t *testing.T, o lab.Options) cluster {
	t.Helper()
	c := newUnobservedCluster(t, o)
	var err error
	began := time.Now()
	c.observer, err = c.Observe(t.Context(), 0)
	c.must(err)
	t.Cleanup(func() {
		c.must(c.observer.Stop())
		if r := c.observer.Report(began, time.Now()); r.TwoHolders > 0 && c.Program == lab.Solevip {
			t.Errorf("two holders: %+v", r.Overlaps)
		}
	})
	return c
}

func newUnobservedCluster(t *testing.T, o lab.Options) cluster {
	t.Helper()
	o.Kernel = guesttest.Kernel()
	for _, err := range []error{o.Kernel.Available(), lab.Available(o.Program)} {
		need.Available(t, err)
	}
	c := cluster{t: t, patience: patience}
	c.must(build())
	o.Name = fmt.Sprintf("m%d", os.Getpid())
	o.Dir = filepath.Join(binaries, o.Name)
	o.Binary, o.Switch = filepath.Join(binaries, "solevip"), []string{filepath.Join(binaries, "solevip-lab")}
	var err error
	c.Lab, err = lab.Create(c.ctx(), o)
	c.must(err)
	t.Cleanup(func() {
		if t.Failed() {
			c.printLogs()
		}
		c.must(c.Destroy())
	})
	return c
}

func (c cluster) printLogs() {
	events, _ := c.Events()
	for _, e := range events {
		c.t.Log(e.At.UTC().Format(time.TimeOnly), e.Text)
	}
	for _, n := range c.Machines() {
		log, _ := os.ReadFile(c.Log(n.Name))
		c.t.Logf("log of %s:\n%s\nits console:\n%s", n.Name, log, c.Guest(n.Name).Console())
	}
}

// story runs a subtest on the same machines, because boots are expensive. A failure ends them all.
func (c cluster) story(name string, play func(cluster)) {
	if !c.t.Run(name, func(t *testing.T) { play(cluster{c.Lab, t, c.observer, c.patience}) }) {
		c.t.FailNow()
	}
}

func (c cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c cluster) ctx() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.patience)
	c.t.Cleanup(cancel)
	return ctx
}

// sh runs shell commands on a machine, or in another namespace of the lab.
func (c cluster) sh(node, script string) string {
	c.t.Helper()
	out, err := c.RunOn(c.ctx(), node, "sh", "-ec", script)
	if err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(out)
}

// eventually repeats a check until it passes.
func (c cluster) eventually(check func() error) {
	c.t.Helper()
	ctx := c.ctx()
	for err := check(); err != nil; err = check() {
		if ctx.Err() != nil {
			c.t.Fatalf("after %v: %v", c.patience, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// awaitHolder waits until a node answers for the address; "" stands for any.
func (c cluster) awaitHolder(node string) string {
	c.t.Helper()
	holder, err := c.observer.AwaitHolder(c.ctx(), node)
	c.must(err)
	return holder
}

func (c cluster) awaitStatus(node string, says func(api.Status) bool) api.Status {
	c.t.Helper()
	s, err := c.AwaitStatus(c.ctx(), node, says)
	c.must(err)
	return s
}

// awaitNode waits until a node's status says something of the node itself.
func (c cluster) awaitNode(node string, is func(api.Machine) bool) api.Status {
	c.t.Helper()
	return c.awaitStatus(node, func(s api.Status) bool {
		return s.Quorum && slices.ContainsFunc(s.Nodes, func(m api.Machine) bool { return m.Name == node && is(m) })
	})
}

// awaitRegistered waits until the ledger knows a node by the boot id that its kernel has now.
func (c cluster) awaitRegistered(node string) api.Status {
	c.t.Helper()
	boot := c.sh(node, "cut -c1-8 /proc/sys/kernel/random/boot_id")
	return c.awaitNode(node, func(m api.Machine) bool { return strings.Contains(m.Boot, boot) && !m.Fenced })
}

// roles waits until one member answers and the other could take over.
func (c cluster) roles() (holder, backup string) {
	c.t.Helper()
	holder = c.awaitHolder("")
	c.awaitRegistered(lab.Other(holder))
	return holder, lab.Other(holder)
}

// expectTakeover waits until a node answers, and checks the evidence that allowed it.
func (c cluster) expectTakeover(node, evidence string) {
	c.t.Helper()
	c.awaitHolder(node)
	group := lab.GroupOf(c.awaitStatus(node, func(s api.Status) bool { return lab.GroupOf(s).Up }))
	if group.Evidence != evidence {
		c.t.Errorf("%s took over with the evidence %q, want %q", node, group.Evidence, evidence)
	}
}

// edit changes a file in the lab's directory, which the guests share.
func (c cluster) edit(path string, change func(string) string) {
	c.t.Helper()
	text, err := os.ReadFile(path)
	c.must(err)
	c.must(os.WriteFile(path, []byte(change(string(text))), 0o600))
}
