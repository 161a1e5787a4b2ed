// Package alert reports changes that people should know of, once each: in the log, as
// notifications, and as alarms in the status. It remembers what was reported. Package status finds
// the problems, package notify words the events, and the daemon's caller delivers them.
package alert

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/problem"
)

// Notifier finds the changes that are worth a notification. Only the event loop uses it. A nil
// Notifier does nothing.
type Notifier struct {
	events   *notify.Teller
	deliver  func(notify.Event)
	groups   map[string]api.Group // as last seen
	fences   []arbiter.Fence      // likewise
	known    bool                 // a record has arrived
	caughtUp bool                 // the machines have seen a record, so later changes in the ledger are news
	holds    bool                 // without the ledger
	ended    api.Problem
	stuck    api.Problem   // of the drain lock
	judgeAt  time.Duration // when the verdicts are due next
	quorumAt time.Duration // when the quorum was last seen
}

// electionTime is how long the quorum may be missing without an event, so that an election pages nobody.
const electionTime = 5 * time.Second

// NewNotifier returns a notifier that continues a former process's open incidents. deliver must not
// block.
func NewNotifier(cluster, node string, open map[string]notify.Incident, deliver func(notify.Event)) *Notifier {
	process := strconv.FormatInt(time.Now().UnixMilli(), 36)
	n := &Notifier{events: notify.NewTeller(cluster, node, process), deliver: deliver, groups: map[string]api.Group{}}
	n.events.Resume(open)
	return n
}

// Inherit takes over what a former process has notified, so that a reload repeats nothing.
func (n *Notifier) Inherit(l *rundir.ReloadState) {
	if n == nil || l == nil {
		return
	}
	for name, e := range l.Groups {
		if e.Notified.Name != "" {
			n.groups[name] = e.Notified
			n.events.Know(e.Notified)
		}
	}
}

// Last returns the state of a group that was last notified, for a reload state.
func (n *Notifier) Last(group string) api.Group {
	if n == nil {
		return api.Group{}
	}
	return n.groups[group]
}

func (n *Notifier) send(events ...notify.Event) {
	for _, e := range events {
		n.deliver(e)
	}
}

// Stepped notifies of a change after a step of a group's machine. Most steps change nothing, so it
// calls routers only when it needs them.
func (n *Notifier) Stepped(cl *snapshot.Cluster, group string, is *claim.View, ineligible api.Problem, routers func() []snapshot.Router) {
	if n == nil || ineligible.Code == problem.ReasonChecksPending { // a check without a result is no fault yet
		return
	}
	was, found := n.groups[group]
	in := is.Group
	role, why := status.Role(cl, true, is, ineligible)
	if was.Role == notify.Fault && role == notify.Backup && why.Code == problem.ReasonStopping {
		role = was.Role // another attempt at a failed stop is no recovery
	}
	f := api.Group{
		Name: group, Role: role, Epoch: in.Epoch, Holder: in.Holder.Node, Previous: in.Previous, Evidence: string(in.Evidence),
	}
	if f.Holder == cl.Self || f.Holder == "" && in.Suspect.Node == cl.Self {
		f.Blocked = status.Blocked(cl, in).String() // every node sees it; the holder notifies, or else the suspect
	}
	if found && was.Same(f) {
		return
	}
	n.groups[group] = f
	f.SetReason(why)
	f.Instances = status.Instances(routers())
	n.send(n.events.Group(time.Now(), f)...)
}

// Changed notifies of a change that has just ended on this node, if a fault caused it. c may be nil.
func (n *Notifier) Changed(group string, c *arbiter.Change) {
	if n != nil && c != nil {
		n.send(n.events.Changed(time.Now(), group, status.Change(*c))...)
	}
}

// Fences notifies of the fences that have ended in a record.
func (n *Notifier) Fences(r arbiter.Record) {
	if n == nil || n.known && slices.Equal(n.fences, r.Fences) {
		return
	}
	n.known, n.fences = true, r.Fences
	var ended []api.Fence
	for _, f := range r.Fences {
		if f.State != arbiter.FenceOpen && !f.OfFormer() {
			ended = append(ended, status.Fence(f))
		}
	}
	n.send(n.events.Ended(time.Now(), ended)...)
}

// CaughtUp notes that the machines have seen a record.
func (n *Notifier) CaughtUp() {
	if n != nil {
		n.caughtUp = true
	}
}

// Maintenance notifies of a maintenance that began or ended on this node, unless that was before
// the daemon started.
func (n *Notifier) Maintenance(self string, m arbiter.Maintenance) {
	if n != nil && n.caughtUp && m.By == self {
		n.send(n.events.Maintenance(time.Now(), m.On, m.Operator, m.Reason, m.For()))
	}
}

// Poll notifies of changes that no single event causes: unprotected groups, the quorum, and the end
// of a hold without the ledger or of this boot's session. found must have just been updated.
func (n *Notifier) Poll(cl *snapshot.Cluster, groups iter.Seq[string], found *DangerLog, hasLedger bool, ended api.Problem) {
	if n == nil {
		return
	}
	for name := range groups {
		n.send(n.events.Unprotected(time.Now(), name, found.unprotected(name, cl.Nodes))...)
	}
	if cl.Health.Quorum {
		n.quorumAt = cl.Now
	}
	if hasLedger && (cl.Health.Quorum || cl.Now-n.quorumAt > electionTime) {
		n.send(n.events.Quorum(time.Now(), cl.Health.Quorum, cl.Health.WhyNoQuorum())...)
	}
	if n.holds && !cl.Renewal.Asking && !cl.Renews(cl.Self) {
		why := cmp.Or(cl.Renewal.Missing, "no failsafe confirmation came in time")
		n.Alarm("", cl.Self+" could not stay in failsafe mode, and has taken down its protected groups: "+why)
	}
	n.holds = cl.Renewal.Holds && len(cl.Record.HeldBy(cl.Boot)) > 0
	if stuck := status.DrainStuck(cl); stuck != n.stuck {
		n.stuck = stuck
		if first := witnesses(cl); !stuck.IsZero() && len(first) > 0 && first[0].Node == cl.Self {
			n.Alarm("", stuck.String())
		}
	}
	if ended != n.ended {
		n.ended = ended
		n.send(n.events.Alarm(time.Now(), "", cl.Self+" can no longer hold or take over groups: "+ended.String()))
	}
}

// judgePause, times the number of groups, is the least time between two rounds of verdicts.
const judgePause = 2 * time.Millisecond

// VerdictsDue reports whether it is time for [Notifier.Verdicts].
func (n *Notifier) VerdictsDue(now time.Duration) bool { return n != nil && now >= n.judgeAt }

// Verdicts notifies of changes in the verdicts that the status shows. It saves the open incidents
// with files, unless that is nil.
func (n *Notifier) Verdicts(snap *snapshot.Snapshot, files *rundir.Writer) {
	cl, now := snap.Cluster, snap.Cluster.Now
	n.judgeAt = now + time.Duration(len(snap.Groups))*judgePause
	all, self := witnesses(cl), []notify.Witness{{Node: cl.Self}}
	judged := make([]notify.Judged, 0, len(snap.Groups))
	away := status.ExpectedAway(cl)
	for g, s := range status.Groups(snap, cl.Health.Quorum, nil) {
		cause := s.Verdict.Cause
		planned := away != "" && (cause.Node == away || cause.Code == problem.NoStandby)
		if g.Leftover {
			continue
		}
		if planned && s.Verdict.State == api.StateNoFailover {
			s.Verdict = api.Verdict{State: api.StateUnknown} // no event, and a later fault must last by itself
		}
		one := notify.Judged{Group: s.Name, Epoch: s.Epoch, Verdict: s.Verdict, Witnesses: all, StartDelay: g.Config.StartDelay}
		if g.Config.Protection == arbiter.ProtectVRRP { // each node judges it alone
			one.Witnesses = self
		}
		if s.Failsafe { // without beats, each node would take itself for the only witness
			one.Witnesses = slices.Concat([]notify.Witness{{Node: s.Holder, Boot: cl.Record.Nodes[s.Holder].Boot.Kernel}}, all)
		}
		judged = append(judged, one)
	}
	events := n.events.Verdicts(time.Now(), now, judged)
	if len(events) > 0 && files != nil {
		files.PutIncidents(n.events.Incidents())
	}
	n.send(events...)
}

// witnesses are the nodes that beat. Members come first, since an arbiter may
// be far from the mail server.
func witnesses(cl *snapshot.Cluster) []notify.Witness {
	var members, arbiters []notify.Witness
	for _, n := range cl.Nodes {
		in := cl.Record.Nodes[n.Name]
		switch w := (notify.Witness{Node: n.Name, Boot: in.Boot.Kernel}); {
		case cl.Presence(n.Name) != verdict.IsAlive:
		case n.Arbiter:
			arbiters = append(arbiters, w)
		default:
			members = append(members, w)
		}
	}
	byName := func(a, b notify.Witness) int { return cmp.Compare(a.Node, b.Node) }
	slices.SortFunc(members, byName)
	slices.SortFunc(arbiters, byName)
	return append(members, arbiters...)
}

// Alarm notifies of a new alarm about a group.
func (n *Notifier) Alarm(group, text string) {
	if n != nil {
		n.send(n.events.Alarm(time.Now(), group, text))
	}
}

// Stopped notifies that the daemon has ended.
func (n *Notifier) Stopped() {
	if n != nil {
		n.send(n.events.Stopped(time.Now())...)
	}
}
