package raftnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// Peer is a node of the cluster as its file lists it.
type Peer struct {
	Name    string
	Address string // host:port
	Arbiter bool   // votes, never holds
	Distant bool   // its link may be slow, so it leads only if no other node can
}

// Protocols are served on the node's port beside the ledger's own, by their ALPN names, whatever the
// state of Raft and its disk. A handler gets a connection with any certificate of the authority, and
// must check whose it is. The node closes the connection when the handler returns.
type Protocols map[string]func(context.Context, *tls.Conn)

// Options are what a node needs to take part. Peers lists every node, this one included, and is
// the same everywhere.
type Options struct {
	Self    string
	Cluster string
	Peers   []Peer
	Dir     string // the state directory; Raft lives in Dir/raft
	// Left is the id of a ledger that this node has left for an imported one. Its empty disk
	// doesn't join that ledger again.
	Left   string
	Listen string // host:port; this node's own address among Peers when empty
	TLS    *cert.TLS
	// Insecure must be spelt out to run without TLS: names are then taken on trust.
	Insecure bool
	TTL      time.Duration
	// Heartbeat lengthens the time-outs that follow from TTL, see [Timing.Stretched].
	Heartbeat time.Duration
	Log       *slog.Logger
	Protocols Protocols // they need TLS

	// Listener and Dial replace the network, for clusters in one process. Nil means TCP.
	Listener net.Listener
	Dial     func(ctx context.Context, address string) (net.Conn, error)

	// Only tests set the remaining fields. The first one replaces TCP.
	listen func(ctx context.Context, address string) (net.Listener, error)

	disk  func(disk.Storage) disk.Storage // wraps the store, below the stall monitor
	stall time.Duration                   // the least Timing.Stall, for a busy real disk
	knows int                             // the newest known ledger version; 0: the program's
}

// Timing holds the time-outs that follow from the ttl.
type Timing struct {
	Heartbeat time.Duration // Raft's heartbeat and election time-out
	Pace      time.Duration // the unit of pauses between polls, retries and keep-alives
	Lease     time.Duration // after which a leader without a quorum steps down
	Commit    time.Duration // the delay with which a follower's log learns of a commit
	Attempt   time.Duration // one try of a proposal at one leader
	Slow      time.Duration // a leader whose write takes this long hands over
	Stall     time.Duration // a disk whose write takes this long is reported as stalled
}

// The bounds of the timing. An election takes 2.1 heartbeats at the median and 4 at worst, so
// ttl - beat - margin must be at least 4 heartbeats, with beat = ttl/4. timingMargin is what the
// claim rule's margin is assumed to be at most.
const (
	timingMargin = 250 * time.Millisecond
	maxHeartbeat = 500 * time.Millisecond
	minHeartbeat = 50 * time.Millisecond
	stallLimit   = time.Second
)

// TimingFor derives the timing from a ttl: 3 s gives a heartbeat of 500 ms, 1.5 s one of 200 ms.
func TimingFor(ttl time.Duration) (Timing, error) {
	hb := ((ttl - ttl/4 - timingMargin) / 4).Truncate(minHeartbeat)
	if hb < minHeartbeat {
		return Timing{}, fmt.Errorf("ttl %v is too short for the ledger: an election takes up to 4 heartbeats of %v or more, within ttl - ttl/4 - %v: 600ms is the least", ttl, minHeartbeat, timingMargin)
	}
	hb = min(hb, maxHeartbeat)
	return Timing{Heartbeat: hb, Pace: hb, Lease: hb / 2, Commit: hb / 10, Attempt: hb, Slow: hb / 2, Stall: stallLimit}, nil
}

// Stretched returns the timing with a longer heartbeat, for which a long ttl has room. Only the
// time-outs grow. Pace and Commit stay, so a leader sends often enough for followers with a shorter
// heartbeat, which exist while a new ttl or release is rolled out. Safety depends on none of these
// times, because every grant is a committed entry.
func (t Timing) Stretched(heartbeat time.Duration) Timing {
	if heartbeat <= t.Heartbeat {
		return t
	}
	t.Lease += heartbeat - t.Heartbeat
	// A follower's proposal takes up to three round trips: its own, the leader's previous message
	// to a follower, and the entry.
	t.Attempt += 3 * (heartbeat - t.Heartbeat)
	t.Heartbeat, t.Slow, t.Stall = heartbeat, heartbeat/2, max(t.Stall, 2*heartbeat)
	return t
}

func (o *Options) timing() (Timing, error) {
	t, err := TimingFor(o.TTL)
	stretched := t.Stretched(o.Heartbeat)
	if len(o.Peers) > 1 { // a node that is alone would only wait longer to elect itself
		t = stretched
	}
	t.Stall = max(stretched.Stall, o.stall)
	if o.arbitersOnly() {
		t.Lease = t.Heartbeat // with thousands of tenants, an election costs more than a pause
	} else if t.Heartbeat == t.Pace {
		// This halves the idle messages. Records are pushed, and heartbeats come often enough.
		t.Commit *= 5
	}
	return t, err
}

func (o *Options) arbitersOnly() bool {
	return !slices.ContainsFunc(o.Peers, func(p Peer) bool { return !p.Arbiter })
}

// messageLimit returns how long Raft waits for an answer. Arbiters need room for a slow round,
// because an entry that times out is resent whole, and blocks all later ones.
func (o *Options) messageLimit(t Timing) time.Duration {
	heartbeats := time.Duration(2)
	if o.arbitersOnly() {
		heartbeats = 4
	}
	return max(heartbeats*t.Heartbeat, 500*time.Millisecond)
}

func (o *Options) tcp() transport.TCP {
	return transport.TCP{DeadPeer: 4 * max(o.Heartbeat, maxHeartbeat)}
}

// config returns the values that the node's parts share.
func (o *Options) config(t Timing) *nodeconf.Config {
	cfg := &nodeconf.Config{
		Self: o.Self, Cluster: o.Cluster, Version: o.knows, Left: o.Left, Log: o.Log,
		Heartbeat: t.Heartbeat, Pace: t.Pace, Lease: t.Lease, Commit: t.Commit, Attempt: t.Attempt,
		Slow: t.Slow, Stall: t.Stall, TTL: o.TTL, RPCTimeout: o.messageLimit(t),
	}
	for _, p := range o.Peers {
		cfg.Peers = append(cfg.Peers, nodeconf.Peer(p))
	}
	return cfg
}

// untimed returns the configuration for callers that need only names and addresses.
func (o *Options) untimed() *nodeconf.Config { return o.config(Timing{}) }

// check reports every mistake at once. If there is none, it fills in the defaults.
func (o *Options) check() error {
	var bad []error
	add := func(format string, args ...any) { bad = append(bad, fmt.Errorf(format, args...)) }
	names, addresses := map[string]bool{}, map[string]string{}
	for _, p := range o.Peers {
		switch {
		case p.Name == "" || strings.ContainsAny(p.Name, "/ \t\n"):
			add("node name %q: a name is not empty and has no slash or space", p.Name)
		case names[p.Name]:
			add("node %s is listed twice", p.Name)
		}
		names[p.Name] = true
		if _, _, err := net.SplitHostPort(p.Address); err != nil {
			add("node %s: address %q is not host:port", p.Name, p.Address)
		} else if other, taken := addresses[p.Address]; taken {
			add("nodes %s and %s have the same address %s", other, p.Name, p.Address)
		}
		addresses[p.Address] = p.Name
	}
	if !names[o.Self] {
		add("this node %q is not among the nodes %v: give its name with --node", o.Self, o.untimed().Names())
	}
	if o.Cluster == "" {
		add("the cluster has no name")
	}
	if o.Dir == "" {
		add("no state directory is given")
	}
	switch {
	case o.TLS == nil && !o.Insecure:
		add("no certificate is given: make one with solevip cert, or set cluster.insecure: true")
	case o.TLS != nil && o.Insecure:
		add("a certificate and insecure exclude each other")
	case o.TLS != nil && o.TLS.Node() != o.Self:
		add("the certificate is for node %q, and this is node %q", o.TLS.Node(), o.Self)
	}
	if _, err := TimingFor(o.TTL); err != nil {
		bad = append(bad, err)
	}
	if len(bad) > 0 {
		return fmt.Errorf("ledger of node %s: %w", o.Self, errors.Join(bad...))
	}
	if o.Listen == "" {
		o.Listen = o.untimed().Peer(o.Self).Address
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Dial == nil {
		o.Dial = o.tcp().Dial
	}
	if o.listen == nil {
		o.listen = o.tcp().Listen
	}
	if o.knows == 0 {
		o.knows = arbiter.Version
	}
	return nil
}
