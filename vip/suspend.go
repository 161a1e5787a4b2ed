package vip

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/unreachable"
)

// ServerPort controls the connections to one TCP port of a group during a planned move. Except for
// Prepare, its methods do nothing while the group is down. Call them in the network namespace that the
// Kernel was opened in.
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
	// dropsRemote is set once SYNs from other machines are dropped without a copy to a queue.
	dropsRemote bool

	mu      sync.Mutex
	waiting []Connection
	local   []Connection // those of waiting that come from this node's own programs
}

func (s *suspension) add(c Connection, local bool) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if added = len(s.waiting) < maxWaiting; added {
		s.waiting = append(s.waiting, c)
	}
	if added && local {
		s.local = append(s.local, c)
	}
	return added
}

func (s *suspension) list() (all, local []Connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.waiting), slices.Clone(s.local)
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
			c := Connection{Local: a.To, Remote: a.From, SYN: a.Sequence}
			if suspended.add(c, a.Local) && observer != nil {
				(*observer).Waiting(c)
			}
		})
	}
	queued := s.Queue && p.tryQueue(g, vips) != nil
	from := guard.AllSenders
	switch {
	case queued && !s.NodePort && s.ExceptLocal:
		return err
	case queued && !s.NodePort:
		from = guard.LocalSenders
	case s.ExceptLocal:
		from = guard.RemoteSenders
	}
	if from != guard.LocalSenders {
		ports.suspensions[g].dropsRemote = true
	}
	return errors.Join(err, ports.rules.DropSYNs(g.name, addrs, p.port, from))
}

// tryQueue returns nil if the kernel can't copy SYNs. The clients then depend on their own timers.
func (p ServerPort) tryQueue(g *group, vips []netip.Addr) *queue {
	if len(vips) == 0 {
		return nil
	}
	q, err := p.startQueue(g, vips)
	if err != nil {
		p.k.ports.endQueue(g)
		p.k.ports.log.Warn("can't queue the clients that wait in a planned move; they may all log in at once",
			"group", g.name, "error", err, "needs", "CONFIG_NFT_LOG")
		return nil
	}
	return q
}

func vipsOf(g *group) []netip.Addr { return slices.DeleteFunc(ipsOf(g.allowed), subject.IsNodePort) }

// Newcomer is a connection to a VIP that has sent no more than a login and a few requests.
type Newcomer struct {
	Remote netip.AddrPort
	Silent time.Duration // since the client last sent data
	Idle   time.Duration // since either end did
}

// Newcomers lists the clients that may still be logging in.
func (p ServerPort) Newcomers() (all []Newcomer) {
	var vips []netip.Addr
	if _ = p.k.ifUp(p.group, func(g *group) error { vips = vipsOf(g); return nil }); len(vips) == 0 {
		return nil
	}
	for _, c := range conns.Newcomers(vips, p.port) {
		all = append(all, Newcomer{c.Remote, c.Silent, c.Idle})
	}
	return all
}

// Resume undoes Suspend. The clients of a queue connect as soon as the server has places for them.
func (p ServerPort) Resume(places Places) error { return p.k.clients.Tickle(p.resume(places)) }

// resume returns the attempts that no queue has. It also works while the guard is closed, because a late
// renewal may open it again.
//
// An attempt must not get both a tickle and its delivery. The client answers the tickle with a reset, and
// a NAT router then forgets the connection that the delivery has just opened. So the attempts whose
// copies are still on their way to the queue are left to it, too.
func (p ServerPort) resume(places Places) (waiting []Connection) {
	p.k.mu.Lock()
	defer p.k.mu.Unlock()
	p.k.ports.rules.PassSYNs(p.group)
	g := p.k.groups.byName[p.group]
	var local []Connection
	s := p.k.ports.suspensions[g]
	if s != nil {
		waiting, local = s.list()
		p.k.ports.stopResponder(g)
	}
	q := p.k.ports.queues[g]
	if q == nil {
		return waiting
	}
	q.release(places, waiting)
	if s != nil && !s.dropsRemote {
		return local
	}
	return slices.DeleteFunc(waiting, q.has)
}

const (
	// Without a queue, waiting clients may take one in fewWaiting of a server's places.
	fewWaiting = 4
	// prepareTime is how long the VIP waits for that number. Without it, the clients are queued.
	prepareTime = 20 * time.Millisecond
)

// Prepare is called on the next holder before [Kernel.Bind]. If many clients have waited for the move,
// they will connect only as fast as the server has places for them.
func (p ServerPort) Prepare(ctx context.Context, places Places) {
	g, observer := p.k.groups.byName[p.group], p.k.clients.observer.Load()
	if g == nil || observer == nil {
		return
	}
	vips := slices.DeleteFunc(ipsOf(g.addrs), subject.IsNodePort)
	expected := (*observer).Expected(vips)
	if len(expected) == 0 {
		return
	}
	if n, err := askPlaces(ctx, places, prepareTime); err == nil && len(expected) <= n/fewWaiting {
		return
	}
	p.k.mu.Lock()
	defer p.k.mu.Unlock()
	if q := p.tryQueue(g, vips); q != nil {
		q.release(places, expected)
	}
}

// Disconnect resets the connections. New ones wait at a VIP, and are refused at a node port.
// [Kernel.Unbind] must follow. No reset passes a closed guard, so without Disconnect the clients would
// wait for the next holder.
func (p ServerPort) Disconnect() error {
	return p.k.ifUp(p.group, func(g *group) error {
		return errors.Join(p.suspend(g, Suspension{NodePort: true}), p.k.ports.sockets.Reset(ipsOf(g.allowed), p.port))
	})
}
