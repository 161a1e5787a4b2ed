package mariadb

import (
	"io"
	"net"
	"net/netip"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
)

// link is a way to a server. Nothing comes back while its gate is locked, and nothing gets there
// while answers is.
type link struct {
	gate, answers sync.Mutex
	peer          dbstate.Peer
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
	l := &link{peer: dbstate.Peer{Node: n.name, Address: netip.MustParseAddrPort(listener.Addr().String())}}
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
