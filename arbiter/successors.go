package arbiter

import (
	"slices"
	"strings"
	"time"
)

// A holder that has lost the ledger may renew by the promises of its successors: the members that
// may take its groups. Its count of renewals then stands still while its lease runs, and only a
// successor can know when that lease is over. So the ledger lets no other node act on that silence.

// withSuccessors is the ledger version that added [Node.Successors] and [Group.Promise].
const withSuccessors = 4

// KnowsSuccessors reports whether a node can record its successors.
func (r Record) KnowsSuccessors() bool { return r.AtLeast(withSuccessors) }

// Successors is a sorted list of node names, separated by spaces. It is a string so that records
// stay comparable.
type Successors string

// SuccessorsNamed returns the list of these nodes, without duplicates.
func SuccessorsNamed(nodes ...string) Successors {
	return Successors(strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes))), " "))
}

// Names are the nodes of the list.
func (s Successors) Names() []string { return strings.Fields(string(s)) }

// Exclude reports whether the list has successors, and a node is not among them.
func (s Successors) Exclude(node string) bool { return s != "" && !slices.Contains(s.Names(), node) }

// Promise says that a boot which is no longer a group's holder may still renew by promises. Another
// boot has registered in its name, or the ledger was restored. The zero value is none.
type Promise struct {
	// Successors are those of the group's suspect. Without any, every node waits for one promise's time: a
	// restored ledger may not know the holder, and [NewBootAnywhere] must not wait for a dead successor.
	Successors Successors `json:"heirs,omitempty"`
	// TTLMS is how long a promise to that boot lasts, in milliseconds.
	TTLMS int64 `json:"ttl_ms,omitempty"`
}

// TTL is how long a promise lasts.
func (p Promise) TTL() time.Duration { return time.Duration(p.TTLMS) * time.Millisecond }

// SuccessorsOf returns the only nodes that may take a group, or "" if any member may.
func (r Record) SuccessorsOf(g Group) Successors {
	if r.Current(g.Holder) {
		return r.Nodes[g.Holder.Node].Successors
	}
	return g.Promise.Successors
}

// superseded returns a group with the promises of its holder, if that is the boot which a
// registration replaces.
func (g Group) superseded(was Node) Group {
	if g.Holder == was.Boot && g.Suspect.IsZero() && was.Successors != "" && !was.Fenced {
		g.Promise = Promise{Successors: was.Successors, TTLMS: was.TTLMS}
	}
	return g
}

// trustedOver returns the groups that a registration freed only because they accept any new boot,
// each with a wait for the former boot's promises.
func (r Record) trustedOver(before Record, c Register) map[string]Group {
	was, out := before.Nodes[c.Boot.Node], map[string]Group{}
	if was.Successors == "" || c.onMachineOf(was) {
		return nil
	}
	for name, g := range r.Groups {
		if p := before.Groups[name].superseded(was).Promise; g.Idle() && p.Successors != "" {
			g.Promise = Promise{TTLMS: p.TTLMS}
			out[name] = g
		}
	}
	return out
}

// withSuspect returns the group with another suspect, or none. It forgets the former suspect's
// successors.
func (g Group) withSuspect(b Boot) Group {
	if g.Suspect = b; g.Promise.Successors != "" {
		g.Promise = Promise{}
	}
	return g
}

// AwaitsSuccessor reports whether a new boot would have freed a lease group, but for the promises that
// the former boot may still have. A successor ends that with a [Clear].
func (r Record) AwaitsSuccessor(g Group) bool {
	return g.Promise.Successors != "" && g.Protection == ProtectLease && r.Nodes[g.Suspect.Node].Boot.Kernel != g.Suspect.Kernel
}

// lapse agrees that a former boot's lease is over, because one successor's last promise to it is.
func (c Clear) lapse(r Record) (Record, error) {
	switch g := r.Groups[c.Group]; {
	case g.Epoch != c.Epoch || g.Suspect != c.Suspect || !r.AwaitsSuccessor(g):
		return r, refuse(Stale, "%s is not waiting for a successor of %v", c.Group, c.Suspect)
	case g.Promise.Successors.Exclude(c.Boot.Node):
		return r, noSuccessor(c.Boot.Node, g.Promise.Successors)
	default:
		g.Evidence = NewBoot
		return r.withGroup(c.Group, g.withSuspect(Boot{})), nil
	}
}

func noSuccessor(node string, successors Successors) error {
	return refuse(Unacceptable, "the holder may still be serving in failsafe mode, so only %s can take over, not %s", strings.Join(successors.Names(), " or "), node)
}

// restoredPromise is what each group waits for in a ledger that is built on this backup.
func (r Record) restoredPromise() (p Promise) {
	for _, n := range r.Nodes {
		if n.Successors != "" {
			p.TTLMS = max(p.TTLMS, n.TTLMS)
		}
	}
	return p
}
