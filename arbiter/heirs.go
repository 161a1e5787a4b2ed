package arbiter

import (
	"slices"
	"strings"
	"time"
)

// A holder that has lost the ledger may renew by the promises of its heirs: the members that may
// take its groups. Its beat then stands still while its lease runs, and only an heir can know when
// that lease is over. So the ledger lets no other node act on that silence.

// withHeirs is the version that brought [Node.Heirs] and [Group.Promise].
const withHeirs = 4

// KnowsHeirs reports whether a node can record its heirs.
func (r Record) KnowsHeirs() bool { return r.AtLeast(withHeirs) }

// Heirs are names of nodes, sorted, with spaces between them. It is a text so that records compare.
type Heirs string

// HeirsNamed lists each of the nodes once.
func HeirsNamed(nodes ...string) Heirs {
	return Heirs(strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes))), " "))
}

// Names are the nodes of the list.
func (h Heirs) Names() []string { return strings.Fields(string(h)) }

// Exclude reports whether there are heirs, and a node is not among them.
func (h Heirs) Exclude(node string) bool { return h != "" && !slices.Contains(h.Names(), node) }

// Promise says that a boot which is no longer a group's holder may still renew by promises. Another
// boot has registered in its name, or the ledger was restored. The zero value is none.
type Promise struct {
	// Heirs are those of the group's suspect. Without any, every node waits for one promise's time: a
	// restored ledger may not know the holder, and [NewBootAnywhere] must not wait for a dead heir.
	Heirs Heirs `json:"heirs,omitempty"`
	// TTLMS is how long a promise to that boot lasts, in milliseconds.
	TTLMS int64 `json:"ttl_ms,omitempty"`
}

// TTL is how long a promise lasts.
func (p Promise) TTL() time.Duration { return time.Duration(p.TTLMS) * time.Millisecond }

// HeirsOf returns the only nodes that may take a group, or "" if any member may.
func (r Record) HeirsOf(g Group) Heirs {
	if r.Current(g.Holder) {
		return r.Nodes[g.Holder.Node].Heirs
	}
	return g.Promise.Heirs
}

// superseded returns a group with the promises of its holder, if that is the boot which a
// registration replaces.
func (g Group) superseded(was Node) Group {
	if g.Holder == was.Boot && g.Suspect.IsZero() && was.Heirs != "" && !was.Fenced {
		g.Promise = Promise{Heirs: was.Heirs, TTLMS: was.TTLMS}
	}
	return g
}

// trustedOver returns the groups that a registration freed only because they accept any new boot,
// each with a wait for the former boot's promises.
func (r Record) trustedOver(before Record, c Register) map[string]Group {
	was, out := before.Nodes[c.Boot.Node], map[string]Group{}
	if was.Heirs == "" || c.onMachineOf(was) {
		return nil
	}
	for name, g := range r.Groups {
		if p := before.Groups[name].superseded(was).Promise; g.Idle() && p.Heirs != "" {
			g.Promise = Promise{TTLMS: p.TTLMS}
			out[name] = g
		}
	}
	return out
}

// withSuspect returns the group with another suspect, or none. The former one's heirs go with it.
func (g Group) withSuspect(b Boot) Group {
	if g.Suspect = b; g.Promise.Heirs != "" {
		g.Promise = Promise{}
	}
	return g
}

// AwaitsHeir reports whether a new boot would have freed a lease group, but for the promises that
// the former boot may still have. An heir ends that with a [Clear].
func (r Record) AwaitsHeir(g Group) bool {
	return g.Promise.Heirs != "" && g.Protection == ProtectLease && r.Nodes[g.Suspect.Node].Boot.Kernel != g.Suspect.Kernel
}

// lapse agrees that a former boot's lease is over, because one heir's last promise to it is.
func (c Clear) lapse(r Record) (Record, error) {
	switch g := r.Groups[c.Group]; {
	case g.Epoch != c.Epoch || g.Suspect != c.Suspect || !r.AwaitsHeir(g):
		return r, refuse(Stale, "%s is not waiting for a successor of %v", c.Group, c.Suspect)
	case g.Promise.Heirs.Exclude(c.Boot.Node):
		return r, noHeir(c.Boot.Node, g.Promise.Heirs)
	default:
		g.Evidence = NewBoot
		return r.withGroup(c.Group, g.withSuspect(Boot{})), nil
	}
}

func noHeir(node string, heirs Heirs) error {
	return refuse(Unacceptable, "the holder may still be serving in failsafe mode, so only %s can take over, not %s", strings.Join(heirs.Names(), " or "), node)
}

// restoredPromise is what each group waits for in a ledger that is built on this backup.
func (r Record) restoredPromise() (p Promise) {
	for _, n := range r.Nodes {
		if n.Heirs != "" {
			p.TTLMS = max(p.TTLMS, n.TTLMS)
		}
	}
	return p
}
