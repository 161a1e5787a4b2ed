package history

import (
	"cmp"
	"maps"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Failures keeps the members' last failed starts and stops, and caches their costly encodings. Only
// the event loop uses it.
type Failures struct {
	groups []string                  // of the configuration
	own    map[string]lasterror.Last // by group
	packed *lasterror.Packed         // of own; nil if that has changed since
	others map[string]unpacked       // by node
}

// unpacked is what a boot has published.
type unpacked struct {
	findings string
	boot     arbiter.Boot
	groups   map[string]lasterror.Last
}

// NewFailures returns an empty set for the configured groups.
func NewFailures(groups []string) *Failures {
	return &Failures{groups: groups, own: map[string]lasterror.Last{}, others: map[string]unpacked{}}
}

// Set stores a group's failures on this node, and reports whether they have changed.
func (f *Failures) Set(group string, last lasterror.Last) (changed bool) {
	switch {
	case last == f.own[group]:
		return false
	case last == lasterror.Last{}:
		delete(f.own, group)
	default:
		f.own[group] = last
	}
	f.packed = nil
	return true
}

// pack encodes this node's failures for its findings. It returns nil if there are none.
func (f *Failures) pack() *lasterror.Packed {
	if f.packed == nil {
		f.packed = lasterror.Pack(f.groups, f.own)
	}
	return f.packed
}

// Snapshot returns the failures by node and group. Nothing is known of a silent or fenced peer.
func (f *Failures) Snapshot(cl *snapshot.Cluster) map[string]map[string]lasterror.Last {
	all := map[string]map[string]lasterror.Last{cl.Self: maps.Clone(f.own)}
	for name, n := range cl.Record.Nodes {
		if name != cl.Self && !n.Fenced && !cl.Silent(name) {
			all[name] = f.published(&cl.Record, n.Boot)
		}
	}
	return all
}

// published returns the failures that a boot has published, even if it no longer runs.
func (f *Failures) published(r *arbiter.Record, b arbiter.Boot) map[string]lasterror.Last {
	known := f.others[b.Node]
	if text := r.Findings[b.Node]; text != known.findings || b != known.boot {
		known = unpacked{text, b, findings.Failures(text, b).Unpack(f.groups)}
		f.others[b.Node] = known
	}
	return known.groups
}

// whyUnclean says what failed when a group's suspect stopped it, or is "". A node makes no release
// if it has lost the group already, or can't remove its addresses. Then only its findings have the
// reason.
func (f *Failures) whyUnclean(r *arbiter.Record, group string, suspect arbiter.Boot) string {
	return cmp.Or(r.Groups[group].Unclean.Of(suspect.Node), f.published(r, suspect)[group].Stop.Past())
}

// Annotate adds to an intent to fence why the fence is needed. It returns other commands unchanged.
func (f *Failures) Annotate(r arbiter.Record, c arbiter.Command) arbiter.Command {
	if intent, is := c.(arbiter.Intent); is {
		intent.Why = arbiter.Brief(f.whyUnclean(&r, intent.Group, intent.Suspect))
		return intent
	}
	return c
}
