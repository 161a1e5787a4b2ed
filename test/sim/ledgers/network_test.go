package ledgers

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// network is what lies between the machines. Its connections behave as TCP does on Linux, because
// TCP's own pauses are much of the time that a node needs after a fault.
type network struct {
	w       *world
	paths   map[[2]*machine]*path // from, to
	conns   []*conn               // the ends that are open, oldest first
	closing bool                  // some of them are
	votes   *lateVotes            // nil: they are in time
}

// path is one direction between two machines.
type path struct {
	cuts int             // so many faults drop all its packets
	lags []time.Duration // each delays some packets by up to so much, as a loss does
}

// soundDelay is the longest way of a packet on a sound path.
const soundDelay = time.Millisecond

// firewall is what a machine does to packets for its ledger port.
type firewall string

const (
	drops   firewall = "drops"
	rejects firewall = "rejects"
)

func (n *network) path(from, to *machine) *path {
	key := [2]*machine{from, to}
	if n.paths[key] == nil {
		n.paths[key] = &path{}
	}
	return n.paths[key]
}

func (n *network) open(from, to *machine) bool { return from.on && to.on && n.path(from, to).cuts == 0 }

// sound reports whether one machine can connect to another, and no packet between them is late.
func (n *network) sound(from, to *machine) bool {
	clear := func(a, b *machine) bool { return n.open(a, b) && a.resets == 0 && len(n.path(a, b).lags) == 0 }
	return from == to || clear(from, to) && clear(to, from) && len(to.closed) == 0
}

// prompt reports whether all packets between voters come in time or not at all.
func (n *network) prompt() bool {
	for _, a := range n.w.voters {
		if a.on && slices.ContainsFunc(n.w.voters, func(b *machine) bool { return b.on && len(n.path(a, b).lags) > 0 }) {
			return false
		}
	}
	return n.votes == nil || n.votes.candidate == nil
}

// delay is how long the next packet takes.
func (n *network) delay(from, to *machine) time.Duration {
	d := between(n.w.noise, soundDelay/10, soundDelay)
	for _, lag := range n.path(from, to).lags {
		if n.w.noise.IntN(4) == 0 {
			d += between(n.w.noise, 0, lag)
		}
	}
	return d
}

// changed has the kernels look at their connections. Raftnode's are given up when their peer has
// been silent for a while; those of arbiter/remote have no such limit.
func (n *network) changed() {
	for _, c := range n.conns {
		switch lost := !c.passes() || !c.peer.passes(); {
		case lost && c.timeout == nil && c.p.votes:
			c.timeout = n.w.after(n.w.plan.deadPeer(), func() { c.abort(syscall.ETIMEDOUT) })
		case !lost && c.timeout != nil:
			c.timeout.Stop()
			c.timeout = nil
			c.send(segment{}) // a keep-alive probe finds out whether the peer still knows it
		}
	}
}

// deadPeer is the TCP_USER_TIMEOUT of raftnode's connections.
func (p plan) deadPeer() time.Duration { return 4 * max(p.timing.Heartbeat, 500*time.Millisecond) }

// reset ends connections at both ends, as a firewall does that has lost its state.
func (n *network) reset(which func(*conn) bool) {
	for _, c := range slices.Clone(n.conns) {
		if which(c) || which(c.peer) {
			c.abort(syscall.ECONNRESET)
		}
	}
}

// hangUp closes what a dead process had open. Without power nobody hears of that.
func (n *network) hangUp(p *process) {
	for _, c := range slices.Clone(n.conns) {
		if c.p == p {
			c.close()
		}
	}
}

const port = 7420

func (m *machine) endpoint() string { return netip.AddrPortFrom(m.address, port).String() }

// dial sends a SYN after 0, 1, 3 and 7 seconds, and so on.
func (p *process) dial(ctx context.Context, address string) (net.Conn, error) {
	w := p.w
	to := w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.endpoint() == address })]
	for pause := time.Second; ; pause *= 2 {
		wait, answered := pause, false
		if err := p.do(func() {
			if answered = w.net.open(p.machine, to) && w.net.open(to, p.machine) && !slices.Contains(to.closed, drops); answered {
				wait = w.net.delay(p.machine, to) + w.net.delay(to, p.machine)
			}
		}); err != nil {
			return nil, err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if answered {
			return p.connect(to)
		}
	}
}

func (p *process) connect(to *machine) (net.Conn, error) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.dead() || to.running == nil || to.running.port.closed || len(to.closed) > 0 {
		return nil, syscall.ECONNREFUSED
	}
	here, there := &conn{p: p, dialled: true, wake: make(chan struct{}, 1)}, &conn{p: to.running, wake: make(chan struct{}, 1)}
	here.peer, there.peer = there, here
	select {
	case to.running.port.queue <- there:
	default:
		return nil, syscall.ECONNREFUSED
	}
	w.net.conns = append(w.net.conns, here, there)
	w.net.changed()
	return here, nil
}

// listener is a process's ledger port.
type listener struct {
	p      *process
	queue  chan net.Conn
	closed bool
	once   sync.Once
	done   chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.p.w.do(func() { l.closed = true })
	l.once.Do(func() { close(l.done) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.p.tcpAddr() }

func (m *machine) tcpAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.address, port))
}
