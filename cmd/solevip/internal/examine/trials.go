package examine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/ledgers"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/vrrp/conn"
)

const (
	statusPause = 200 * time.Millisecond
	// maxRenewalWait bounds the wait for a renewal, where the ttl is very long.
	maxRenewalWait = 30 * time.Second
)

// trials are the results of trying every path between this node and the others with real packets.
type trials struct {
	peers      []greeting
	setupErr   error // why no peer was tried
	ports      []doctor.Port
	successors []successorTrial
	adverts    []*advertPath
	hostProbes map[string]doctor.Contact
	ended      time.Time
	status     api.Status // of the daemon, after the trials
}

// greeting is the result of connecting to a peer, and of asking it to connect back.
type greeting struct {
	doctor.Peer
	node bool // a node of this cluster, not etcd or a shared arbiter
	back *doctor.Callback
}

// tryNetwork tries all paths. It tries again if a node joined meanwhile, because that node could
// not answer the first time.
func (e *clusterExam) tryNetwork(ctx context.Context) *trials {
	t := e.tryPaths(ctx)
	joined := func(n api.Machine) bool {
		return n.Name != e.node && !doctor.IsRenewing(e.status, n.Name) && doctor.IsRenewing(t.status, n.Name)
	}
	if slices.ContainsFunc(t.status.Nodes, joined) {
		t = e.tryPaths(ctx)
	}
	t.hostProbes = e.probeHost(ctx, t)
	return t
}

func (e *clusterExam) tryPaths(ctx context.Context) *trials {
	t := &trials{}
	var all sync.WaitGroup
	all.Go(func() { t.peers, t.setupErr = e.greetPeers(ctx) })
	var blocked []doctor.Port
	all.Go(func() { t.ports = e.tryCopyPorts(ctx) })
	all.Go(func() { blocked = e.findBlockedServers(ctx) })
	all.Go(func() { t.successors = e.trySuccessors(ctx) })
	t.adverts = e.tryAdverts(ctx)
	all.Wait()
	t.ports = append(t.ports, blocked...)
	t.ended = time.Now()
	t.status = e.freshStatus(ctx, t)
	return t
}

// tryCopyPorts connects to the port by which other members give copies of their data. It is unused
// until a server has to be rebuilt.
func (e *clusterExam) tryCopyPorts(ctx context.Context) []doctor.Port {
	var ports []doctor.Port
	for _, g := range ownGroups(e.conf, e.node) {
		for _, m := range g.Members {
			n, _ := e.conf.Node(m)
			p := doctor.Port{Peer: m, Purpose: "base backups", Address: netip.AddrPortFrom(n.Address, e.conf.Cluster.CopyPort)}
			if g.Database != nil && n.Address.IsValid() && e.conf.Cluster.TLS.CA != "" && m != e.node && !slices.Contains(ports, p) {
				ports = append(ports, p)
			}
		}
	}
	return inParallel(ports, func(p doctor.Port) doctor.Port {
		p.Err = connect(ctx, p.Address.String())
		p.Refused = errors.Is(p.Err, syscall.ECONNREFUSED)
		return p
	})
}

// peer is a host that this node must reach, with the daemon's way of connecting to it.
type peer struct {
	name, address string
	greet         func(context.Context) error
	callBack      func(context.Context) (raftnode.Callback, error) // nil: it never connects to this node
}

func (e *clusterExam) greetPeers(ctx context.Context) ([]greeting, error) {
	peers, err := e.peers()
	return inParallel(peers, func(p peer) greeting {
		err := p.greet(ctx)
		g := greeting{node: p.callBack != nil, Peer: doctor.Peer{
			Name: p.name, Address: p.address, Err: err, Refused: errors.Is(err, syscall.ECONNREFUSED), Connected: err != nil && !isDialError(err),
		}}
		if err == nil && g.node {
			got, err := p.callBack(ctx)
			g.back = &doctor.Callback{Peer: p.name, Port: e.wants.Port, Daemon: e.machine.Daemon, Failure: got.Error, Refused: got.Refused, Err: err}
		}
		return g
	}), err
}

// isDialError reports whether an error came before there was a connection.
func isDialError(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// timedOut reports whether a greeting got no answer in time. The timeout may show as a closed
// connection.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed)
}

// peers lists the hosts that keep the ledger.
func (e *clusterExam) peers() ([]peer, error) {
	var out []peer
	switch l := e.conf.Ledger; {
	case l.Etcd != nil:
		for _, endpoint := range l.Etcd.Endpoints {
			u, err := url.Parse(endpoint)
			if err != nil {
				return nil, err
			}
			out = append(out, peer{"etcd", u.Host, func(ctx context.Context) error { return connect(ctx, u.Host) }, nil})
		}
	case len(l.Arbiters) > 0:
		own, err := certs.Load(certs.Ledger, l.TLS.For(e.node))
		if err != nil {
			return nil, err
		}
		o := remote.Options{Cluster: e.conf.Cluster.Name, Node: e.node, TLS: own}
		for _, a := range l.Arbiters {
			out = append(out, peer{"arbiter", a, func(ctx context.Context) error { return remote.Greet(ctx, o, a) }, nil})
		}
	case usesRaft(e.conf):
		o, err := ledgers.RaftOptions(e.conf, e.node)
		if err != nil {
			return nil, err
		}
		for _, p := range o.Peers {
			if p.Name != e.node {
				out = append(out, peer{p.Name, p.Address,
					func(ctx context.Context) error { return raftnode.Greet(ctx, o, p.Name) },
					func(ctx context.Context) (raftnode.Callback, error) { return raftnode.CallBack(ctx, o, p.Name) },
				})
			}
		}
	}
	return out, nil
}

// connect opens a TCP connection and closes it.
func connect(ctx context.Context, address string) error {
	d := net.Dialer{Timeout: queryTimeout}
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

// tryAdverts sends test packets on each path. Without a daemon it also listens to other routers.
func (e *clusterExam) tryAdverts(ctx context.Context) []*advertPath {
	ctx, cancel := context.WithTimeout(ctx, replyTime)
	defer cancel()
	listen := listenTime
	if e.machine.Daemon {
		listen = 0
	}
	return inParallel(e.advertPaths(), func(p *advertPath) *advertPath {
		var names []string
		for _, m := range p.members {
			names = append(names, e.sockets.EchoName(m))
		}
		p.trial, p.err = conn.Try(ctx, p.options, names, listen)
		return p
	})
}

func (e *clusterExam) advertPaths() (all []*advertPath) {
	known := map[string]*advertPath{}
	for _, g := range ownGroups(e.conf, e.node) {
		for _, in := range g.Instances {
			o := e.sockets.Options(g, in)
			o.Frames = false
			p := known[network.SocketKey(o)]
			if p == nil {
				p = &advertPath{options: o, routers: map[uint8]groupInstance{}}
				known[network.SocketKey(o)], all = p, append(all, p)
			}
			p.routers[in.VRID] = groupInstance{g.Name, in}
			for _, m := range g.Members {
				distant := slices.Contains(e.conf.Async(g), m) || slices.Contains(e.conf.Async(g), e.node)
				if m != e.node && !distant && !slices.Contains(p.members, m) {
					p.members = append(p.members, m)
				}
			}
		}
	}
	return all
}

// freshStatus returns a status from after the trials. A node that has just failed still counts as
// beating, so a firewall would get the blame. If a node answered on no path, it therefore waits
// until the ledger shows a later beat or calls the node silent.
func (e *clusterExam) freshStatus(ctx context.Context, t *trials) api.Status {
	s := e.status
	if !e.machine.Daemon {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, min(2*e.conf.Timing.TTL, maxRenewalWait)+queryTimeout)
	defer cancel()
	for {
		next, err := api.NewClient(e.paths.RunDir).Status(ctx)
		if err != nil {
			return s
		}
		s = next
		inDoubt := func(n api.Machine) bool {
			contact := e.contact(t, n.Name)
			return contact != doctor.NotTried && contact != doctor.DaemonAnswers && doctor.IsRenewing(s, n.Name) && n.RenewalAgeMS > time.Since(t.ended).Milliseconds()
		}
		if !slices.ContainsFunc(s.Nodes, inDoubt) {
			return s
		}
		if !sleep.For(ctx, statusPause) {
			return s
		}
	}
}

// contact returns the best answer that any trial got from a node.
func (e *clusterExam) contact(t *trials, node string) doctor.Contact {
	if slices.Contains(t.successors, successorTrial{name: node}) {
		return doctor.DaemonAnswers
	}
	best := t.hostProbes[node]
	for _, p := range t.peers {
		if p.node && p.Name == node {
			best = max(best, greeted(p.Peer))
		}
	}
	for _, p := range t.ports {
		if p.Peer == node {
			best = max(best, connected(p.Err))
		}
	}
	for _, p := range t.adverts {
		switch {
		case slices.Contains(p.trial.Replied, e.sockets.EchoName(node)):
			return doctor.DaemonAnswers
		case p.sent() && slices.Contains(p.members, node):
			best = max(best, doctor.NoAnswer)
		}
	}
	return best
}

func greeted(p doctor.Peer) doctor.Contact {
	switch {
	case p.Connected && timedOut(p.Err):
		return doctor.PortAccepts
	case p.Connected || p.Err == nil:
		return doctor.DaemonAnswers
	}
	return connected(p.Err)
}

// connected is what an attempt to connect to a port of the daemon shows.
func connected(err error) doctor.Contact {
	switch {
	case err == nil:
		return doctor.PortAccepts
	case errors.Is(err, syscall.ECONNREFUSED):
		return doctor.NobodyListens
	}
	return doctor.NoAnswer
}

// probeHost distinguishes a stopped daemon from a host that is off, when the ledger is elsewhere
// and no daemon listens. A running host refuses the connection.
func (e *clusterExam) probeHost(ctx context.Context, t *trials) map[string]doctor.Contact {
	var nodes []string
	for _, n := range e.conf.Cluster.Nodes {
		if !usesRaft(e.conf) && n.Name != e.node && n.Address.IsValid() && doctor.Absent(t.status, n.Name) && e.contact(t, n.Name) <= doctor.NoAnswer {
			nodes = append(nodes, n.Name)
		}
	}
	out := map[string]doctor.Contact{}
	for i, contact := range inParallel(nodes, func(node string) doctor.Contact {
		n, _ := e.conf.Node(node)
		ctx, cancel := context.WithTimeout(ctx, replyTime)
		defer cancel()
		return min(connected(connect(ctx, netip.AddrPortFrom(n.Address, e.conf.Cluster.Port).String())), doctor.MachineAnswers)
	}) {
		out[nodes[i]] = contact
	}
	return out
}

// duplicateProblems lists the daemon's problems about servers and heirs that also failed a trial,
// so that each is shown once.
func (t *trials) duplicateProblems() (out []string) {
	for _, h := range t.successors {
		out = append(out, h.failure.String())
	}
	for _, p := range t.status.Problems {
		address := p.Device
		if u, err := url.Parse(p.Device); err == nil && p.Code == problem.EtcdEndpointUnreachable {
			address = u.Host
		}
		failed := slices.ContainsFunc(t.peers, func(g greeting) bool { return g.Address == address && g.Err != nil })
		if failed && (p.Code == problem.ArbiterUnreachable || p.Code == problem.EtcdEndpointUnreachable) {
			out = append(out, p.String())
		}
	}
	return out
}

// refusing is an address of a node at which nobody listens, or "".
func (t *trials) refusing(node string) string {
	for _, p := range t.peers {
		if p.node && p.Name == node && p.Refused {
			return p.Address
		}
	}
	for _, p := range t.ports {
		if p.Peer == node && p.Refused {
			return p.Address.String()
		}
	}
	return ""
}
