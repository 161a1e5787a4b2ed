package wire

import (
	"maps"
	"reflect"

	"github.com/solevip/solevip/arbiter"
)

// Change is a record, written as its difference from the last one on the same connection. A beat
// so costs the same few bytes however many groups there are.
type Change struct {
	Index uint64 `json:"index"`
	// Renewals has the new count of renewals of each node in which nothing else changed.
	Renewals map[string]uint64        `json:"beats,omitempty"`
	Nodes    map[string]arbiter.Node  `json:"nodes,omitempty"`
	Groups   map[string]arbiter.Group `json:"groups,omitempty"`
	// Rest is all other fields of the record, if any of them changed.
	Rest *arbiter.Record `json:"rest,omitempty"`
}

// Between is the change from one record to another. It is nil where a node or a group is gone,
// which a change can't say.
func Between(from, to arbiter.Record) *Change {
	groups, allGroups := differing(from.Groups, to.Groups)
	c, kept := &Change{Index: to.Index, Renewals: map[string]uint64{}, Groups: groups}, 0
	for name, n := range to.Nodes {
		was, known := from.Nodes[name]
		if known {
			kept++
		}
		renewals := was.Renewals
		if was.Renewals = n.Renewals; !known || was != n {
			c.Nodes = patched(c.Nodes, map[string]arbiter.Node{name: n})
		} else if renewals != n.Renewals {
			c.Renewals[name] = n.Renewals
		}
	}
	if kept < len(from.Nodes) || !allGroups {
		return nil
	}
	if !sameRest(from, to) {
		c.Rest = rest(to)
	}
	return c
}

// OnlyRenewals reports whether the change consists only of renewals.
func (c *Change) OnlyRenewals() bool {
	return c != nil && len(c.Nodes) == 0 && len(c.Groups) == 0 && c.Rest == nil
}

// OnlyRenewalsBetween is [Change.OnlyRenewals] for two records, without building the change. It
// usually allocates nothing: thousands of goroutines call it, and each one that allocates during a
// garbage collection has to assist the collector.
func OnlyRenewalsBetween(from, to arbiter.Record) bool {
	sameNodes := maps.EqualFunc(from.Nodes, to.Nodes, func(was, is arbiter.Node) bool {
		was.Renewals = is.Renewals
		return was == is
	})
	return sameNodes && (sameMap(from.Groups, to.Groups) || maps.Equal(from.Groups, to.Groups)) && sameRest(from, to)
}

// After is the record that the change makes of one. Both share what didn't change.
func (c *Change) After(from arbiter.Record) arbiter.Record {
	to := from
	if c.Rest != nil {
		to = *c.Rest
	}
	to.Index, to.Nodes, to.Groups = c.Index, patched(from.Nodes, c.Nodes), patched(from.Groups, c.Groups)
	if len(c.Renewals) > 0 {
		to.Nodes = maps.Clone(to.Nodes)
	}
	for name, renewals := range c.Renewals {
		if n, known := to.Nodes[name]; known {
			n.Renewals = renewals
			to.Nodes[name] = n
		}
	}
	return to
}

func rest(r arbiter.Record) *arbiter.Record {
	r.Index, r.Nodes, r.Groups = 0, nil, nil
	return &r
}

// sameRest looks at the contents only where two records don't share them.
func sameRest(a, b arbiter.Record) bool {
	shared := a.Version == b.Version && a.Maintenance == b.Maintenance && sameMap(a.Devices, b.Devices) && sameMap(a.Findings, b.Findings) &&
		sameSlice(a.Fences, b.Fences) && a.History == b.History && a.Origin == b.Origin && a.Seal == b.Seal
	return shared || reflect.DeepEqual(rest(a), rest(b))
}

// sameMap and sameSlice compare addresses: what a record refers to is never changed in place.
func sameMap[V any](a, b map[string]V) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

func sameSlice[V any](a, b []V) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// differing returns the entries that are new or changed, and whether all old keys are still there.
func differing[V comparable](from, to map[string]V) (changed map[string]V, all bool) {
	if sameMap(from, to) {
		return nil, true
	}
	changed, kept := map[string]V{}, 0
	for key, is := range to {
		was, known := from[key]
		if known {
			kept++
		}
		if !known || was != is {
			changed[key] = is
		}
	}
	return changed, kept == len(from)
}

func patched[V any](from, changed map[string]V) map[string]V {
	if len(changed) == 0 {
		return from
	}
	to := make(map[string]V, len(from))
	maps.Copy(to, from)
	maps.Copy(to, changed)
	return to
}
