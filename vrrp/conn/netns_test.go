package conn_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/net/ipv4"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// TestMain lets tests that wait for each other's timers do so side by side, however few the processors.
func TestMain(m *testing.M) {
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f.Value.String() == f.DefValue {
		f.Value.Set("16")
	}
	os.Exit(m.Run())
}

// link is two network namespaces with a cable between them: a has 192.0.2.1 on "left", b has
// 192.0.2.2 and 192.0.2.77 on "right"; and the same hosts of fe80:: and 2001:db8:1::.
type link struct{ a, b string }

var links atomic.Uint32 // numbers them, for tests that run side by side

var (
	left   = netip.MustParseAddr("192.0.2.1")
	right  = netip.MustParseAddr("192.0.2.2")
	right2 = netip.MustParseAddr("192.0.2.77")
	vips   = []netip.Addr{netip.MustParseAddr("198.51.100.10"), netip.MustParseAddr("198.51.100.11")}

	left6   = netip.MustParseAddr("fe80::1")
	right6  = netip.MustParseAddr("fe80::2")
	global1 = netip.MustParseAddr("2001:db8:1::1") // on left
	global2 = netip.MustParseAddr("2001:db8:1::2") // on right
	vips6   = []netip.Addr{netip.MustParseAddr("fe80::50"), netip.MustParseAddr("2001:db8::50")}
)

func newLink(t *testing.T) link {
	t.Helper()
	need.NetNamespaces(t)
	need.Programs(t, "ip")
	n := links.Add(1)
	l := link{fmt.Sprintf("svconn%d-%da", os.Getpid(), n), fmt.Sprintf("svconn%d-%db", os.Getpid(), n)}
	for _, ns := range []string{l.a, l.b} {
		command(t, "ip", "netns", "add", ns)
		t.Cleanup(func() { command(t, "ip", "netns", "del", ns) })
		command(t, "ip", "-n", ns, "link", "set", "lo", "up")
	}
	command(t, "ip", "-n", l.a, "link", "add", "left", "type", "veth", "peer", "name", "right", "netns", l.b)
	// Addresses of IPv6 go with a link that is down, and what we don't give ourselves would take a second to be tried.
	command(t, "ip", "-n", l.a, "link", "set", "left", "addrgenmode", "none", "up")
	command(t, "ip", "-n", l.b, "link", "set", "right", "addrgenmode", "none", "up")
	for _, host := range []string{"192.0.2.1/24", "fe80::1/64", "2001:db8:1::1/64"} {
		addAddress(t, l.a, "left", host)
	}
	for _, host := range []string{"192.0.2.2/24", "192.0.2.77/24", "fe80::2/64", "2001:db8:1::2/64"} {
		addAddress(t, l.b, "right", host)
	}
	awaitUp(t, l.a, "left")
	awaitUp(t, l.b, "right")
	awaitAsked(t, l.a, "left", "ff02::1:ff00:1")
	awaitAsked(t, l.b, "right", "ff02::1:ff00:2")
	return l
}

func addAddress(t *testing.T, ns, device, host string) {
	t.Helper()
	words := []string{"ip", "-n", ns, "addr", "add", host, "dev", device}
	if strings.Contains(host, ":") {
		words = append(words, "nodad")
	}
	command(t, words...)
}

// awaitAsked waits until a new IPv6 address hears who asks for it: the kernel joins its solicited-node group in its own
// time, and asks three times in three seconds before it drops what is to be sent there.
func awaitAsked(t *testing.T, ns, device, group string) {
	t.Helper()
	await(t, fmt.Sprintf("%s in group %s", device, group), group, "ip", "-n", ns, "-6", "maddr", "show", "dev", device)
}

// awaitUp waits until the kernel's link watch has seen the cable: before, what is sent is lost.
func awaitUp(t *testing.T, ns, device string) {
	t.Helper()
	await(t, device+" up", "state UP", "ip", "-n", ns, "link", "show", device)
}

// await asks until the answer has certain words.
func await(t *testing.T, what, answer string, words ...string) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) { // the kernel can only be asked
		out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
		if err == nil && strings.Contains(string(out), answer) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("not so: %s: %v\n%s", what, err, out)
		}
	}
}

func command(t *testing.T, words ...string) {
	t.Helper()
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(words, " "), err, out)
	}
}

// within runs f in a namespace and waits for it. Sockets that f opens stay there.
func within(t *testing.T, ns string, f func() error) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		h, err := netns.GetFromName(ns)
		if err == nil {
			defer h.Close()
			err = netns.Set(h)
		}
		if err == nil {
			err = f()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		t.Errorf("in %s: %v", ns, err)
	}
}

// listener is a Conn that runs in its namespace.
type listener struct {
	*conn.Conn
	heard chan vrrp.Heard
	stray chan vrrp.Heard // of the other mode
	log   *syncBuffer
}

func listen(t *testing.T, ns string, o conn.Options) *listener {
	t.Helper()
	l := &listener{heard: make(chan vrrp.Heard, 1024), stray: make(chan vrrp.Heard, 1024), log: &syncBuffer{}}
	o.Log = slog.New(slog.NewTextHandler(l.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	within(t, ns, func() (err error) {
		l.Conn, err = conn.Listen(o)
		return err
	})
	if l.Conn == nil {
		t.FailNow()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() {
		within(t, ns, func() error { return l.Run(ctx, l.take) })
	})
	t.Cleanup(func() {
		cancel()
		ended.Wait()
		l.Close()
	})
	return l
}

func (l *listener) take(r vrrp.Heard) {
	if r.OtherMode {
		l.stray <- r
		return
	}
	l.heard <- r
}

const patience = 30 * time.Second // on a machine that is busy with other things

func (l *listener) next(t *testing.T) vrrp.Heard {
	t.Helper()
	select {
	case r := <-l.heard:
		return r
	case <-time.After(patience):
		t.Fatalf("nothing heard; %+v\n%s", l.Stats(), l.log)
		panic("unreachable")
	}
}

func advert(vrid uint8) vrrp.Advert {
	return vrrp.Advert{Version: vrrp.V3, VRID: vrid, Priority: 100, Interval: time.Second, Addresses: vips}
}

func advert6(vrid uint8) vrrp.Advert {
	a := advert(vrid)
	a.Addresses = vips6
	return a
}

// forged is a packet with any header; our own sockets don't send such.
type forged struct {
	src, dst netip.Addr
	ttl      int
	payload  []byte
}

func forge(t *testing.T, ns, device string, packets ...forged) {
	t.Helper()
	within(t, ns, func() error {
		c, err := net.ListenPacket("ip4:112", "0.0.0.0")
		if err != nil {
			return err
		}
		defer c.Close()
		raw, err := ipv4.NewRawConn(c)
		if err != nil {
			return err
		}
		ifi, err := net.InterfaceByName(device)
		if err != nil {
			return err
		}
		for _, p := range packets {
			h := &ipv4.Header{
				Version: 4, Len: 20, TotalLen: 20 + len(p.payload), TTL: p.ttl, Protocol: 112,
				Src: p.src.AsSlice(), Dst: p.dst.AsSlice(),
			}
			if err := raw.WriteTo(h, p.payload, &ipv4.ControlMessage{IfIndex: ifi.Index}); err != nil {
				return err
			}
		}
		return nil
	})
}

// syncBuffer is a log that is read while it is written.
type syncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
