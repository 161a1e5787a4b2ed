package daemon

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/verdict"
	"github.com/solevip/solevip/notify"
)

// notices finds what is new for those who want to be notified, and hands it on. What makes an event
// is package notify's; who is told is up to whoever made the daemon. It belongs to the loop.
type notices struct {
	*notify.Teller
	tell func(notify.Event) // never blocks

	groups  map[string]api.Group // as last looked at
	fences  []arbiter.Fence      // likewise
	known   bool                 // a record came
	old     bool                 // and the machines have seen it: what the ledger says from now on is new
	ended   api.Problem
	judgeAt time.Duration // when the verdicts are looked at next
}

func newNotices(o Options) *notices {
	if o.Notify == nil {
		return nil
	}
	life := strconv.FormatInt(time.Now().UnixMilli(), 36)
	n := &notices{Teller: notify.NewTeller(o.Cluster, o.Node, life), tell: o.Notify, groups: map[string]api.Group{}}
	n.Resume(rundir.ReadIncidents(o.RunDir, o.groupNames()))
	return n
}

// know takes over what a former process told: a successor is no news.
func (n *notices) know(l *rundir.Handover) {
	if n == nil || l == nil {
		return
	}
	for name, e := range l.Groups {
		if e.Notified.Name != "" {
			n.groups[name] = e.Notified
			n.Know(e.Notified)
		}
	}
}

func (n *notices) send(events ...notify.Event) {
	for _, e := range events {
		n.tell(e)
	}
}

// group looks at a group after a step.
func (n *notices) group(v *view, g *group) {
	if n == nil || g.unfitCode == problem.ReasonChecksPending { // what begins as unknown is no fault yet
		return
	}
	was, looked := n.groups[g.o.Name]
	in := g.machine.View().Group
	role, why := v.roleOf(g)
	f := api.Group{
		Name: g.o.Name, Role: role, Epoch: in.Epoch, Holder: in.Holder.Node, Previous: in.Previous, Evidence: string(in.Evidence),
	}
	if f.Holder == v.o.Node || f.Holder == "" && in.Suspect.Node == v.o.Node {
		f.Blocked = v.blocked(in).String() // every node sees it; the holder tells, or else the suspect
	}
	if looked && was.Same(f) {
		return
	}
	n.groups[g.o.Name] = f
	f.SetReason(why)
	f.Instances = g.instances()
	n.send(n.Group(time.Now(), f)...)
}

// ledger looks at a record.
func (n *notices) ledger(r arbiter.Record) {
	if n == nil || n.known && slices.Equal(n.fences, r.Fences) {
		return
	}
	n.known, n.fences = true, r.Fences
	var ended []api.Fence
	for _, f := range r.Fences {
		if f.State != arbiter.FenceOpen && !f.OfFormer() {
			ended = append(ended, fenceStatus(f))
		}
	}
	n.send(n.Ended(time.Now(), ended)...)
}

// delivered says that the machines have seen a record.
func (n *notices) delivered() {
	if n != nil {
		n.old = true
	}
}

// maintenance tells of one that an operator of this node began or ended, unless it is older than
// the daemon.
func (n *notices) maintenance(self string, m arbiter.Maintenance) {
	if n != nil && n.old && m.By == self {
		n.send(n.Maintenance(time.Now(), m.On, m.Operator, m.Reason, m.For()))
	}
}

// state looks at what no single event changes.
func (n *notices) state(v *view) {
	if n == nil {
		return
	}
	for _, g := range v.groups {
		n.send(n.Unprotected(time.Now(), g.o.Name, problem.Texts(v.unprotected(g)))...)
	}
	if v.o.Ledger != nil {
		n.send(n.Quorum(time.Now(), v.health.Quorum, v.health.whyNoQuorum())...)
	}
	if v.ended != n.ended {
		n.ended = v.ended
		n.send(n.Alarm(time.Now(), "", v.o.Node+" has stopped holding and claiming groups: "+v.ended.String()))
	}
}

// judgePause is the least time between two looks at the verdicts, for each group.
const judgePause = 2 * time.Millisecond

// notifyVerdicts looks at the same verdicts as the status. A daemon that is about to end doesn't.
func (d *Daemon) notifyVerdicts(now time.Duration) {
	n := d.notices
	if n == nil || now < n.judgeAt || d.stopping || d.leaving != nil {
		return
	}
	n.judgeAt = now + time.Duration(len(d.groups))*judgePause
	v := d.view(now)
	all, self := v.witnesses(), []notify.Witness{{Node: d.o.Node}}
	j := d.judge(v, v.health.Quorum)
	judged := make([]notify.Judged, 0, len(d.groups))
	for _, g := range d.groups {
		if g.left {
			continue
		}
		s := v.groupStatus(g, v.health.Quorum)
		one := notify.Judged{Group: s.Name, Epoch: s.Epoch, Verdict: j.verdict(g, &s), Witnesses: all, StartDelay: g.o.StartDelay}
		if g.o.Protection == arbiter.ProtectVRRP { // each node has its own view of it
			one.Witnesses = self
		}
		judged = append(judged, one)
	}
	events := n.Verdicts(time.Now(), now, judged)
	if len(events) > 0 && d.files != nil {
		d.files.PutIncidents(n.Incidents())
	}
	n.send(events...)
}

// witnesses are the nodes that beat and know of verdicts. Members come first, since an arbiter may
// be far from the mail server.
func (v *view) witnesses() []notify.Witness {
	var members, arbiters []notify.Witness
	for _, n := range v.o.Nodes {
		in := v.record.Nodes[n.Name]
		switch w := (notify.Witness{Node: n.Name, Boot: in.Boot.Kernel}); {
		case v.presence(n.Name) != verdict.IsAlive || n.Name != v.o.Node && in.Knows < firstWithVerdicts:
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

// firstWithVerdicts is the version of the ledger that came with the first release that has verdicts.
const firstWithVerdicts = 3

// alarm tells of one about a group that wasn't there before.
func (n *notices) alarm(group, text string) {
	if n != nil {
		n.send(n.Alarm(time.Now(), group, text))
	}
}

// end is the last word.
func (n *notices) end() {
	if n != nil {
		n.send(n.Stopped(time.Now())...)
	}
}
