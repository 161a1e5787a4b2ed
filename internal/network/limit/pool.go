// Package limit keeps clients from using up the descriptors, memory and processor time that a
// holder needs to renew its lease.
//
// It limits connections, the rate of requests, and the work spent on answers. It does not
// authenticate anybody. docs/configuration.md has the limit on connections.
package limit

import (
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Pool limits a number of connections. One sender may use all places while nobody else needs one.
// When the pool is full, the sender with the most connections loses its oldest to a sender with
// fewer. So a flood from one address locks out no other address.
type Pool struct {
	Max int
	// PreferNew gives a place to every new connection, even at its own sender's cost. It is for
	// listeners whose clients all have one address, such as loopback.
	PreferNew bool

	mu     sync.Mutex
	places []place // oldest first
	count  map[netip.Addr]int
}

type place struct {
	conn   net.Conn
	sender netip.Addr
	pinned bool
}

// Add counts a connection until [Pool.Remove]. In a full pool it closes one connection and returns
// it; that may be c itself.
func (p *Pool) Add(c net.Conn) (closed net.Conn) {
	closed = p.add(c)
	if t, ok := closed.(*tls.Conn); ok {
		t.NetConn().Close() // the closing alert of TLS would wait for a client that doesn't read
	} else if closed != nil {
		closed.Close()
	}
	return closed
}

func (p *Pool) add(c net.Conn) (loser net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sender := Sender(c)
	if len(p.places) >= p.Max {
		i, most := p.oldestOfBusiest()
		if i < 0 || !p.PreferNew && most <= p.count[sender]+1 {
			return c
		}
		loser = p.places[i].conn
		p.free(i)
	}
	if p.count == nil {
		p.count = map[netip.Addr]int{}
	}
	p.places = append(p.places, place{conn: c, sender: sender})
	p.count[sender]++
	return loser
}

// oldestOfBusiest returns the place to free next, or -1, and how many places its sender has.
func (p *Pool) oldestOfBusiest() (index, most int) {
	index = -1
	for i, at := range p.places {
		if n := p.count[at.sender]; n > most && !at.pinned {
			index, most = i, n
		}
	}
	return index, most
}

// Remove frees a connection's place, if it has one, and leaves the connection open.
func (p *Pool) Remove(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.index(c); i >= 0 {
		p.free(i)
	}
}

// pin sets whether a connection keeps its place whoever else comes.
func (p *Pool) pin(c net.Conn, pinned bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.index(c); i >= 0 {
		p.places[i].pinned = pinned
	}
}

func (p *Pool) index(c net.Conn) int {
	return slices.IndexFunc(p.places, func(at place) bool { return at.conn == c })
}

func (p *Pool) free(i int) {
	sender := p.places[i].sender
	if p.count[sender]--; p.count[sender] == 0 {
		delete(p.count, sender)
	}
	p.places = slices.Delete(p.places, i, i+1)
}

// Sender is the IP address at the other end. It is the zero address for anything but TCP.
func Sender(c net.Conn) netip.Addr {
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return a.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}
