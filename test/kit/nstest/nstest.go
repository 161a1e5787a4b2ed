package nstest

import (
	"io"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/need"
)

// Enter moves the calling goroutine into a new network namespace until the test ends. Sockets and
// commands that this goroutine starts are in it too; other goroutines and subtests are not.
//
// The namespace has a cable with the ends "wire" and "peer". The wire has the addresses
// 10.99.0.1/24 and fd99::1/64. Enter needs namespaces, ip and nft.
func Enter(t testing.TB) {
	t.Helper()
	need.NetNamespaces(t)
	need.Programs(t, "ip", "nft")
	runtime.LockOSThread() // never unlocked, so no other goroutine gets this thread
	Check(t, unix.Unshare(unix.CLONE_NEWNET))
	Run(t, `ip link set lo up; ip link add wire type veth peer name peer
		ip link set wire up; ip link set peer up
		ip addr add 10.99.0.1/24 dev wire; ip addr add fd99::1/64 dev wire nodad`)
	Eventually(t, "the cable works", func() bool { return strings.Count(Run(t, "ip link"), "state UP") == 2 })
}

// Run runs a shell script that must succeed, and returns its trimmed output.
func Run(t testing.TB, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// Eventually polls until a condition holds. It limits attempts instead of time, so that a stall
// fails no test.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for range 3000 {
		if holds() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("never happened: %s", what)
}

// Check ends the test if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Must returns v, and panics if err is not nil.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Open calls open, which must succeed, and closes the result when the test ends.
func Open[T io.Closer](t testing.TB, open func() (T, error)) T {
	t.Helper()
	v, err := open()
	Check(t, err)
	t.Cleanup(func() { v.Close() })
	return v
}
