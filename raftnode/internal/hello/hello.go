// Package hello defines how a node describes itself to its peers. Nodes poll each other for this
// answer, and base admission, voting and the choice of a leader on it.
//
// The answer is a wire format that different releases share. The package sends nothing itself.
package hello

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode/internal/paths"
	"github.com/solevip/solevip/raftnode/internal/raftconf"
)

// Answer is a node's answer to [wire.AskHello].
type Answer struct {
	ID      string   `json:"id"`    // its server id
	Nodes   []string `json:"nodes"` // the names in its file
	Ledger  string   `json:"ledger,omitempty"`
	Pledge  []string `json:"pledge,omitempty"`
	Servers []Server `json:"servers,omitempty"` // its configuration, while its Raft runs
	Term    uint64   `json:"term,omitempty"`

	// Last and LastTerm are the index and the term of its last entry.
	Last     uint64 `json:"last,omitempty"`
	LastTerm uint64 `json:"last_term,omitempty"`
	// Marks are the indexes that it knows each disk to have acknowledged, by server id.
	Marks map[string]uint64 `json:"has,omitempty"`
	// LostEntries means that it knows of entries that its disk lost, and restricts its vote.
	LostEntries bool `json:"lapsed,omitempty"`
	// Abstains is the reason why it doesn't vote at all, or "".
	Abstains string `json:"waits,omitempty"`
	// Disk is the problem of a disk that is full, or nearly so.
	Disk problem.Problem `json:"disk,omitzero"`
	// Unconfirmed is the time since its start. It is 0 once all voters have answered it, and for an
	// older release.
	Unconfirmed time.Duration `json:"unconfirmed_ns,omitempty"`
	// Digests are those of its newest records, by index. They are comparable only within one Build.
	Digests map[uint64]string `json:"sums,omitempty"`
	Build   string            `json:"build,omitempty"`
	// Restored lists the nodes whose disk was recently restored from an older copy, and how long
	// ago.
	Restored map[string]time.Duration `json:"restored,omitempty"`

	Leads  bool   `json:"leads,omitempty"`
	Slow   bool   `json:"slow,omitempty"` // its disk is too slow for a leader
	Leader string `json:"leader,omitempty"`
	// Leaves means that it is about to stop, or to hand leadership over.
	Leaves bool `json:"leaves,omitempty"`
	// Writes is the average duration of its last writes.
	Writes time.Duration `json:"writes_ns,omitempty"`
	// Reaches lists the nodes that answered its last poll. It is empty for an older release, and
	// for a node that has just started.
	Reaches []string `json:"reaches,omitempty"`
	// Paths describes its connections to the other nodes.
	Paths paths.Report `json:"paths,omitempty"`
	// Relays means that it can relay streams between other nodes.
	Relays bool `json:"relays,omitempty"`
	// Stranded means that it knows a leader, and has found no route to it.
	Stranded bool `json:"stranded,omitempty"`
}

// Server is a server of Raft's configuration.
type Server struct {
	ID    string `json:"id"`
	Voter bool   `json:"voter"`
}

// Servers converts Raft's configuration to the wire format.
func Servers(servers []raft.Server) (out []Server) {
	for _, s := range servers {
		out = append(out, Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return out
}

// Lists reports whether the node's configuration has the server id.
func (a Answer) Lists(id string) bool {
	return slices.ContainsFunc(a.Servers, func(m Server) bool { return m.ID == id })
}

// ListsVoter reports whether the server id votes in the node's configuration.
func (a Answer) ListsVoter(id string) bool {
	return slices.Contains(a.Servers, Server{ID: id, Voter: true})
}

// OtherDisk returns another server of the configuration that belongs to the same node as id, or "".
func (a Answer) OtherDisk(id string) string {
	for _, m := range a.Servers {
		if m.ID != id && raftconf.NodeOf(m.ID) == raftconf.NodeOf(id) {
			return m.ID
		}
	}
	return ""
}

// Newest returns the most reliable answer about the formed ledger: a leader's, or else the one with
// the highest term. It returns nil if no peer has a ledger.
func Newest(peers map[string]Answer) *Answer {
	var best *Answer
	for _, a := range peers {
		switch {
		case len(a.Servers) == 0:
		case best == nil, a.Leads && !best.Leads, a.Leads == best.Leads && a.Term > best.Term:
			best = &a
		}
	}
	return best
}

// Explain formats the errors of a poll for the end of a sentence: " (arb: connection refused)".
func Explain(errs map[string]error) string {
	if len(errs) == 0 {
		return ""
	}
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		texts = append(texts, name+": "+wire.Explain(errs[name]).String())
	}
	return " (" + strings.Join(texts, "; ") + ")"
}
