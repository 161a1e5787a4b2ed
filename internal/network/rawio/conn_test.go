package rawio

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

func pair(t *testing.T) (near net.Conn, far *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if near, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = ln.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return near, far
}

// tooMuch doesn't fit into the kernel's buffers.
const tooMuch = 32 << 20

func TestALongWriteArrivesWhole(t *testing.T) {
	near, far := pair(t)
	sent := make([]byte, tooMuch)
	rand.Read(sent)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		defer near.Close()
		if n, err := Wrap(near).Write(sent); n != len(sent) || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	})
	if got, err := io.ReadAll(Wrap(far)); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d other bytes: %v", len(got), err)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	for name, tt := range map[string]struct {
		fault func(near net.Conn, far *net.TCPConn)
		size  int
	}{
		"no bytes": {func(net.Conn, *net.TCPConn) {}, 0},
		"end":      {func(_ net.Conn, far *net.TCPConn) { far.CloseWrite() }, 1},
		"reset":    {func(_ net.Conn, far *net.TCPConn) { far.SetLinger(0); far.Close() }, 1},
		"closed":   {func(near net.Conn, _ *net.TCPConn) { time.AfterFunc(time.Millisecond, func() { near.Close() }) }, 1},
		"deadlines": {func(near net.Conn, _ *net.TCPConn) {
			near.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
			near.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		}, tooMuch},
	} {
		outcome := func(wrap func(net.Conn) net.Conn) string {
			near, far := pair(t)
			c, b := wrap(near), make([]byte, tt.size)
			tt.fault(c, far)
			n, read := c.Read(b)
			_, write := c.Write(b)
			text := fmt.Sprintf("%d, %T %[2]v, %T %[3]v", n, read, write)
			return strings.ReplaceAll(text, fmt.Sprintf("%v->%v", c.LocalAddr(), c.RemoteAddr()), "ends")
		}
		if got, want := outcome(Wrap), outcome(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}
