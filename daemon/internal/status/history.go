package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// HistoryCache avoids parsing the same history for every status. The zero value is ready.
type HistoryCache struct {
	history arbiter.History
	changes []api.Change
}

// Changes returns a history's entries, newest first. The caller must not modify them.
func (c *HistoryCache) Changes(h arbiter.History) []api.Change {
	if h != c.history {
		c.history, c.changes = h, historyStatus(h)
	}
	return c.changes
}

// historyStatus is a history for people, newest first.
func historyStatus(h arbiter.History) []api.Change {
	var out []api.Change
	for _, c := range slices.Backward(h.Changes()) {
		out = append(out, Change(c))
	}
	return out
}

// Change is an entry of the history for people.
func Change(c arbiter.Change) api.Change {
	return api.Change{
		At: wallTime(c.At), Groups: c.Groups, Count: int(c.Count), Epoch: c.Epoch, From: c.From, To: c.To, Why: c.Why,
		Kind: api.ChangeKind(c.Kind), Evidence: string(c.Evidence), Failures: int(c.Failures), Failure: c.Failure,
		DemoteMS: c.DemoteMS, WaitMS: c.WaitMS, FenceMS: c.FenceMS, PromoteMS: c.PromoteMS, DownMS: c.DownMS(),
		Partial: c.Partial, Fork: c.Fork,
	}
}

// outages lists the ongoing outages, newest first. Groups that went down for the same cause share
// one.
func outages(snap *snapshot.Snapshot, groups []api.Group, quorum bool) []api.Outage {
	if !quorum {
		return nil
	}
	type cause struct{ from, why, failure string }
	var out []api.Outage
	place := map[cause]int{}
	for _, s := range groups {
		one, failedWith := outageOf(snap, &s)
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
func outageOf(snap *snapshot.Snapshot, s *api.Group) (one api.Outage, failedWith string) {
	cl := snap.Cluster
	g := snap.Group(s.Name)
	o := g.Outage
	switch since, stalled := g.Proof.Stalled(); {
	case !s.Held && o.Ongoing:
		return api.Outage{
			Ongoing: true, Since: time.UnixMilli(o.Since).UTC(), Partial: o.Partial,
			From: o.From, Why: cmp.Or(o.Why, whyNotLeft(cl, s, o.From)), Failures: o.Failures, Failure: o.Failure,
		}, o.FailedWith
	case s.Held && stalled && s.Verdict.State == api.StateDown && !s.Verdict.Passing:
		began := time.Now().Add(since - cl.Now).Round(time.Second).UTC()
		return api.Outage{Ongoing: true, Since: began, Partial: since < cl.Pulses[s.Holder].Began+cl.TTL, From: s.Holder, Why: s.Verdict.Cause.What}, ""
	}
	return api.Outage{}, ""
}

// whyNotLeft explains why a group is down although the ledger still names a holder.
func whyNotLeft(cl *snapshot.Cluster, s *api.Group, holder string) string {
	if cl.Silent(holder) {
		return holder + " stopped responding"
	}
	if s.UpInPart() {
		return s.Verdict.Cause.What
	}
	return holder + " has the lease, but the " + problem.Endpoint(s.Addresses, s.NodePort) + " is not up"
}
