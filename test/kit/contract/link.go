package contract

import (
	"net"
	"sync"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

// LinkState is the state of the network between a replica and its sources.
type LinkState int

// The states of a link.
const (
	LinkUp      LinkState = iota
	LinkStalled           // connections stay, and the source's data are held back
	LinkCut               // connections end
)

// Link implements Route and SetLink of a real [Member], with a TCP proxy on loopback for each source.
type Link struct {
	t       *testing.T
	changed *sync.Cond // its lock guards the rest
	state   LinkState
	routes  map[dbstate.Peer]dbstate.Peer
	open    map[net.Conn]bool
}

// NewLink returns a link that is up, until t ends.
func NewLink(t *testing.T) *Link {
	l := &Link{t: t, changed: sync.NewCond(new(sync.Mutex))}
	l.routes, l.open = map[dbstate.Peer]dbstate.Peer{}, map[net.Conn]bool{}
	t.Cleanup(func() { l.SetLink(LinkCut) })
	return l
}

// SetLink implements [Member].
func (l *Link) SetLink(state LinkState) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if l.state = state; state == LinkCut {
		for c := range l.open {
			c.Close()
		}
		clear(l.open)
	}
	l.changed.Broadcast()
}

// Route implements [Member].
func (l *Link) Route(source dbstate.Peer) (dbstate.Peer, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	if route, known := l.routes[source]; known {
		return route, nil
	}
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return dbstate.Peer{}, err
	}
	l.t.Cleanup(func() { listener.Close() })
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			go l.connect(in, source)
		}
	}()
	l.routes[source] = dbstate.Peer{Node: source.Node, Address: listener.Addr().(*net.TCPAddr).AddrPort()}
	return l.routes[source], nil
}

func (l *Link) connect(in net.Conn, source dbstate.Peer) {
	defer in.Close()
	if !l.admit(in) {
		return
	}
	out, err := net.Dial("tcp", source.Address.String())
	if err != nil {
		return
	}
	go carry(out, in, func() {})
	carry(in, out, l.awaitFlow)
}

func (l *Link) admit(c net.Conn) bool {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	l.open[c] = true
	return l.state != LinkCut
}

func (l *Link) awaitFlow() {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for l.state == LinkStalled {
		l.changed.Wait()
	}
}

// carry copies one direction, and closes both connections when it ends.
func carry(to, from net.Conn, beforeWrite func()) {
	defer to.Close()
	defer from.Close()
	b := make([]byte, 32<<10)
	for n, err := from.Read(b); err == nil; n, err = from.Read(b) {
		beforeWrite()
		if _, err := to.Write(b[:n]); err != nil {
			return
		}
	}
}
