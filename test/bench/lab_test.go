package bench_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

// patience bounds each wait. Nothing should take a third of it.
const patience = time.Minute

// cluster is a lab with its judge.
type cluster struct {
	b *testing.B
	*lab.Lab
	judge *lab.Observer
}

// seldom is how often the client asks where its outage is not what is measured.
const seldom = 20 * time.Millisecond

// with measures a cluster in a benchmark of its own. Its client asks every so often; 0: as the lab does.
func with(b *testing.B, o lab.Options, every time.Duration, measure func(c *cluster)) {
	b.Run(fmt.Sprintf("%s %d", kindOf(o), o.Extra+1), func(b *testing.B) {
		for b.Loop() {
			runLab(b, o, every, measure)
		}
	})
}

func kindOf(o lab.Options) string {
	switch {
	case o.Remote:
		return "remote arbiters"
	case o.Etcd != nil && o.Protection == "fence":
		return "fence on etcd"
	case o.Etcd != nil:
		return "etcd"
	}
	return cmp.Or(o.Protection, o.Program)
}

// etcdURL is on the arbiter's machine.
const etcdURL = "http://10.77.0.13:2379"

// startEtcd runs one server.
func (c *cluster) startEtcd() (stop func()) {
	etcd := exec.Command("ip", "netns", "exec", c.Namespace("arb"), "etcd", "--data-dir", c.b.TempDir(), "--listen-client-urls", etcdURL, "--advertise-client-urls", etcdURL,
		"--max-request-bytes=8000000")
	c.must(etcd.Start())
	return func() {
		c.must(etcd.Process.Kill())
		_ = etcd.Wait() // it was killed
	}
}

// runLab brings a cluster up, has it measured, and takes it away.
func runLab(b *testing.B, o lab.Options, every time.Duration, measure func(c *cluster)) {
	b.Helper()
	need.Available(b, lab.Available(o.Program))
	o.Name, o.Dir = fmt.Sprintf("b%d", os.Getpid()), b.TempDir()+"/lab"
	if o.Program == lab.Solevip {
		o.Binary, o.Switch = solevip, []string{solevipLab}
	}
	c := &cluster{b: b}
	var err error
	c.Lab, err = lab.Create(b.Context(), o)
	c.must(err)
	defer func() { c.must(c.Destroy()) }()
	c.must(c.inMemory())
	c.judge, err = c.Observe(b.Context(), every)
	c.must(err)
	defer func() { c.must(c.judge.Stop()) }()
	c.must(c.Up())
	if o.Etcd != nil {
		defer c.startEtcd()()
	}
	c.gather()
	c.whole()
	measure(c)
}

// inMemory puts the machines' run directories where those of real ones are: on a tmpfs, if this machine has one.
func (c *cluster) inMemory() error {
	const memory = "/dev/shm"
	var fs unix.Statfs_t
	if err := unix.Statfs(memory, &fs); err != nil || fs.Type != unix.TMPFS_MAGIC {
		return nil
	}
	for _, n := range lab.Nodes {
		dir, err := os.MkdirTemp(memory, "solevip-bench-")
		if err != nil {
			return err
		}
		c.b.Cleanup(func() { os.RemoveAll(dir) })
		if err := os.Symlink(dir, c.RunDir(n.Name)); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) must(err error) {
	c.b.Helper()
	if err != nil {
		c.b.Fatal(err)
	}
}

func (c *cluster) within() (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(c.b.Context(), patience, fmt.Errorf("it took more than %v", patience))
}

// gather moves all groups to one member: a start on a busy machine may leave each with some.
func (c *cluster) gather() {
	ctx, cancel := c.within()
	defer cancel()
	if c.Program != lab.Solevip || c.Extra == 0 {
		return
	}
	if c.hasLedger() {
		c.must(c.AwaitWhole(ctx))
	}
	holder := c.holder()
	c.must(c.Stop(ctx, lab.Other(holder)))
	c.must(c.AwaitVIPs(ctx, holder))
	c.must(c.Start(lab.Other(holder)))
}

// whole waits until one member has everything and, with a ledger, all nodes beat.
func (c *cluster) whole() {
	c.b.Helper()
	ctx, cancel := c.within()
	defer cancel()
	if c.hasLedger() {
		c.must(c.AwaitWhole(ctx))
	}
	c.must(c.AwaitVIPs(ctx, c.holder()))
	c.watch(2 * time.Second) // what comes with a beginning is over
}

// holder is who answers.
func (c *cluster) holder() string {
	ctx, cancel := c.within()
	defer cancel()
	name, err := c.judge.AwaitHolder(ctx, "")
	c.must(err)
	return name
}

func (c *cluster) hasLedger() bool { return c.Program == lab.Solevip && c.Protection != "vrrp" }

// watch lets time pass.
func (c *cluster) watch(d time.Duration) {
	c.b.Helper()
	c.must(c.judge.Watch(c.b.Context(), d))
}
