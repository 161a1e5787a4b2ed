package netns_test

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

//go:embed testdata/agent.sh
var spoilableAgent string

const (
	cacheItem  = "  - {agent: {provider: lab, name: Test, id: cache}, interval: 500ms, start_timeout: 3s, restarts: 1}"
	serverItem = "  - {agent: {provider: lab, name: Test, id: server}, interval: 500ms}"
)

// fileCluster has the services mount, cache, addresses and server. A client writes numbers all the
// time. At the end of the test the disk must be sound, and have each number that was acknowledged.
type fileCluster struct {
	*cluster
	home, files    string
	first, second  string       // the holder at the beginning, and the other member
	acknowledged   atomic.Int64 // all numbers up to this one
	journalChecked int
}

func newFileCluster(t *testing.T, change ...func(*lab.Options)) *fileCluster {
	t.Helper()
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		need.Missing(t, "needs loop devices: %v", err)
	}
	c := &fileCluster{}
	c.cluster = newClusterOff(t, append([]func(*lab.Options){func(o *lab.Options) {
		c.home = filepath.Dir(o.Dir)
		c.files = c.home + "/files"
		o.Disk, o.OwnDirs, o.Binary, o.TTL = true, []string{c.home + "/own"}, c.home+"/solevip", 3*time.Second
		mount := fmt.Sprintf("  - {mount: {device: %s, path: %s, type: ext4}}", o.DiskDevice(), c.files)
		o.Group = []string{"services:", mount, cacheItem, "  - addresses", serverItem}
	}}, change...)...)
	for name, text := range map[string]string{
		"solevip":             fmt.Sprintf("#!/bin/sh\nOCF_ROOT=%[1]s HA_RSCTMP=%[1]s/own exec %s \"$@\"\n", c.home, solevip),
		"resource.d/lab/Test": spoilableAgent,
		"hook":                fmt.Sprintf("#!/bin/sh\ncd %s\necho $(cat own/name) hook >>journal\n", c.home),
		"own/name":            "",
	} {
		// A file that this process had open for writing could be busy in a child of another test.
		install := exec.Command("install", "-D", "/dev/stdin", filepath.Join(c.home, name))
		install.Stdin = strings.NewReader(text)
		c.must(install.Run())
	}
	for _, n := range c.Machines() {
		c.must(os.WriteFile(c.Own(n.Name, c.home+"/own/name"), []byte(n.Name+"\n"), 0o600))
	}
	c.must(c.Up())
	c.whole()
	c.first = c.holder()
	c.second = lab.Other(c.first)
	var client sync.WaitGroup
	client.Go(func() { c.writeNumbers(t.Context()) })
	t.Cleanup(func() { client.Wait(); c.checkDisk() })
	c.serves(c.first)
	c.journal()
	return c
}

func (c *fileCluster) writeNumbers(ctx context.Context) {
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		dial, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		conn, err := c.Dial(dial, "client", lab.VIP.String()+":7000")
		if cancel(); err != nil {
			continue
		}
		number := fmt.Sprintln(c.acknowledged.Load() + 1)
		conn.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(conn, number)
		if answer, _ := io.ReadAll(conn); string(answer) == number {
			c.acknowledged.Add(1)
		}
		conn.Close()
	}
}

func (c *fileCluster) checkDisk() {
	for _, n := range c.Machines() {
		c.must(c.PowerOff(n.Name))
	}
	if out, err := exec.Command("e2fsck", "-fn", c.DiskImage()).CombinedOutput(); err != nil {
		c.t.Errorf("fsck: %v\n%s", err, out)
	}
	out, err := exec.Command("debugfs", "-R", "cat numbers", c.DiskImage()).Output()
	c.must(err)
	numbers := strings.Fields(string(out))
	for n := range c.acknowledged.Load() {
		if !slices.Contains(numbers, fmt.Sprint(n+1)) {
			c.t.Fatalf("write %d of %d is LOST", n+1, c.acknowledged.Load())
		}
	}
}

// awaits polls slowly, because each status costs a process.
func (c *fileCluster) awaits(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("waited in vain for %s; the status:\n%s", what, c.statusText())
		}
	}
}

// statusText asks the arbiter, which knows of the services only what the members publish.
func (c *fileCluster) statusText() string {
	text, _ := c.Ask(c.t.Context(), "arb", "", "status") // its exit code says how the cluster is
	return text
}

func (c *fileCluster) shows(parts ...string) {
	c.t.Helper()
	c.awaits(fmt.Sprintf("%q", parts), func() bool {
		text := strings.Join(strings.Fields(c.statusText()), " ")
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	})
	if testing.Verbose() {
		c.t.Log(c.statusText())
	}
}

func (c *fileCluster) item(node, name string) api.ServiceMember {
	return lab.GroupOf(c.status(node)).Service(name).On(node)
}

// serves waits until a member takes writes, and checks that only it has the disk.
func (c *fileCluster) serves(node string) {
	c.t.Helper()
	c.answers(node)
	before := c.acknowledged.Load()
	c.awaits("writes on "+node, func() bool { return c.acknowledged.Load() > before+2 && lab.GroupOf(c.status(node)).Held })
	if here, there := c.mounted(node), c.mounted(lab.Other(node)); !here || there {
		c.t.Fatalf("mounted on %s: %v; on the other member: %v", node, here, there)
	}
}

// moves asks for a switchover until the member is fit for it.
func (c *fileCluster) moves(to string) {
	c.t.Helper()
	c.awaits("a switchover to "+to, func() bool {
		err := c.Switchover(c.t.Context(), to)
		if err != nil {
			c.t.Log(err)
		}
		return err == nil
	})
	c.serves(to)
}

func (c *fileCluster) mounted(node string) bool {
	_, err := c.RunOn(c.t.Context(), node, "mountpoint", c.files)
	return err == nil
}

// types runs a script on a machine, in the directory above the mount point.
func (c *fileCluster) types(node, script string) string {
	c.t.Helper()
	out, err := c.RunOn(c.t.Context(), node, "env", "-C", c.home, "DISK="+c.DiskDevice(), "OCF_ROOT="+c.home, "sh", "-ec", script)
	c.must(err)
	return strings.TrimSpace(out)
}

func (c *fileCluster) crash(node, id string) {
	c.t.Helper()
	c.types(node, "kill -9 $(cat "+c.RunDir(node)+"/"+id+".pid)")
}

// journal returns the starts and stops since its last call. The members are A and B there.
func (c *fileCluster) journal() string {
	text, _ := os.ReadFile(c.home + "/journal")
	news := strings.TrimSpace(string(text[c.journalChecked:]))
	c.journalChecked = len(text)
	return strings.NewReplacer(c.first, "A", c.second, "B", "\n", ", ").Replace(news)
}

func (c *fileCluster) did(want string) {
	c.t.Helper()
	if got := c.journal(); got != want {
		c.t.Errorf("starts and stops:\n got %s\nwant %s", got, want)
	}
}

// lostPower checks that exactly these members are off.
func (c *fileCluster) lostPower(nodes ...string) {
	c.t.Helper()
	for _, node := range []string{c.first, c.second} {
		if c.Powered(node) == slices.Contains(nodes, node) {
			c.t.Fatalf("%s has power: %v", node, c.Powered(node))
		}
	}
}
