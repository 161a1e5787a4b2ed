package autottl

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

const (
	// calmTime is how long the cluster must have been calm before a node reloads.
	calmTime = 5 * time.Second
	// turnTime is how long a node waits for each one ahead of it. That one may never reload, for example
	// because its file was edited.
	turnTime = 30 * time.Second
	// retryTime is the pause after a reload that was refused.
	retryTime = 5 * time.Minute
)

// turn decides when a node reloads for a new ttl. The nodes go one at a time, so that the quorum stays.
// Holders get a longer ttl first and a shorter one last, because the others' elections follow their ttl.
type turn struct {
	self  string
	nodes []string      // of the file
	ttl   time.Duration // of this process

	pulses  claim.Pulses
	waiting bool
	ahead   int           // how many nodes were ahead when the wait began
	dueAt   time.Duration // the end of the wait
	retryAt time.Duration
}

// step takes a record, and reports whether to reload now in order to get the wanted ttl.
func (t *turn) step(now time.Duration, r arbiter.Record, wanted time.Duration) bool {
	t.pulses.Observe(now, r)
	if wanted == t.ttl || !t.isCalm(now, r) {
		t.waiting = false
		return false
	}
	if ahead := t.countAhead(now, r, wanted); !t.waiting || ahead != t.ahead {
		t.waiting, t.ahead, t.dueAt = true, ahead, now+calmTime+time.Duration(ahead)*turnTime
	}
	if now < max(t.dueAt, t.retryAt) {
		return false
	}
	t.waiting, t.retryAt = false, now+retryTime
	return true
}

// renews reports whether a node was seen to renew its lease lately.
func (t *turn) renews(now time.Duration, node string) bool {
	p := t.pulses[node]
	return p.At > p.Began && now < p.At+2*claim.RenewInterval(p.Node.TTL())
}

// isCalm reports whether nothing is under way, and the quorum can spare this node for a moment.
func (t *turn) isCalm(now time.Duration, r arbiter.Record) bool {
	for _, g := range r.Groups {
		if !g.Suspect.IsZero() || g.Next != "" {
			return false
		}
	}
	alive := len(slices.DeleteFunc(slices.Clone(t.nodes), func(node string) bool { return !t.renews(now, node) }))
	spared := alive == len(t.nodes) || 2*(alive-1) > len(t.nodes)
	return spared && t.renews(now, t.self) && !r.Maintenance.On && !r.Sealed()
}

// countAhead counts the running nodes that get the wanted ttl before this one, and don't have it yet.
func (t *turn) countAhead(now time.Duration, r arbiter.Record, wanted time.Duration) (ahead int) {
	holds := map[string]bool{}
	for _, g := range r.Groups {
		holds[g.Holder.Node] = true
	}
	rank := func(node string) int {
		if holds[node] == (wanted > t.ttl) {
			return 0
		}
		return 1
	}
	for _, node := range t.nodes {
		before := cmp.Or(cmp.Compare(rank(node), rank(t.self)), cmp.Compare(node, t.self)) < 0
		if before && t.renews(now, node) && r.Nodes[node].TTL() != wanted {
			ahead++
		}
	}
	return ahead
}
