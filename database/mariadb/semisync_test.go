//go:build linux

package mariadb

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/tier"
)

// link is a way to a server. Nothing comes back while its gate is locked, and nothing gets there
// while answers is.
type link struct {
	gate, answers sync.Mutex
	peer          database.Peer
	mu            sync.Mutex
	open          []net.Conn
}

// cut ends the connections; the next ones work.
func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.open {
		c.Close()
	}
	l.open = nil
}

func (n *node) link() *link { return n.linkFrom("127.0.0.1") }

// linkFrom arrives at the server from an address.
func (n *node) linkFrom(address string) *link {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(n.t, err)
	l := &link{peer: database.Peer{Node: n.name, Address: netip.MustParseAddrPort(listener.Addr().String())}}
	n.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			out, err := dialer.Dial("tcp", n.peer.Address.String())
			if err != nil {
				in.Close()
				continue
			}
			l.mu.Lock()
			l.open = append(l.open, in, out)
			l.mu.Unlock()
			go func() { io.Copy(gated{out, &l.answers}, in); out.Close(); in.Close() }()
			go func() { io.Copy(gated{in, &l.gate}, out); out.Close(); in.Close() }()
		}
	}()
	return l
}

type gated struct {
	io.Writer
	gate *sync.Mutex
}

func (g gated) Write(b []byte) (int, error) {
	g.gate.Lock()
	defer g.gate.Unlock()
	return g.Writer.Write(b)
}

// TestPartnerThatIsBehind: nobody waits for it before it has nearly everything.
func TestPartnerThatIsBehind(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	to := a.link()
	must(t, b.Follow(b.ctx(), to.peer, true))
	a.await("it is connected", func() bool { return len(a.look().Answering) == 1 })
	to.gate.Lock()
	orders := a.shop(2)
	orders.more(10)
	ctx, cancel := context.WithTimeout(a.ctx(), 3*time.Second)
	defer cancel()
	if err := a.Pair(ctx, b.peer); err == nil {
		t.Error("paired with a partner that receives nothing")
	} else {
		t.Log(err)
	}
	if a.look().Waits {
		t.Error("commits wait for it")
	}
	orders.more(10)
	to.gate.Unlock()
	must(t, a.Pair(a.ctx(), b.peer))
	orders.more(10)
	must(t, a.Kill(a.ctx()))
	_, err := b.Complete(b.ctx())
	must(t, err)
	b.has(orders)
}
