package history

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Publisher collects what only this node knows: its findings, and the changes of holder that ended
// here. A node with nothing new proposes nothing. Only the event loop uses it.
type Publisher struct {
	every    time.Duration // 0 turns the publisher off
	short    bool          // see [arbiter.Publish]
	failures *Failures

	dueAt      time.Duration    // when the findings are compared with the ledger's again
	comparedAt time.Duration    // when the findings were last compared
	busy       bool             // a proposal is under way
	changes    []arbiter.Change // not proposed yet
	unsure     arbiter.History  // proposed, and not agreed yet

	parsed arbiter.History  // the text of past
	past   []arbiter.Change // avoids parsing it for every group

	down map[string]groupSet // by node; avoids parsing the same text for every group
}

// groupSet is a parsed [arbiter.Node.Down].
type groupSet struct {
	index uint64 // of the record that it is from
	names []string
}

// NewPublisher returns a publisher that looks for new findings at the given interval.
func NewPublisher(every time.Duration, short bool, failures *Failures) *Publisher {
	return &Publisher{every: every, short: short, failures: failures, down: map[string]groupSet{}}
}

// Observe advances the stopwatch of a group that has a ledger. serves says whether the group is up
// on this node. It returns the change of holder that has just ended here, or nil.
func (p *Publisher) Observe(cl *snapshot.Cluster, w *Stopwatch, group string, serves bool) (ended *arbiter.Change) {
	if !cl.Known || p.every == 0 {
		return nil
	}
	in := cl.Record.Groups[group]
	if in.Epoch == 0 && w.Addresses != "" {
		in = cl.Record.LastHeld(group, w.Addresses)
	}
	is := sighting{now: cl.Now, group: in, pulse: cl.Pulses[in.Holder.Node], suspectRuns: cl.Record.Current(in.Suspect)}
	is.fences, is.lateRenewal = cl.Record.Fences, w.last.lateRenewal
	if is.pulse.Node.Renewals != w.last.pulse.Node.Renewals || in.Holder != w.last.group.Holder {
		is.lateRenewal = is.pulse.At == is.pulse.Began || cl.Outage.Away(is.pulse.At, cl.TTL)
	}
	if cl.Outage.Away(cl.Now, cl.TTL) && p.missed(cl, w, group) {
		w.started = false
	}
	// An outage begins at the holder's last renewal, and no record arrives with a promise.
	if former := w.last.group.Holder.Node; former == cl.Self {
		w.last.pulse.At = max(w.last.pulse.At, cl.Renewal.PromisedAt)
	} else {
		w.last.pulse.At = max(w.last.pulse.At, cl.Pulses[former].PromisedAt)
	}
	if former := w.last.group.Holder; former != in.Holder {
		is.formerRuns = cl.Record.Current(former)
	}
	if is.unclean = in.Unclean; !in.Suspect.IsZero() {
		is.unclean = arbiter.Unclean{Node: in.Suspect.Node, Why: p.failures.whyUnclean(&cl.Record, group, in.Suspect)}
	}
	mine := in.Holder == cl.Boot
	if mine {
		is.up = serves
	} else {
		is.up = !in.Holder.IsZero() && in.Suspect.IsZero() && !p.isDown(&cl.Record, in.Holder.Node, group)
	}
	if c := w.see(is, max(cl.TTL, is.pulse.Node.TTL())); c != nil && mine {
		c.At, c.Groups = time.Now().UnixMilli(), []string{group}
		p.add(*c)
		ended = c
	}
	if o := w.outage; o != nil && o.Since == 0 {
		o.Since = time.Now().Add(o.Began - cl.Now).UnixMilli()
		if o.Partial && in.At > 0 && (in.Holder.IsZero() || !in.Suspect.IsZero()) { // it is older than this daemon
			o.Since = min(o.Since, in.At)
		}
	}
	return ended
}

// lateRenewals exceeds the number of renewals that a node can have under way when the ledger stops.
const lateRenewals = 8

// missed reports whether the group may have been up while this node was without the ledger, or its
// daemon was stopped. What the stopwatch saw before that is of no use then.
func (p *Publisher) missed(cl *snapshot.Cluster, w *Stopwatch, group string) bool {
	o, holder := w.outage, w.last.group.Holder.Node
	if o == nil || o.Why == "" {
		return holder != cl.Self && cl.Record.Nodes[holder].Renewals > w.last.pulse.Node.Renewals+lateRenewals
	}
	if p.parsed != cl.Record.History {
		p.parsed, p.past = cl.Record.History, cl.Record.History.Changes()
	}
	return slices.ContainsFunc(p.past, func(c arbiter.Change) bool {
		return c.At > o.Since && (slices.Contains(c.Groups, group) || c.Count > int64(len(c.Groups)))
	})
}

// ConcernsAll reports whether even groups with an unchanged entry must be observed after a record.
// That is so at each of this node's beats, and when any node's list of groups that are down has
// changed.
func ConcernsAll(cl *snapshot.Cluster, was arbiter.Record) bool {
	renewed := was.Nodes[cl.Self].Renewals != cl.Record.Nodes[cl.Self].Renewals
	downChanged := !maps.EqualFunc(was.Nodes, cl.Record.Nodes, func(a, b arbiter.Node) bool { return a.Down == b.Down })
	return renewed || downChanged
}

// Hurry makes the findings due at once. A short pause lets groups that fail together share a
// proposal.
func (p *Publisher) Hurry() { p.dueAt = min(p.dueAt, p.comparedAt+100*time.Millisecond) }

// Wake returns when hurried findings are due, if that is still to come. The regular looks need no
// timer of their own.
func (p *Publisher) Wake(now time.Duration) (at time.Duration, ok bool) {
	return p.dueAt, now < p.dueAt && p.dueAt < p.comparedAt+p.every
}

func (p *Publisher) isDown(r *arbiter.Record, node, group string) bool {
	set := p.down[node]
	if set.index != r.Index {
		set = groupSet{r.Index, strings.Fields(r.Nodes[node].Down)}
		p.down[node] = set
	}
	_, found := slices.BinarySearch(set.names, group)
	return found
}

// maxUnpublished bounds the changes that wait for the ledger, which would not keep more anyway.
const maxUnpublished = 128

func (p *Publisher) add(c arbiter.Change) {
	for i := range p.changes {
		if p.changes[i].Merge(c) {
			return
		}
	}
	p.changes = append(p.changes[max(0, len(p.changes)+1-maxUnpublished):], c)
}

// Due reports whether it is time for [Publisher.Command]. Changes go out as soon as all groups of
// this node are up, so that they don't compete with a takeover. Otherwise they go with the
// findings.
func (p *Publisher) Due(cl *snapshot.Cluster) bool {
	settled := len(p.changes) > 0 && cl.Record.Nodes[cl.Self].Down == ""
	return p.every != 0 && !p.busy && (settled || cl.Now >= p.dueAt)
}

// Command returns the command that publishes the news, if there are any. The caller proposes it,
// and then calls [Publisher.Answered].
func (p *Publisher) Command(cl *snapshot.Cluster, found api.Findings, services []byte) (c arbiter.Publish, ok bool) {
	p.comparedAt, p.dueAt = cl.Now, cl.Now+p.every
	p.unsure, p.changes = p.unsure.Append(arbiter.HistoryOf(p.changes...)), nil
	c = arbiter.Publish{Node: cl.Self, Findings: findings.Encode(found, p.failures.pack(), services, cl.Boot), History: p.unsure, Short: p.short}
	if c.History == "" && c.Findings == cl.Record.Findings[c.Node] || cl.Record.Outdated() {
		return c, false
	}
	p.busy = true
	return c, true
}

// Answered takes the result of the proposal. If that is unknown, the changes are proposed again.
func (p *Publisher) Answered(err error) {
	p.busy = false
	if err == nil || arbiter.RefusedAs(err) != "" {
		p.unsure = ""
	}
}
