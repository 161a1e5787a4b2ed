// Package nodeconf holds the values that all parts of a Raft node share: its name, the nodes of the
// configuration file, and the time-outs. Package raftnode checks and derives them. They never
// change while the node runs.
package nodeconf

import (
	"log/slog"
	"slices"
	"time"
)

// Peer is a node that the configuration file lists.
type Peer struct {
	Name    string
	Address string // host:port
	Arbiter bool   // it votes, and never holds a group
	Distant bool   // its link may be slow
}

// Config is the configuration of one node.
type Config struct {
	Self    string
	Cluster string
	Peers   []Peer // includes this node
	Version int    // the newest version of the ledger that this node knows
	Left    string // the id of a ledger that this node has left, and must not join again
	Log     *slog.Logger

	// The type raftnode.Timing explains these times.
	Heartbeat, Pace, Lease, Commit, Attempt, Slow, Stall time.Duration

	TTL        time.Duration // the length of a holder's lease
	RPCTimeout time.Duration // how long Raft waits for the answer to a message
}

// Peer returns the node with this name, or the zero value if the file doesn't list it.
func (c *Config) Peer(name string) Peer {
	i := slices.IndexFunc(c.Peers, func(p Peer) bool { return p.Name == name })
	if i < 0 {
		return Peer{}
	}
	return c.Peers[i]
}

// Names returns the sorted names of all nodes. Nodes compare them to check that their files agree.
func (c *Config) Names() []string {
	var out []string
	for _, p := range c.Peers {
		out = append(out, p.Name)
	}
	slices.Sort(out)
	return out
}

// Others returns the sorted names of all nodes except this one, in a new slice.
func (c *Config) Others() []string {
	return slices.DeleteFunc(c.Names(), func(name string) bool { return name == c.Self })
}
