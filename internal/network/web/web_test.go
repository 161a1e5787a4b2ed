package web

import (
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/tier"
)

// deaf is the address of a server whose queue of connections is full: to who connects, a host that lost
// its power.
func deaf(t *testing.T) string {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	if err := unix.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprintf("127.0.0.1:%d", name.(*unix.SockaddrInet4).Port)
	const room, full = time.Minute, 200 * time.Millisecond // the queue takes at least one
	for _, limit := range []time.Duration{room, full, full, full} {
		c, err := net.DialTimeout("tcp", address, limit)
		if err != nil {
			return address
		}
		t.Cleanup(func() { c.Close() })
	}
	t.Fatal("the queue is never full")
	return ""
}

func TestWhoDoesNotAcceptIsNotAwaited(t *testing.T) {
	c := Client(nil, 100*time.Millisecond, Always)
	began := time.Now()
	_, err := c.Get("http://" + deaf(t))
	if took := time.Since(began); err == nil || took > tier.Limit(5*time.Second) {
		t.Errorf("%v after %v", err, took)
	}
}

func TestRightIsAskedForOnceConnected(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	asked := 0
	c := Client(nil, time.Minute, func() error { asked++; return http.ErrAbortHandler })
	if _, err := c.Get("http://" + ln.Addr().String()); err == nil || asked != 1 {
		t.Errorf("%v, asked %d times", err, asked)
	}
}
