package daemon

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/problem"
)

// Every node times each outage on its own clock, so the figures don't depend on synchronised clocks.
// While it lasts, each shows what it has seen. The member that ends the outage publishes its figures,
// after the addresses are up.

// sighting is a group as this node sees it at one moment.
type sighting struct {
	now   time.Duration
	group arbiter.Group
	up    bool        // by this node's kernel if it is the holder, or else by the holder's last beat
	pulse claim.Pulse // of the holder
	// suspectRuns says that the suspect is still its node's registered boot.
	suspectRuns bool
	// formerRuns says the same of the holder in the sighting before.
	formerRuns bool
	// unclean is why the node that lost the group last could not stop it, or "".
	unclean arbiter.Unclean
}

// stopwatch times the outages of one group.
type stopwatch struct {
	started bool
	last    sighting
	askedAt time.Duration // when a planned move was requested
	// After a holder was silent, its first beats may be old ones that still say "up". They don't end
	// an outage before this time.
	doubtUntil time.Duration
	outage     *outage // nil while the group is up
}

// outage is a change of holder in progress.
type outage struct {
	arbiter.Change
	began, taken, cleared time.Duration
	claimed               bool   // a take was seen
	since                 int64  // began by the wall clock, in Unix milliseconds
	failedWith            string // Failure without its node
}

// see notes a sighting. It returns a change when the group has just come up under a new epoch.
func (w *stopwatch) see(is sighting, ttl time.Duration) *arbiter.Change {
	if !w.started {
		w.start(is)
	}
	was := w.last
	w.last = is
	if was.group.Next == "" {
		w.askedAt = is.now
	}
	silent := !was.group.Holder.IsZero() && is.now-was.pulse.At > ttl
	if silent {
		w.doubtUntil = is.now + ttl
	}
	if w.outage == nil {
		if is.up && !silent && is.group.Epoch == was.group.Epoch {
			return nil
		}
		w.begin(was, is, silent)
	}
	o := w.outage
	o.advance(was, is)
	switch {
	case is.up && o.claimed:
		w.outage, w.doubtUntil = nil, 0
		return o.end(is)
	case is.up && is.now >= w.doubtUntil: // the holder has kept it
		w.outage = nil
	}
	return nil
}

// start takes the first sighting. The group may have been down for any time by then.
func (w *stopwatch) start(is sighting) {
	w.started, w.last, w.askedAt = true, is, is.now
	if g := is.group; !is.up {
		w.outage = &outage{began: is.now}
		w.outage.From, w.outage.Partial = cmp.Or(g.Suspect.Node, g.Holder.Node, g.Previous), g.Epoch > 0
		if g.Holder.IsZero() || !g.Suspect.IsZero() {
			w.outage.Why = is.whyLeft(w.outage.From)
		}
	}
}

// begin starts an outage: now if the holder reported it, or else at the holder's last beat.
func (w *stopwatch) begin(was, is sighting, silent bool) {
	o := &outage{began: is.now}
	o.From = was.group.Holder.Node
	switch {
	case silent || is.group.Holder != was.group.Holder && !is.released(o.From):
		o.began, o.Partial = was.pulse.At, was.pulse.At == was.pulse.Began
	case was.group.Next != "":
		o.DemoteMS = (is.now - w.askedAt).Milliseconds()
	}
	w.outage = o
}

// advance notes the stages that ended between two sightings.
func (o *outage) advance(was, is sighting) {
	taken := is.group.Epoch != was.group.Epoch
	switch holder := was.group.Holder; {
	case holder.IsZero() && taken && is.group.Holder.IsZero(): // one record has the take and the release
		o.fail(is.group.Previous, is)
	case holder.IsZero() || holder == is.group.Holder && !taken:
	case o.Why == "":
		o.Why = is.whyLeft(holder.Node)
	default:
		o.fail(holder.Node, is)
	}
	if taken {
		o.claimed, o.taken = true, is.now
	}
	if taken || !was.group.Suspect.IsZero() {
		o.cleared = is.now
	}
	if o.Evidence == "" && o.Why != "" && is.group.Suspect.IsZero() {
		o.Evidence = is.group.Evidence
	}
}

func (o *outage) end(is sighting) *arbiter.Change {
	o.To, o.Epoch, o.Count = is.group.Holder.Node, is.group.Epoch, 1
	o.WaitMS = (o.taken - o.began).Milliseconds()
	o.FenceMS = (o.cleared - o.taken).Milliseconds()
	o.PromoteMS = (is.now - o.cleared).Milliseconds()
	return &o.Change
}

// fail counts a holder that never brought the group up.
func (o *outage) fail(node string, is sighting) {
	o.Failures++
	o.failedWith = is.whyLeft(node)
	o.Failure = node + ": " + o.failedWith
}

// released reports whether a node gave the group up itself. After a failed demote hook it remains
// the suspect, and after a failed fence another node does.
func (s sighting) released(node string) bool {
	switch g := s.group; {
	case g.Unclean.Of(node) != "":
		return true
	case g.Suspect.IsZero():
		return g.Evidence == arbiter.Released
	case g.Suspect.Node != node:
		return g.Holder.IsZero() && s.formerRuns
	}
	return s.group.Holder.IsZero() && s.suspectRuns
}

// whyLeft is why a node is no longer the holder, and what failed when it stopped the group.
func (s sighting) whyLeft(node string) string {
	g := s.group
	why, unclean := node+" was fenced or confirmed dead", s.unclean.Of(node)
	switch to, alsoFailed := plannedMove(g); {
	case node == "":
		return "first start"
	case s.released(node) && to != "":
		why, unclean = "switchover to "+to, cmp.Or(unclean, alsoFailed)
	case s.released(node):
		why = cmp.Or(g.Why, node+" released it")
	case !g.Holder.IsZero():
		why = node + " stopped responding"
	case !g.Suspect.IsZero() || g.Evidence == arbiter.NewBoot:
		why = node + " restarted"
	}
	if unclean == "" || unclean == why {
		return why
	}
	return why + "; on " + node + ", " + unclean
}

// plannedMove is the node that a group's last release was for, or "". Before version 3 of the ledger
// only the release's reason has that, and why it was dirty.
func plannedMove(g arbiter.Group) (to, unclean string) {
	if g.MovedTo != "" {
		return g.MovedTo, ""
	}
	return problem.LegacyMove(g.Why)
}

// outages are those that still last, newest first. Groups that went down alike share one.
func (v *view) outages(groups []api.Group, quorum bool) []api.Outage {
	if !quorum {
		return nil
	}
	type cause struct{ from, why, failure string }
	var out []api.Outage
	place := map[cause]int{}
	for _, s := range groups {
		one, failedWith := v.outageOf(&s)
		if !one.Ongoing {
			continue
		}
		key := cause{one.From, one.Why, failedWith}
		if _, known := place[key]; !known {
			place[key], out = len(out), append(out, one)
		}
		all := &out[place[key]]
		if one.Since.Before(all.Since) {
			all.Since, all.Partial = one.Since, one.Partial
		}
		if one.Failures > all.Failures {
			all.Failures, all.Failure = one.Failures, one.Failure
		}
		all.Groups = append(all.Groups, s.Name)
	}
	slices.SortStableFunc(out, func(a, b api.Outage) int { return b.Since.Compare(a.Since) })
	return out
}

// outageOf is zero for a group that serves. A database may be down while its addresses are up.
func (v *view) outageOf(s *api.Group) (one api.Outage, failedWith string) {
	g := v.byName[s.Name]
	o := g.stopwatch.outage
	switch since, stalled := g.data.Stalled(); {
	case !s.Held && o != nil:
		return api.Outage{
			Ongoing: true, Since: time.UnixMilli(o.since).UTC(), Partial: o.Partial,
			From: o.From, Why: cmp.Or(o.Why, v.whyNotLeft(o.From)), Failures: int(o.Failures), Failure: o.Failure,
		}, o.failedWith
	case s.Held && stalled && s.Verdict.State == api.StateDown && !s.Verdict.Passing:
		began := time.Now().Add(since - v.now).Round(time.Second).UTC()
		return api.Outage{Ongoing: true, Since: began, Partial: since < v.pulses[s.Holder].Began+v.ttl, From: s.Holder, Why: s.Verdict.Cause.What}, ""
	}
	return api.Outage{}, ""
}

// whyNotLeft is why a group is down whose holder the ledger still names.
func (v *view) whyNotLeft(holder string) string {
	if v.now >= v.silentAt(holder) {
		return holder + " stopped responding"
	}
	return holder + " holds it, but its addresses are not up"
}

// historyStatus is a history for people, newest first.
func historyStatus(h arbiter.History) []api.Change {
	var out []api.Change
	for _, c := range slices.Backward(h.Changes()) {
		out = append(out, api.Change{
			At: wallTime(c.At), Groups: c.Groups, Count: int(c.Count), Epoch: c.Epoch, From: c.From, To: c.To, Why: c.Why,
			Evidence: string(c.Evidence), Failures: int(c.Failures), Failure: c.Failure, Partial: c.Partial,
			DemoteMS: c.DemoteMS, WaitMS: c.WaitMS, FenceMS: c.FenceMS, PromoteMS: c.PromoteMS, DownMS: c.DownMS(),
		})
	}
	return out
}
