package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Witness is a boot of a node that beats, and so comes to the same verdict as the others.
type Witness struct {
	Node string `json:"node"`
	Boot string `json:"boot"`
}

// Judged is a group with its verdict.
type Judged struct {
	Group   string
	Epoch   uint64
	Verdict api.Verdict
	// Witnesses are the nodes that could notify of it, first choice first. This node is among them.
	Witnesses []Witness
	// StartDelay is how long members take no part after their start.
	StartDelay time.Duration
}

// Incident is a bad verdict that was an event, and has had no all-clear yet.
type Incident struct {
	State api.State `json:"state"`
	Code  api.Code  `json:"code"`
	// Witnesses know of it, so one of them sends the all-clear. A node that booted since does not.
	Witnesses []Witness `json:"witnesses"`
}

// verdicts is what a [Teller] keeps of the groups' verdicts.
type verdicts struct {
	incidents map[string]Incident
	watches   map[string]*watch
}

// watch follows one group's verdict from look to look.
type watch struct {
	began    time.Duration
	wasReady bool          // at some look
	state    api.State     // at the last look
	news     problem.Timer // runs while the verdict is another one than the last event said
}

// Incidents are the open ones by group, for [Teller.Resume] in the next process.
func (t *Teller) Incidents() map[string]Incident { return maps.Clone(t.incidents) }

// Resume takes over the incidents of a former process, so that each is sent once and gets its all-clear.
func (t *Teller) Resume(incidents map[string]Incident) { maps.Copy(t.incidents, incidents) }

// Verdicts takes a look at all groups, and returns an event for each verdict that is new and has
// lasted. Now is a reading of a steady clock. Groups with the same new verdict come in the same look.
func (t *Teller) Verdicts(at time.Time, now time.Duration, groups []Judged) []Event {
	due := map[finding]bool{}
	for _, g := range groups {
		w := t.watches[g.Group]
		if w == nil {
			w = &watch{began: now}
			t.watches[g.Group] = w
		}
		if w.observe(now, g, t.incidents[g.Group]) {
			due[findingOf(g.Verdict)] = true
		}
	}
	var out []Event
	for _, g := range groups {
		if w := t.watches[g.Group]; w.news != (problem.Timer{}) && due[findingOf(g.Verdict)] {
			w.news = problem.Timer{}
			out = append(out, t.event(at, t.verdictEvent(g)))
		}
	}
	return out
}

// finding is what groups with one cause have in common.
type finding struct {
	state api.State
	cause string
}

func findingOf(v api.Verdict) finding { return finding{v.State, v.Cause.What} }

func bad(s api.State) bool { return s == api.StateDown || s == api.StateNoFailover }

// isNews reports whether a verdict says something else than the last event did.
func isNews(v api.Verdict, open Incident) bool {
	switch {
	case !bad(v.State): // the holder of a vrrp group knows only that it is up
		return open.State != "" && v.UpOn != ""
	case v.State != open.State:
		return true
	}
	return !v.Passing && v.Cause.Code != open.Code
}

// observe takes the group's verdict, and reports whether an event is due.
func (w *watch) observe(now time.Duration, g Judged, open Incident) bool {
	v, changed := g.Verdict, g.Verdict.State != w.state
	w.state, w.wasReady = v.State, w.wasReady || v.State == api.StateReady
	if !isNews(v, open) {
		w.news = problem.Timer{}
		return false
	}
	if changed { // each state must last by itself, unless the verdict keeps changing
		w.news = w.news.Observe(now, problem.Progress)
	}
	w.news = w.news.Observe(now, excuse(v))
	if v.Cause.Code == problem.HeldWithoutLedger { // the outage has lasted for a lease already
		return true
	}
	starting := bad(v.State) && !w.wasReady && now < w.began+g.StartDelay+problem.NotifyAtStart
	return !starting && w.news.Exceeds(now, grace(g, open))
}

// excuse is [problem.Working] for a verdict that should pass by itself. An operator's stop of the
// standby, as for a package upgrade, counts as such.
func excuse(v api.Verdict) problem.Excuse {
	if bad(v.State) && v.Passing || v.State == api.StateNoFailover && v.Cause.Code == problem.ServerStopped {
		return problem.Working
	}
	return problem.Routine
}

// grace is how long a new verdict must last before it is an event.
func grace(g Judged, open Incident) problem.Grace {
	if g.Verdict.State == api.StateNoFailover && g.Verdict.Cause.Code == problem.FenceLocked {
		return problem.Grace{Routine: problem.NotifyLocked}
	}
	if g.Verdict.ClientsAreMissing() { // the clients have had their time
		return problem.Grace{}
	}
	grace := problem.Outage.NotifyAfter()
	switch g.Verdict.State {
	case open.State:
		grace.Routine = problem.NotifyOtherCause
	case api.StateNoFailover:
		grace = problem.NoFailover.NotifyAfter()
		grace.Routine += g.StartDelay // a backup that was restarted waits for that long
	}
	grace.Longest += g.StartDelay
	return grace
}

// verdictEvent opens, changes or closes a group's incident.
func (t *Teller) verdictEvent(g Judged) Event {
	v := g.Verdict
	e := Event{Kind: Recovered, Group: g.Group, Epoch: g.Epoch, Holder: v.UpOn, Verdict: v.State, Text: v.Text(g.Group, "is"), verdict: v}
	if !bad(v.State) {
		for _, w := range t.incidents[g.Group].Witnesses {
			if slices.Contains(g.Witnesses, w) {
				e.witnesses = append(e.witnesses, w)
			}
		}
		delete(t.incidents, g.Group)
		return e.witnessedBy(t.node)
	}
	if e.Kind = NoFailover; v.State == api.StateDown {
		e.Kind = Down
	}
	c := v.Cause
	e.Reason, e.Code, e.Remedy, e.Command, e.RunOn = c.What, c.Code, c.Remedy, c.Command, c.RunOn
	if e.witnesses = g.Witnesses; c.Code != problem.HeldWithoutLedger { // only the holder is sure to know of that
		e.witnesses = troubledLast(g.Witnesses, c.Node)
	}
	t.incidents[g.Group] = Incident{State: v.State, Code: c.Code, Witnesses: e.witnesses}
	return e
}

// witnessedBy adds a node as the last choice, unless it is a witness already.
func (e Event) witnessedBy(node string) Event {
	if !slices.ContainsFunc(e.witnesses, func(w Witness) bool { return w.Node == node }) {
		e.witnesses = append(e.witnesses, Witness{Node: node})
	}
	return e
}

// troubledLast makes the node that a cause is about the last choice: it may be the one that can't send.
func troubledLast(all []Witness, node string) []Witness {
	i := slices.IndexFunc(all, func(w Witness) bool { return w.Node == node })
	if i < 0 {
		return all
	}
	return slices.Concat(all[:i], all[i+1:], all[i:i+1])
}

// Mine reports whether it is for the event's node to pass it on to a target that these nodes have;
// none named: all nodes. Every node raises the event of a verdict, and one of them sends it.
func (e Event) Mine(nodes ...string) bool {
	i := slices.IndexFunc(e.witnesses, func(w Witness) bool { return len(nodes) == 0 || slices.Contains(nodes, w.Node) })
	return i < 0 || e.witnesses[i].Node == e.Node
}

// joins reports whether a letter can name an event's group beside that of an earlier one.
func (e Event) joins(earlier Event) bool {
	a, b := e.verdict, earlier.verdict
	return a.State != "" && e.At.Equal(earlier.At) && findingOf(a) == findingOf(b) && a.UpOn == b.UpOn && a.Successor == b.Successor
}
