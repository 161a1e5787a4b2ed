package vip

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/unreachable"
)

// ServerPort controls the connections to one TCP port of a group during a planned move. Its methods
// do nothing while the group is down. Call them in the network namespace that the Kernel was opened in.
//
// New connections wait because the guard drops their SYNs. TCP would repeat those only after a
// second, so the node that serves the addresses next tickles the clients.
type ServerPort struct {
	k     *Kernel
	group string
	port  uint16
}

// maxWaiting limits the connection attempts that one suspension remembers.
const maxWaiting = 1 << 14

// suspension is a group's new connections that wait.
type suspension struct {
	stop context.CancelFunc // ends the recording of attempts

	mu      sync.Mutex
	waiting []Connection
}

func (s *suspension) add(c Connection) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if added = len(s.waiting) < maxWaiting; added {
		s.waiting = append(s.waiting, c)
	}
	return added
}

func (s *suspension) all() []Connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.waiting)
}

// Suspend makes new connections to the VIPs wait, until Resume or [Kernel.Unbind].
func (p ServerPort) Suspend(s Suspension) error {
	if g := p.k.groups.byName[p.group]; g == nil || !g.permitted(p.k.clock()) {
		return nil // the demotion of a deposed primary must not wait for the lock
	}
	return p.k.ifUp(p.group, func(g *group) error { return p.suspend(g, s) })
}

func (p ServerPort) suspend(g *group, s Suspension) (err error) {
	ports, addrs, vips := p.k.ports, ipsOf(g.allowed), vipsOf(g)
	if !s.NodePort {
		addrs = vips
	}
	if len(addrs) == 0 {
		return nil
	}
	if ports.suspensions[g] == nil {
		ctx, stop := context.WithCancel(context.Background())
		suspended, observer := &suspension{stop: stop}, p.k.clients.observer.Load()
		ports.suspensions[g] = suspended
		err = unreachable.Watch(ctx, &ports.running, vips, p.port, func(a unreachable.Attempt) {
			if c := (Connection{Local: a.To, Remote: a.From, SYN: a.Sequence}); suspended.add(c) && observer != nil {
				(*observer).Waiting(c)
			}
		})
	}
	if s.ExceptLocal {
		return errors.Join(err, ports.rules.DropRemoteSYNs(g.name, addrs, p.port))
	}
	return errors.Join(err, ports.rules.DropSYNs(g.name, addrs, p.port))
}

func vipsOf(g *group) []netip.Addr { return slices.DeleteFunc(ipsOf(g.allowed), subject.IsNodePort) }

// LoggingIn reports whether a client of the VIPs has only just connected, and may still be logging in.
func (p ServerPort) LoggingIn() bool {
	var vips []netip.Addr
	_ = p.k.ifUp(p.group, func(g *group) error { vips = vipsOf(g); return nil })
	return len(vips) > 0 && conns.LoggingIn(vips, p.port)
}

// Resume undoes Suspend. The clients that have waited connect at once.
func (p ServerPort) Resume() error { return p.k.clients.Tickle(p.resume()) }

// resume also works while the guard is closed, because a late renewal may open it again.
func (p ServerPort) resume() (waiting []Connection) {
	p.k.mu.Lock()
	defer p.k.mu.Unlock()
	p.k.ports.rules.PassSYNs(p.group)
	g := p.k.groups.byName[p.group]
	if s := p.k.ports.suspensions[g]; s != nil {
		waiting = s.all()
		p.k.ports.stopResponder(g)
	}
	return waiting
}

// Disconnect resets the connections. New ones wait at a VIP, and are refused at a node port.
// [Kernel.Unbind] must follow. No reset passes a closed guard, so without Disconnect the clients would
// wait for the next holder.
func (p ServerPort) Disconnect() error {
	return p.k.ifUp(p.group, func(g *group) error {
		return errors.Join(p.suspend(g, Suspension{NodePort: true}), p.k.ports.sockets.Reset(ipsOf(g.allowed), p.port))
	})
}
