package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/substance"
	"github.com/solevip/solevip/internal/tasks"
	"github.com/solevip/solevip/vrrp"
)

// Status is the node's view, for [api.Handler].
func (d *Daemon) Status(ctx context.Context) (api.Status, error) {
	return mailbox.Ask(ctx, d.mailbox, d.status)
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
	j := d.judge(v, s.Quorum)
	for _, g := range d.groups {
		one := v.groupStatus(g, s.Quorum)
		one.Verdict = j.verdict(g, &one)
		s.Groups = append(s.Groups, one)
	}
	s.Problems = d.ownProblems(v, l)
	s.Warnings = problem.Texts(s.Problems)
	s.Outages = v.outages(s.Groups, s.Quorum)
	if d.o.Balancer != nil {
		s.VirtualServers = d.o.Balancer.Status()
	}
	for _, n := range d.o.Nodes {
		s.Nodes = append(s.Nodes, v.machineStatus(n))
	}
	for _, f := range slices.Backward(d.record.Fences) {
		s.Fences = append(s.Fences, fenceStatus(f))
	}
	s.Problems = tasks.Complete(s)
	return s
}

// ownProblems are all that this node finds itself.
func (d *Daemon) ownProblems(v *view, l LedgerStatus) []api.Problem {
	all := slices.Concat(v.fileProblems(), l.problems(), v.moving(), d.alarms.shown(v.now), present(v.ended, d.maintenance.problem(v.now)),
		v.groupProblems(v.obstacles, v.databaseProblems, v.contests), certificateProblems(d.o.Node, d.certificates),
		v.unidentified(), v.barred(), v.leftOff(), v.standby(), v.unrecorded(), v.unreturned(),
		d.otherFiles.Problems(d.o.Node, d.o.nodeNames(), d.record), v.failureProblems(d.o.Node), v.localProblems())
	own := make([]api.Problem, len(all)) // never null in JSON
	for i, p := range all {
		own[i], own[i].ReportedBy = p, d.o.Node
	}
	return own
}

// present leaves out the problems that are zero.
func present(all ...api.Problem) []api.Problem { return slices.DeleteFunc(all, api.Problem.IsZero) }

// ofGroup makes a problem one of a group. Lead names the group, and is put before what is wrong.
func ofGroup(group, lead string, p api.Problem) api.Problem {
	p.Group, p.What = group, lead+": "+p.What
	return p
}

// groupProblems are those that some finders have of any group, sorted by their sentences.
func (v *view) groupProblems(finders ...func(*group) []api.Problem) (out []api.Problem) {
	for _, g := range v.groups {
		for _, find := range finders {
			out = append(out, find(g)...)
		}
	}
	slices.SortStableFunc(out, func(a, b api.Problem) int { return cmp.Compare(a.What, b.What) })
	return out
}

// databaseProblems are those of this node's server behind a group.
func (v *view) databaseProblems(g *group) (out []api.Problem) {
	if g.keeper == nil {
		return nil
	}
	for _, p := range v.databaseWarnings(g, g.keeper.Report()) {
		out = append(out, ofGroup(g.o.Name, "database of "+g.o.Name, p))
	}
	return out
}

// problems are all of the ledger's, with and without a code.
func (l LedgerStatus) problems() []api.Problem {
	// A ledger may fill the deprecated fields with the sentences of its problems.
	coded := problem.Texts(l.Problems)
	plain := func(texts ...string) []api.Problem {
		return problem.FromTexts(slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return text == "" || slices.Contains(coded, text) })...)
	}
	return slices.Concat(plain(l.Problem), l.Problems, plain(l.Warnings...))
}

// whyNoQuorum is the sentence of the first problem, or "".
func (l LedgerStatus) whyNoQuorum() string {
	if all := l.problems(); len(all) > 0 {
		return all[0].String()
	}
	return ""
}

// fileProblems are those of the file that is in force, and that the last reload failed.
func (v *view) fileProblems() []api.Problem {
	out := slices.Concat(problem.FromTexts(v.o.Warnings...), v.o.Problems)
	if refused := v.o.File.Refused; len(refused) > 0 {
		out = append(out, api.Problem{
			Code: problem.FileRefused, Node: v.o.Node,
			What:   fmt.Sprintf("on %s, %s is not in force as it is now, but as it was before: %s", v.o.Node, v.o.File.File, refused[0]),
			Remedy: "correct it, then", Command: problem.Solevip("reload"), RunOn: v.o.Node,
		})
	}
	return out
}

// localProblems are about this node's own machine and network. It publishes them for the others.
func (v *view) localProblems() []api.Problem {
	var out []api.Problem
	if v.watchdog != nil {
		out = v.watchdog.problems(v.o.Node, v.groups)
	}
	out = slices.Concat(out, v.unheard(), v.unsent(), v.mismatches(), v.rivals(), v.outOfReach(), v.halfDetached(), v.stuckHooks(), balancerProblems(v.o.Balancer))
	if v.o.Troubles != nil {
		out = append(out, problem.FromTexts(v.o.Troubles()...)...)
	}
	if v.o.Inspect != nil {
		out = append(out, v.o.Inspect()...)
	}
	return out
}

// barred names the nodes that wait for an operator's word.
func (v *view) barred() (out []api.Problem) {
	for _, n := range v.o.Nodes {
		if v.record.Nodes[n.Name].Barred {
			out = append(out, api.Problem{
				Code: problem.NodeBarred, Node: n.Name, What: n.Name + " was fenced and came back",
				Remedy: "it holds nothing until", Command: problem.Solevip("fence", "unfence", n.Name),
			})
		}
	}
	return out
}

// unheard says why nothing moves though VRRP is silent: its word is a hint, and the ledger shows
// that the holder is well. A holder that still fences or promotes sends no adverts, so it is left
// out.
func (v *view) unheard() (out []api.Problem) {
	for _, g := range v.groups {
		is := g.machine.View()
		holder := is.Group.Holder.Node
		if !g.protected() || holder == v.o.Node || !v.renews(v.now, holder) || !v.record.Up(g.nameIn(v.record)) {
			continue
		}
		for _, r := range g.routers {
			if r.fsm.State() == vrrp.Waiting {
				out = append(out, api.Problem{
					Code: problem.AdvertsUnheard, Group: g.o.Name, Node: v.o.Node,
					What:   fmt.Sprintf("group %s stays where it is: %s renews, but its VRRP adverts are not heard on %s (%s)", g.o.Name, holder, v.o.Node, r.fsm.Why()),
					Remedy: "let IP protocol 112 through",
				})
			}
		}
	}
	return out
}

func (v *view) machineStatus(n Node) api.Machine {
	m := api.Machine{Name: n.Name, Self: n.Name == v.o.Node, Role: "member", BeatAgeMS: -1, FencePathOK: v.paths.ok(n.Name), FencePaths: v.paths[n.Name].status(v.now, n.Name, v.record.Devices[n.Name])}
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
			m.Findings, m.Unfit = v.findingsOf(n.Name), p.Node.AllUnfit()
		}
	}
	return m
}

func (v *view) groupStatus(g *group, quorum bool) api.Group {
	s := api.Group{Name: g.o.Name, Protection: string(g.o.Protection), Addresses: g.o.Addresses, Members: g.members, Reads: g.o.Reads}
	s.Checks, s.Database = g.checkStatus(), v.databaseStatus(g)
	name := g.nameIn(v.record)
	ledger := v.agreed(g)
	is := g.machine.View()
	role, why := v.roleOf(g)
	s.Role = role
	s.SetReason(why)
	if g.o.Member {
		s.Up = is.Up
		if name != g.o.Name {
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
	s.Unprotected, s.Blocked = problem.Texts(v.unprotected(g)), v.blocked(ledger).String()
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
func (v *view) unrecorded() (out []api.Problem) {
	if !v.record.KnowsAddresses() {
		return nil
	}
	for _, name := range v.record.Unrecorded() {
		g := v.record.Groups[name]
		node := cmp.Or(g.Suspect.Node, g.Holder.Node)
		if g.Suspect.IsZero() && v.renews(v.now, node) {
			continue
		}
		out = append(out, api.Problem{
			Code: problem.AddressesUnrecorded, Group: name, Node: node,
			What:   fmt.Sprintf("the ledger doesn't know which addresses %s has, or had, as group %s, and until it does, no group can be taken that was free before", node, name),
			Remedy: "start " + node + ", or, if it is certainly off", Command: problem.Solevip("fence", "confirm", node),
		})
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
		f.Operator, f.Reason = problem.Attestor(f.Method), f.Detail
	}
	why := f.Why()
	first := why.First()
	return api.Fence{
		Code: first.Code, Remedy: first.Remedy(f.Target.Node), Causes: why,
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
	defer d.mailbox.Post(func(time.Duration) { delete(d.watchers, poke) })
	d.mailbox.Post(func(time.Duration) { d.watchers[poke] = true })
	for last := ""; ; {
		select {
		case d.watching <- struct{}{}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		began := time.Now()
		s, err := d.Status(ctx)
		key := substance.Of(s)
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
		case <-d.mailbox.Context().Done():
			return mailbox.ErrStopped
		}
	}
}
