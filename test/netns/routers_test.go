package netns_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// routers are lb1 and lb2, without protection: each a network namespace, on one cable. They have the addresses 1 and 2 of
// 192.0.2.0/24, fe80::/64 and 2001:db8::/64.
type routers struct {
	t    *testing.T
	id   string
	dir  string
	file string
	vips []string // that move together
}

func newRouters(t *testing.T, vips ...string) *routers {
	t.Helper()
	need.Available(t, lab.Available(lab.Solevip))
	r := &routers{t: t, id: unique(), dir: t.TempDir(), vips: vips}
	r.file = filepath.Join(r.dir, "solevip.yaml")
	for _, n := range []string{"lb1", "lb2"} {
		r.ip("netns", "add", r.ns(n))
		t.Cleanup(func() { exec.Command("ip", "netns", "del", r.ns(n)).Run() })
	}
	r.ip("link", "add", "eth0", "netns", r.ns("lb1"), "type", "veth", "peer", "name", "eth0", "netns", r.ns("lb2"))
	for n, host := range map[string]string{"lb1": "1", "lb2": "2"} {
		r.ip("-n", r.ns(n), "link", "set", "lo", "up")
		r.ip("-n", r.ns(n), "link", "set", "eth0", "addrgenmode", "none", "up")
		r.ip("-n", r.ns(n), "address", "add", "192.0.2."+host+"/24", "dev", "eth0")
		for _, net := range []string{"fe80::", "2001:db8::"} {
			r.ip("-n", r.ns(n), "address", "add", net+host+"/64", "dev", "eth0", "nodad")
		}
	}
	return r
}

// write is the file that both have.
func (r *routers) write(text string) { r.must(os.WriteFile(r.file, []byte(text), 0o644)) }

func (r *routers) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *routers) ns(node string) string { return fmt.Sprintf("svrouter%s-%s", r.id, node) }

func (r *routers) ip(args ...string) {
	r.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		r.t.Fatalf("ip %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// in runs a command on a router.
func (r *routers) in(node string, words ...string) error {
	out, err := exec.Command("ip", append([]string{"netns", "exec", r.ns(node)}, words...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %s: %w\n%s", node, strings.Join(words, " "), err, out)
	}
	return nil
}

// start starts a router's solevip, and returns how to stop it; that happens at the end at the latest.
func (r *routers) start(node string) (stop func()) {
	r.t.Helper()
	return r.program(node, solevip, "run", "-c", r.file, "--node", node,
		"--state-dir", filepath.Join(r.dir, node, "state"), "--run-dir", filepath.Join(r.dir, node, "run"))
}

// program starts a program on a router. It must end well when it is told to stop.
func (r *routers) program(node string, words ...string) (stop func()) {
	r.t.Helper()
	var log bytes.Buffer
	cmd := exec.Command("ip", append([]string{"netns", "exec", r.ns(node)}, words...)...)
	cmd.Stdout, cmd.Stderr = &log, &log
	r.must(cmd.Start())
	ended := false
	stop = func() {
		if ended {
			return
		}
		ended = true
		r.must(cmd.Process.Signal(syscall.SIGTERM)) // ip has become the program
		if err := cmd.Wait(); err != nil {
			r.t.Errorf("%s: %v", node, err)
		}
	}
	r.t.Cleanup(func() {
		stop()
		if r.t.Failed() {
			r.t.Logf("%s: %s:\n%s", node, filepath.Base(words[0]), log.String())
		}
	})
	return stop
}

// held is which of the VIPs a router's kernel has.
func (r *routers) held(node string) (held []string) {
	out, err := exec.Command("ip", "-n", r.ns(node), "-o", "address", "show", "dev", "eth0").Output()
	r.must(err)
	for _, v := range r.vips {
		if strings.Contains(string(out), " "+v+"/") {
			held = append(held, v)
		}
	}
	return held
}

func (r *routers) has(node string) bool { return slices.Equal(r.held(node), r.vips) }

// await waits until the VIPs are all on one router and none on the other.
func (r *routers) await(on, off string, within time.Duration) {
	r.t.Helper()
	within = tier.Limit(within)
	began := time.Now()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for ; time.Since(began) < within; <-poll.C {
		if r.has(on) && len(r.held(off)) == 0 {
			return
		}
	}
	r.t.Fatalf("the VIPs are not on %s alone after %v (%s: %v, %s: %v)", on, within, on, r.held(on), off, r.held(off))
}

// group is what a router's daemon says of its one group.
func (r *routers) group(node string) api.Group {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, _ := exec.CommandContext(ctx, solevip, "status", "-o", "json", "--run-dir", filepath.Join(r.dir, node, "run")).Output()
	var s api.Status
	r.must(json.Unmarshal(out, &s))
	if len(s.Groups) != 1 {
		r.t.Fatalf("status of %s: %s", node, out)
	}
	return s.Groups[0]
}
