package daemon

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/findings"
	"github.com/solevip/solevip/internal/problem"
)

// publisher collects what only this node knows, for the ledger: its findings, and the changes of
// holder that ended here. A node with nothing new proposes nothing.
type publisher struct {
	dueAt    time.Duration    // when the findings are compared with the ledger's again
	lookedAt time.Duration    // when they were compared last
	busy     bool             // a proposal is under way
	changes  []arbiter.Change // not proposed yet
	unsure   arbiter.History  // proposed, and not agreed yet

	// These save parsing the same text for every group, and for every status.
	down    map[string]groupSet // by node
	history arbiter.History
	shown   []api.Change
}

// groupSet is a parsed [arbiter.Node.Down].
type groupSet struct {
	index uint64 // of the record that it is from
	names []string
}

// see times a group after each step of its machine, or as [publisher.watch] says.
func (p *publisher) see(v *view, g *group) {
	if !v.known || g.o.Protection == arbiter.ProtectVRRP || v.o.PublishEvery == 0 {
		return
	}
	in := v.record.Groups[g.o.Name]
	is := sighting{now: v.now, group: in, pulse: v.pulses[in.Holder.Node], suspectRuns: v.record.Current(in.Suspect)}
	if former := g.stopwatch.last.group.Holder; former != in.Holder {
		is.formerRuns = v.record.Current(former)
	}
	if is.unclean = in.Unclean; !in.Suspect.IsZero() {
		is.unclean = arbiter.Unclean{Node: in.Suspect.Node, Why: v.whyUnclean(g.o.Name, in.Suspect)}
	}
	mine := in.Holder == v.o.Boot
	if mine {
		is.up = g.machine.Serves(v.now)
	} else {
		is.up = !in.Holder.IsZero() && in.Suspect.IsZero() && !p.isDown(&v.record, in.Holder.Node, g.o.Name)
	}
	if c := g.stopwatch.see(is, max(v.ttl, is.pulse.Node.TTL())); c != nil && mine {
		c.At, c.Groups = time.Now().UnixMilli(), []string{g.o.Name}
		p.add(*c)
	}
	if o := g.stopwatch.outage; o != nil && o.since == 0 {
		o.since = time.Now().Add(o.began - v.now).UnixMilli()
		if o.Partial && in.At > 0 && (in.Holder.IsZero() || !in.Suspect.IsZero()) { // it is older than this daemon
			o.since = min(o.since, in.At)
		}
	}
}

// watch times the groups that this node may not hold, whose machines take no steps. It looks at
// all of them with each of this node's beats, and in between at those that a record has changed.
func (p *publisher) watch(v *view, was arbiter.Record) {
	beaten := was.Nodes[v.o.Node].Beat != v.record.Nodes[v.o.Node].Beat
	downChanged := !maps.EqualFunc(was.Nodes, v.record.Nodes, func(a, b arbiter.Node) bool { return a.Down == b.Down })
	for _, g := range v.groups {
		if !g.o.Member && (beaten || downChanged || v.record.Groups[g.o.Name] != g.stopwatch.last.group) {
			p.see(v, g)
		}
	}
}

// hurry has the findings published at once. The short pause lets groups that fail together share a
// proposal.
func (p *publisher) hurry() { p.dueAt = min(p.dueAt, p.lookedAt+100*time.Millisecond) }

func (p *publisher) isDown(r *arbiter.Record, node, group string) bool {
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

func (p *publisher) add(c arbiter.Change) {
	for i := range p.changes {
		if p.changes[i].Merge(c) {
			return
		}
	}
	p.changes = append(p.changes[max(0, len(p.changes)+1-maxUnpublished):], c)
}

// changesOf is the ledger's history for the status.
func (p *publisher) changesOf(h arbiter.History) []api.Change {
	if h != p.history {
		p.history, p.shown = h, historyStatus(h)
	}
	return p.shown
}

// publish proposes what is new. Changes go out as soon as all groups of this node are up, so that
// they don't compete with a takeover; otherwise they go with the findings.
func (d *Daemon) publish(now time.Duration) {
	p := &d.publisher
	if d.o.PublishEvery == 0 || d.session == nil || !d.session.Registered() || p.busy {
		return
	}
	if settled := len(p.changes) > 0 && d.record.Nodes[d.o.Node].Down == ""; !settled && now < p.dueAt {
		return
	}
	p.lookedAt, p.dueAt = now, now+d.o.PublishEvery
	p.unsure, p.changes = p.unsure.Append(arbiter.HistoryOf(p.changes...)), nil
	v := d.view(now)
	c := arbiter.Publish{Node: d.o.Node, Findings: findings.Encode(d.findings(v), v.packedFailures(), d.o.Boot), History: p.unsure, Short: d.o.ShortHistory}
	if c.History == "" && c.Findings == d.record.Findings[c.Node] || d.record.Readable(c) != nil {
		return
	}
	p.busy = true
	d.propose(c, func(_ time.Duration, answer claim.Proposed) {
		p.busy = false
		if answer.Err == nil || arbiter.RefusedAs(answer.Err) != "" {
			p.unsure = ""
		}
	})
}

// findings are what the other nodes can't read from the ledger or see for themselves.
func (d *Daemon) findings(v *view) api.Findings {
	f := api.Findings{Version: v.o.Version, CanFence: v.canFence(), NoQuorumWithout: v.noQuorumWithout()}
	ownLedger := slices.DeleteFunc(slices.Clone(v.health.Problems), func(p api.Problem) bool { return p.Node != v.o.Node })
	f.Problems = slices.Concat(ownLedger, certificateProblems(v.o.Node, d.certificates), v.groupProblems(v.databaseProblems, v.contests, v.lackedAddresses),
		v.unreturned(), d.alarms.shown(v.now), v.localProblems(), v.fileProblems(), v.unreachableNodes(), v.unidentified())
	return f
}

// findingsOf are those that a node has published. They are nil unless they are current: its present
// boot wrote them, and still beats.
func (v *view) findingsOf(node string) *api.Findings {
	if _, beat := v.pulses[node]; !beat || v.record.Nodes[node].Fenced || v.now >= v.silentAt(node) {
		return nil
	}
	f := findings.Of(&v.record, node)
	if failed := v.failureProblems(node); f != nil {
		f.Problems, f.Warnings = append(failed, f.Problems...), append(problem.Texts(failed), f.Warnings...)
	}
	return f
}
