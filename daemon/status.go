package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// Status is the node's view, for [api.Handler].
func (d *Daemon) Status(ctx context.Context) (api.Status, error) {
	return ask(ctx, d.background, d.status)
}

func (d *Daemon) status(now time.Duration) api.Status {
	v := d.view(now)
	s := api.Status{
		Node: d.o.Node, Cluster: d.o.Cluster, Version: d.o.Version, Configuration: d.o.File,
		Nodes: []api.Machine{}, Groups: []api.Group{}, Fences: []api.Fence{},
		Certificates: d.certificates, Maintenance: d.maintenance.status(now), Upgrade: v.upgrade(), Sealed: d.record.Sealed(),
	}
	s.Configuration.InForce = d.ready
	s.History = d.publisher.changesOf(d.record.History)
	var l LedgerStatus
	if d.o.Ledger != nil {
		l = d.o.Ledger.Status()
		s.Leader, s.Quorum, s.OtherLedger = l.Leader, l.Quorum, l.Other
	}
	if h, ok := d.o.Ledger.(Host); ok {
		s.Served = h.Served()
	}
	for _, g := range d.groups {
		s.Groups = append(s.Groups, v.groupStatus(g, s.Quorum))
	}
	s.Problems = d.ownProblems(v, s, l)
	s.Warnings = problem.Texts(s.Problems)
	if d.o.Balancer != nil {
		s.VirtualServers = d.o.Balancer.Status()
	}
	for _, n := range d.o.Nodes {
		s.Nodes = append(s.Nodes, v.machineStatus(n))
	}
	for _, f := range slices.Backward(d.record.Fences) {
		s.Fences = append(s.Fences, fenceStatus(f))
	}
	return s
}

// ownProblems are all that this node finds itself.
func (d *Daemon) ownProblems(v *view, s api.Status, l LedgerStatus) []api.Problem {
	texts := problem.FromTexts
	all := slices.Concat([]api.Problem{}, texts(d.o.Warnings...), d.o.Problems, texts(v.refusedFile()...), l.problems(), texts(v.moving()...), texts(d.alarms.shown(v.now)...))
	if v.ended != "" {
		all = append(all, texts(v.ended)...)
	}
	if m := s.Maintenance; m != nil {
		all = append(all, texts(fmt.Sprintf("maintenance by %s (%s): nobody is fenced, and nothing that needs a fence is taken over; to end it sooner: solevip maintenance off", m.Operator, m.Reason))...)
	}
	all = append(all, texts(slices.Concat(s.Dangers(), v.unidentified(), v.barred(), v.leftOff(), v.standby(), v.unrecorded(), v.unreturned(),
		d.otherFiles.warnings(d.o.Node, d.o.Nodes, d.record))...)...)
	all = append([]api.Problem{}, slices.Concat(all, v.localProblems())...)
	for i := range all {
		all[i].ReportedBy = d.o.Node
	}
	return all
}

// problems are all of the ledger's, with and without a code.
func (l LedgerStatus) problems() []api.Problem {
	var first []api.Problem
	if l.Problem != "" {
		first = problem.FromTexts(l.Problem)
	}
	all := slices.Concat(first, l.Problems, problem.FromTexts(l.Warnings...))
	// A ledger may fill the deprecated fields with the sentences of its problems.
	coded := problem.Texts(l.Problems)
	return slices.DeleteFunc(all, func(p api.Problem) bool {
		return p.Code == problem.Other && !slices.Contains(l.Problems, p) && slices.Contains(coded, p.What)
	})
}

// refusedFile warns that the last reload failed.
func (v *view) refusedFile() []string {
	if refused := v.o.File.Refused; len(refused) > 0 {
		return []string{fmt.Sprintf("%s is not in force as it is now, but as it was before: %s; correct it, then: solevip reload", v.o.File.File, refused[0])}
	}
	return nil
}

// localProblems are about this node's own machine and network. It publishes them for the others.
func (v *view) localProblems() []api.Problem {
	var texts []string
	if v.watchdog != nil {
		texts = v.watchdog.warnings(v.o.Node, v.groups)
	}
	out := problem.FromTexts(slices.Concat(texts, v.unheard(), v.unsent(), v.mismatches(), v.rivals(), v.outOfReach(), v.detachWarnings(), v.stuckHooks())...)
	out = append(out, balancerProblems(v.o.Balancer)...)
	if v.o.Troubles != nil {
		out = append(out, problem.FromTexts(v.o.Troubles()...)...)
	}
	if v.o.Inspect != nil {
		out = append(out, v.o.Inspect()...)
	}
	return out
}

// barred names the nodes that wait for an operator's word.
func (v *view) barred() []string {
	var out []string
	for _, n := range v.o.Nodes {
		if v.record.Nodes[n.Name].Barred {
			out = append(out, fmt.Sprintf("%s was fenced and came back; it holds nothing until: solevip fence unfence %s", n.Name, n.Name))
		}
	}
	return out
}

// unheard says why nothing moves though VRRP is silent: its word is a hint, and the ledger shows
// that the holder is well. A holder that still fences or promotes sends no adverts, so it is left
// out.
func (v *view) unheard() []string {
	var out []string
	for _, g := range v.groups {
		is := g.machine.View()
		holder := is.Group.Holder.Node
		if !g.protected() || holder == v.o.Node || !v.renews(v.now, holder) || !v.record.Up(g.nameIn(v.record)) {
			continue
		}
		for _, r := range g.routers {
			if r.fsm.State() == vrrp.Waiting {
				out = append(out, fmt.Sprintf("group %s stays where it is: %s renews, but its VRRP adverts are not heard here (%s); let IP protocol 112 through",
					g.o.Name, holder, r.fsm.Why()))
			}
		}
	}
	return out
}

func (v *view) machineStatus(n Node) api.Machine {
	m := api.Machine{Name: n.Name, Role: "member", BeatAgeMS: -1, FencePathOK: v.paths.ok(n.Name), FencePaths: v.paths[n.Name].status(v.now, v.record.Devices[n.Name])}
	if n.Arbiter {
		m.Role = "arbiter"
	}
	own := v.watchdog
	if n.Name != v.o.Node {
		own = nil
	}
	m.Watchdog = watchdogStatus(v.record.Nodes[n.Name].Watchdog, own)
	m.Voter = v.health.votes(n.Name)
	if p, ok := v.pulses[n.Name]; ok {
		m.BeatAgeMS, m.Fenced = (v.now - p.At).Milliseconds(), p.Node.Fenced
		m.Barred, m.Standby = p.Node.Barred, v.record.Nodes[n.Name].Standby
		_, m.Returned = v.formerBoot(n.Name)
		m.Silent = v.now >= v.silentAt(n.Name)
		m.Boot = p.Node.Boot.Kernel + "/" + p.Node.Boot.Incarnation
		if n.Name != v.o.Node && !m.Silent && !m.Fenced {
			m.Findings, m.Unfit = decodeFindings(v.record.Findings[n.Name]), p.Node.AllUnfit()
		}
	}
	return m
}

func (v *view) groupStatus(g *group, quorum bool) api.Group {
	s := api.Group{Name: g.o.Name, Protection: string(g.o.Protection), Addresses: g.o.Addresses, Members: g.members, Reads: g.o.Reads}
	s.Checks, s.Database = g.checkStatus(), v.databaseStatus(g)
	name := g.nameIn(v.record)
	ledger := v.record.Groups[name]
	is := g.machine.View()
	role, why := v.roleOf(g)
	s.Role = role
	s.SetReason(why)
	if g.o.Member {
		s.Up = is.Up
		if name == g.o.Name {
			ledger = is.Group
		} else {
			s.KnownAs = name
		}
	}
	if r := g.activeRouter(v.o.Nodes); r != nil && !g.protected() && is.Role != claim.Holder {
		s.Holder = r.active
		if s.Role == string(claim.Backup) && g.unfit == "" && g.elsewhere() {
			s.SetReason(api.Problem{Code: problem.ReasonVRRPBackup, What: fmt.Sprintf("%s is active at priority %d", r.active, r.atPrio)})
		}
	}
	if !ledger.Holder.IsZero() {
		s.Holder = ledger.Holder.Node
	}
	if ledger.Data.IsDetached() {
		s.KeptFor = ledger.Data.Writer
	}
	s.Held = v.held(g, s.Holder, quorum)
	s.Epoch, s.Suspect, s.Next = ledger.Epoch, ledger.Suspect.Node, ledger.Next
	s.Unprotected, s.Blocked = v.unprotected(g), v.blocked(ledger)
	s.Contested, s.Instances = g.contested(), g.instances()
	v.describeNetwork(g, &s)
	s.Evidence, s.Previous = string(ledger.Evidence), ledger.Previous
	s.Since = wallTime(cmp.Or(ledger.At, g.passed.at))
	if is.Deadline > v.now {
		s.DeadlineMS = (is.Deadline - v.now).Milliseconds()
	}
	return s
}

// instances are the group's virtual routers here.
func (g *group) instances() (out []api.Instance) {
	for i, r := range g.routers {
		out = append(out, api.Instance{Name: g.o.Instances[i].Name, Priority: int(r.fsm.Priority())})
	}
	return out
}

// nameIn is the name by which the ledger knows a group: the former one, while the file was changed
// on some nodes only.
func (g *group) nameIn(r arbiter.Record) string {
	if g.o.Protection == arbiter.ProtectVRRP {
		return g.o.Name
	}
	return g.config.Shared.Near(r, g.o.Name, g.config.Addresses).NameOf(g.o.Name, g.config.Addresses, g.config.Others)
}

// upgrade says how far the ledger's upgrade is; nil when all is in force that this program knows.
func (v *view) upgrade() *api.Upgrade {
	var nodes []string
	for _, n := range v.o.Nodes {
		nodes = append(nodes, n.Name)
	}
	if behind := v.record.Behind(nodes); v.known && v.record.Version < arbiter.Version {
		return &api.Upgrade{Version: v.record.Version, To: arbiter.Version, WaitsFor: behind}
	}
	return nil
}

// unrecorded warns of groups of which the ledger doesn't know the addresses. A holder records them
// with its first beat after an upgrade, so whoever hasn't is down, or has another file.
func (v *view) unrecorded() []string {
	if !v.record.KnowsAddresses() {
		return nil
	}
	var out []string
	for _, name := range v.record.Unrecorded() {
		g := v.record.Groups[name]
		node := cmp.Or(g.Suspect.Node, g.Holder.Node)
		if g.Suspect.IsZero() && v.renews(v.now, node) {
			continue
		}
		out = append(out, fmt.Sprintf("the ledger doesn't know which addresses %s has, or had, as group %s, and until it does, no group can be taken that was free before; start %s, or, if it is certainly off: solevip fence confirm %s",
			node, name, node, node))
	}
	return out
}

// roleOf is this node's part in a group, and why.
func (v *view) roleOf(g *group) (role string, why api.Problem) {
	is := g.machine.View()
	switch {
	case v.o.Arbiter:
		return "arbiter", api.Problem{Code: problem.ReasonVotesOnly, What: "this node only votes"}
	case !g.o.Member:
		return string(claim.Backup), api.Problem{Code: problem.ReasonNotAMember, What: "this node may not hold the group"}
	case g.unfit == "" || is.Role != claim.Backup && is.Role != claim.Fault:
	case g.unfitCode == problem.ReasonStartDelay:
		return string(claim.Backup), g.whyUnfit()
	case is.Role == claim.Backup:
		return string(claim.Fault), g.whyUnfit()
	}
	return string(is.Role), is.Cause
}

// wallTime is a wall clock's reading, for people; "" for 0.
func wallTime(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}

func fenceStatus(f arbiter.Fence) api.Fence {
	if f.Evidence == arbiter.OperatorAttested && f.Operator == "" { // an attestation is no order, and has no device
		f.Operator, f.Reason = strings.TrimPrefix(f.Method, "operator "), f.Detail
	}
	return api.Fence{
		Target: f.Target.Node, Boot: f.Target.Kernel, By: f.By.Node, Group: f.Group, Epoch: f.Epoch, Method: f.Method,
		Outcome: f.Outcome, Evidence: string(f.Evidence), Detail: f.Detail, Operator: f.Operator, Reason: f.Reason,
		State: string(f.State), At: wallTime(f.At), Times: f.Times, First: wallTime(f.First),
	}
}

// watchers are those of the status.
type watchers map[chan struct{}]bool

// wake has each look at the status.
func (w watchers) wake() {
	for one := range w {
		select {
		case one <- struct{}{}:
		default:
		}
	}
}

// maxWatchRest bounds the pause after a watcher's turn. The pause keeps all watchers together to
// about a quarter of a processor, which the daemon takes at real-time priority.
const maxWatchRest = 25 * time.Millisecond

// Watch hands each a status now and whenever something but an age or a deadline changed, until ctx
// or the daemon ends, or each fails.
func (d *Daemon) Watch(ctx context.Context, each func(api.Status) error) error {
	poke := make(chan struct{}, 1)
	defer d.post(func(time.Duration) { delete(d.watchers, poke) })
	d.post(func(time.Duration) { d.watchers[poke] = true })
	for last := ""; ; {
		select {
		case d.watching <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		began := time.Now()
		s, err := d.Status(ctx)
		key := substance(s)
		time.AfterFunc(min(3*time.Since(began), maxWatchRest), func() { <-d.watching })
		if err != nil {
			return err
		}
		if key != last {
			last = key
			if err := each(s); err != nil {
				return err
			}
		}
		select {
		case <-poke:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-d.life.Done():
			return errStopped
		}
	}
}
