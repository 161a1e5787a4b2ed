//go:build linux

// Package clouds_test runs packaging/examples/cloud.sh with the providers' own commands, against
// small imitations of their APIs. Each test has a network namespace with nothing but loopback.
//
// Azure's command has a stand-in, because `az network` of Debian 12 crashes. Google's is too large
// to install for every run. To test it, name it:
//
//	go test ./test/clouds -args -gcloud /usr/bin/gcloud
package clouds_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"
)

// cloud is an API, and the hook as it is installed on a node.
type cloud struct {
	*http.ServeMux
	t        *testing.T
	dir, url string

	mu      sync.Mutex // held while a request is served
	changes []string
}

// newCloud moves the test's goroutine, and so the programs that it starts, to a new namespace.
func newCloud(t *testing.T, command string) *cloud {
	t.Helper()
	if _, err := os.Stat(command); err != nil || os.Geteuid() != 0 {
		t.Skipf("needs root and the provider's command %s: see test/setup-clouds.sh and the package comment", command)
	}
	c := &cloud{ServeMux: http.NewServeMux(), t: t, dir: t.TempDir()}
	runtime.LockOSThread()
	home, err := netns.Get()
	c.must(err)
	own, err := netns.New()
	c.must(err)
	t.Cleanup(func() {
		c.must(netns.Set(home))
		runtime.UnlockOSThread()
		home.Close()
		own.Close()
	})
	c.must(exec.Command("ip", "link", "set", "lo", "up").Run())
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	c.url = server.URL
	hook, err := os.ReadFile("../../packaging/examples/cloud.sh")
	c.must(err)
	c.write("cloud.sh", string(hook))
	return c
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.t.Log(r.Method, r.URL)
	w.Header().Set("Content-Type", "application/json")
	c.ServeMux.ServeHTTP(w, r)
}

// answer gives a request always the same reply.
func (c *cloud) answer(pattern, body string) {
	c.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
}

// changed records what a request did to the cloud.
func (c *cloud) changed(words ...string) { c.changes = append(c.changes, strings.Join(words, " ")) }

func (c *cloud) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cloud) write(name, text string) {
	c.t.Helper()
	syscall.ForkLock.RLock() // a child that inherits the open file would keep it busy
	defer syscall.ForkLock.RUnlock()
	c.must(os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o700))
}

// command puts a command line in the hook's PATH.
func (c *cloud) command(name, line string) { c.write(name, "#!/bin/sh\nexec "+line+` "$@"`+"\n") }

func (c *cloud) settings(lines ...string) { c.write("cloud.env", strings.Join(lines, "\n")) }

// promote runs the hook on db2, and returns what it changed and printed.
func (c *cloud) promote(args string) (changes, out string, err error) {
	cmd := exec.Command(filepath.Join(c.dir, "cloud.sh"), strings.Fields("promote "+args)...)
	cmd.Env = []string{"PATH=" + c.dir + ":/usr/bin:/bin", "HOME=" + c.dir, "LC_ALL=C", "SOLEVIP_NODE=db2", "SOLEVIP_ADDRESSES=192.0.2.10/24"}
	b, err := cmd.CombinedOutput()
	c.mu.Lock()
	defer c.mu.Unlock()
	changes, c.changes = strings.Join(c.changes, "; "), nil
	return changes, string(b), err
}

func (c *cloud) moves(args, want string) {
	c.t.Helper()
	if got, out, err := c.promote(args); err != nil || got != want {
		c.t.Errorf("%s: %v\n got %q\nwant %q\n%s", args, err, got, want, out)
	}
}

func (c *cloud) refuses(args, reason string) {
	c.t.Helper()
	if got, out, err := c.promote(args); err == nil || got != "" || !strings.Contains(out, reason) {
		c.t.Errorf("%s: %v, changes %q; want none, and %q in:\n%s", args, err, got, reason, out)
	}
}

func TestMistakes(t *testing.T) {
	c := newCloud(t, "/bin/sh")
	c.command("aws", "true")
	c.refuses("amazon db2=x", "unknown kind amazon")
	c.refuses("aws db1=x db22=y", "add db2=TARGET")
	c.refuses("aws db2=x 192.0.2.10 2001:db8::1", "2001:db8::1 is no IPv4 address")
	c.settings("\xff\xfeA\x00")
	c.refuses("aws db2=x", "UTF-16")
	c.must(os.Chmod(filepath.Join(c.dir, "cloud.env"), 0o644))
	c.refuses("aws db2=x", "chmod 600")
}
