// Package balancing tests virtual servers with the built program on a kernel that has IPVS. Each
// test boots one guest, in which network namespaces play the directors, real servers and client.
package balancing

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/guest/guesttest"
)

const network = `ip link add lan type bridge mcast_snooping 0; ip link set lan up
for host in lb1:1 lb2:2 client:9 real1:11 real2:12 real3:13; do
	ns=${host%:*} n=${host#*:}
	ip netns add $ns
	ip link add $ns master lan up type veth peer name eth0 netns $ns
	printf '%s\n' 'link set lo up' 'link set eth0 up' "addr add 10.1.0.$n/24 dev eth0" "addr add fd01::$n/64 dev eth0 nodad" | ip -n $ns -batch -
done
for ns in real1 real2 real3; do
	ip netns exec $ns sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
	for a in 10.1.0.100 10.9.9.9 fd09::9; do ip -n $ns addr add $a dev lo; done
done
mkdir -p /etc/solevip`

type bed struct{ *testing.T }

// inGuest reports false on the host, after the test has run in a guest.
func inGuest(t *testing.T, programs ...string) (bed, bool) {
	if os.Getenv("SOLEVIP_IN_GUEST") == "" {
		guesttest.Require(t)
		program := filepath.Join(t.TempDir(), "solevip")
		if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", program, "../../cmd/solevip").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		programs = append(programs, program, "ipvsadm", "nft")
	}
	if !guesttest.Inside(t, programs...) {
		return bed{}, false
	}
	b := bed{t}
	b.sh(network)
	return b, true
}

func (b bed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b bed) sh(script string) string {
	b.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// in runs f in a namespace. Its sockets and child processes stay there.
func (b bed) in(name string, f func()) {
	b.Helper()
	runtime.LockOSThread()
	home, err := netns.Get()
	b.must(err)
	defer home.Close()
	ns, err := netns.GetFromName(name)
	b.must(err)
	defer ns.Close()
	b.must(netns.Set(ns))
	f()
	b.must(netns.Set(home))
	runtime.UnlockOSThread()
}

func (b bed) on(name, script string) (out string) {
	b.Helper()
	b.in(name, func() { out = b.sh(script) })
	return out
}

// start runs a program until the test ends, or until it is stopped with a signal.
func (b bed) start(name string, command ...string) (stop func(os.Signal)) {
	var log strings.Builder
	c := exec.CommandContext(b.Context(), command[0], command[1:]...)
	c.Stdout, c.Stderr, c.WaitDelay = &log, &log, time.Second
	b.in(name, func() { b.must(c.Start()) })
	b.Cleanup(func() {
		if c.Wait(); b.Failed() {
			b.Logf("%s on %s:\n%s", command[0], name, &log)
		}
	})
	return func(s os.Signal) {
		b.must(c.Process.Signal(s))
		c.Wait()
	}
}

func (b bed) configure(file string) {
	b.must(os.WriteFile("/etc/solevip/solevip.yaml", []byte(file), 0o600))
}

func (b bed) daemon(node string) (stop func(os.Signal)) {
	return b.start(node, "solevip", "run", "--node", node, "--run-dir", "/run/"+node, "--state-dir", "/run/state-"+node)
}

func (b bed) reload(node, file string) {
	b.configure(file)
	b.sh("solevip reload --run-dir /run/" + node)
}

// table is the kernel's, as ipvsadm saves it.
func (b bed) table(node string) string {
	return strings.Join(slices.Sorted(strings.Lines(b.on(node, "ipvsadm -Sn"))), "")
}

// eventually polls until there is no complaint.
func (b bed) eventually(what string, complaint func() error) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	for err := complaint(); err != nil; err = complaint() {
		if ctx.Err() != nil {
			b.Fatalf("%s: %v", what, err)
		}
		time.Sleep(2 * time.Second)
	}
	b.Log(what)
}

// shows waits until a command's output matches.
func (b bed) shows(what, node, command string, parts ...string) {
	b.Helper()
	b.eventually(what, func() error { return match(b.on(node, command+" || true"), parts...) })
}

// match wants each part in the text, except for those that begin with "!", which must be missing.
func match(text string, parts ...string) error {
	for _, p := range parts {
		if part, absent := strings.CutPrefix(p, "!"); strings.Contains(text, part) == absent {
			return fmt.Errorf("want %q in:\n%s", p, text)
		}
	}
	return nil
}
