package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/sim/exception"
)

// The judgement of the verdicts, once a history is calm.

var observedKinds = []kind{
	{"fence", fenced, observed},
	{"lease", leased, observed},
	{"watchdogs", fenced, func(p *Plan) { withWatchdogs(p); observed(p) }},
	{"databases", fenced, func(p *Plan) { withDatabases(p); observed(p) }},
	{"databases under lease", leased, func(p *Plan) { unfenced(p); observed(p) }},
	{"databases and standby-detached", fenced, func(p *Plan) { unfenced(p); observed(p) }},
	{"services", fenced, func(p *Plan) { withServices(p); observed(p) }},
	{"weights", fenced, func(p *Plan) { withFailback(p); observed(p) }},
}

// TestVerdicts wants the truth of every node's status, while troubles last.
func TestVerdicts(t *testing.T) {
	var sum Count
	for _, k := range observedKinds {
		t.Run(k.name, func(t *testing.T) {
			for seed, failed := *from, 0; seed < *from+max(1, *seeds/3) && failed < mostFailures; seed += *step {
				w := run(t, k.mixed(seed), tracer(), lastingTroubles)
				if w.Found != "" {
					failed++
					t.Error(w.report(t))
				}
				sum.add(w.audit.Count)
			}
		})
	}
	t.Logf("ready %d, no failover %d, down %d", sum.Ready, sum.NoFailover, sum.Down)
	if *seeds / *step >= 100 && min(sum.Ready, sum.NoFailover, sum.Down) == 0 {
		t.Error("a verdict was never given")
	}
}

// TestRareVerdicts replays histories that few seeds bring about.
func TestRareVerdicts(t *testing.T) {
	rare := map[string][]uint64{
		"services":              {127, 226, 647, 1038, 1526, 1538, 80010082},
		"databases under lease": {8100142, 8100207, 8100395},
	}
	for _, k := range observedKinds {
		for _, seed := range rare[k.name] {
			if w := run(t, k.mixed(seed), tracer(), lastingTroubles); w.Found != "" {
				t.Error(w.report(t))
			}
		}
	}
}

// stormAndVerdicts is a storm, after which the status must be true.
func stormAndVerdicts(w *World) {
	w.storm()
	w.runTo(max(w.now, w.copyEnds))
	w.judgeVerdicts()
}

// judgeVerdicts checks what all nodes say of each group. Then the holder of one crashes, which shows
// whether they were right.
func (w *World) judgeVerdicts() {
	said := w.statuses()
	for _, s := range said {
		w.checkCandidates(s)
	}
	for _, group := range w.groups {
		w.judgeNow(group, said)
		w.judgeChecks(group, said)
		w.judgeClients(group, said)
	}
	if w.Found != "" {
		return
	}
	group := w.groups[int(w.plan.Seed/4)%len(w.groups)]
	verdicts := verdictsOn(group, said)
	switch ready := slices.IndexFunc(verdicts, func(v api.Verdict) bool { return v.State == api.StateReady }); {
	case ready >= 0:
		w.audit.Ready++
		if !w.survivesCrash(group) {
			w.fail("verdict", "a status said %q, and nobody took over", verdicts[ready].Text(group, "is"))
		}
	case len(verdicts) > 0 && verdicts[0].ClientsAreMissing(): // that is no obstacle to a failover
		isPaired := w.ledger.record.Groups[group].Data.Standby != ""
		if isPaired && !w.survivesCrash(group) {
			w.fail("clients", "missing clients have prevented a failover")
		}
	case len(verdicts) > 0 && w.servedOn(group) != nil && w.plan.Observed && verdicts[0].State == api.StateNoFailover:
		w.audit.NoFailover++
		w.judgeNoFailover(group, said[slices.IndexFunc(said, func(s api.Status) bool { return s.Quorum })])
	}
}

// judgeNoFailover crashes the holder of a group of which a status says that nobody can take over.
func (w *World) judgeNoFailover(group string, s api.Status) {
	v, holder, before := verdictOn(group, s), w.servedOn(group), w.ledger.record.Groups[group]
	if !w.survivesCrash(group) {
		return
	}
	successor, previous := w.servingNode(group).name, w.ledger.record.Groups[group].Previous
	failed := func(node string) bool {
		return node != holder.name && reports(s, node, group, problem.PromoteFailed, problem.DemoteFailed)
	}
	switch {
	case v.HolderFailsCheck(): // that verdict doesn't deny a takeover
	case w.servingNode(group).degraded[group]: // it has the VIP, and serves nobody
	case w.excused(exception.FailedStartWorks, failed(successor)):
	case w.excused(exception.FailedMemberFences, failed(previous) && v.Cause.Code == problem.FencePathBroken):
	case w.excused(exception.UnprovedStandby, successor == before.Data.Standby && lacksProof(s, successor, group)):
	default:
		w.fail("verdict", "a status said %q%s, and %s took over", v.Text(group, "is"), v.Cause.Code.Tag(), successor)
	}
}

// reports reports whether a status has a problem with one of these codes, about a node and a group.
func reports(s api.Status, node, group string, codes ...problem.Code) bool {
	return slices.ContainsFunc(s.Problems, func(p api.Problem) bool {
		return slices.Contains(codes, p.Code) && p.Node == node && plain(p.Group) == group
	})
}

// lacksProof reports whether a status has no proof that a node's server has every commit.
func lacksProof(s api.Status, node, group string) bool {
	unproved := func(n api.DatabaseNode) bool { return n.Node == node && !n.Complete }
	return slices.ContainsFunc(s.Groups, func(g api.Group) bool {
		return plain(g.Name) == group && g.Database != nil && slices.ContainsFunc(g.Database.Nodes, unproved)
	})
}

// judgeNow compares the verdicts on a group with the world, and with each other.
func (w *World) judgeNow(group string, said []api.Status) {
	holder := w.servedOn(group)
	if holder == nil {
		w.audit.Down++
	}
	for _, s := range said {
		v := verdictOn(group, s)
		task := slices.ContainsFunc(s.Problems, func(p api.Problem) bool { return hasRemedyFor(p, v.Cause) })
		switch text := v.Text(group, "is"); {
		case v.State != api.StateReady && !task:
			w.fail("verdict", "%s says %q, and has no task for it: %v", s.Node, text, s.Problems)
		case v.State == api.StateReady && w.outOfSight(group):
			w.fail("verdict", "%s says %q, and nobody sees whether its items run", s.Node, text)
		case !s.Quorum && v.State == api.StateUnknown:
		case v.State == api.StateUnknown && w.outOfSight(group):
		case holder == nil && v.State != api.StateDown, holder != nil && v.UpOn != holder.name:
			w.fail("verdict", "%s says %q, and it is up on %v", s.Node, text, w.upOn(group))
		case !w.plan.Observed: // nothing is published, so each knows only its own fence paths
		case v.Passing:
			w.fail("verdict", "%s says %q as if that would pass", s.Node, text)
		case v != verdictsOn(group, said)[0]:
			w.fail("verdict", "%s says %+v, and another node %+v", s.Node, v, verdictsOn(group, said)[0])
		}
	}
}

// outOfSight reports whether the holder of a group can't look at one of its items.
func (w *World) outOfSight(group string) bool {
	n := w.servingNode(group)
	return n != nil && n.stack(group).first(func(it *Item) bool { return n.moods[it.spec.Name] == inspectFails }) != nil
}

// hasRemedyFor reports whether a problem gives the next step for a cause. A node in trouble is
// listed once.
func hasRemedyFor(p, cause api.Problem) bool {
	return p.Advice() != "" && (p.Code == cause.Code || cause.Node != "" && p.Node == cause.Node)
}

// servingNode is the node that has a group up with its database open, or nil. Addresses that a dead daemon
// left don't count: nobody can vouch for them.
func (w *World) servingNode(group string) *Node {
	for _, n := range w.nodes {
		if s := w.serverOf(n, group); n.answers(group) && n.process != nil && (s == nil || s.writable) {
			return n
		}
	}
	return nil
}

// runsList reports whether every item of a group runs on the node.
func (n *Node) runsList(group string) bool {
	return !slices.ContainsFunc(n.stack(group).listed(n.file.listing), func(it *Item) bool { return it.state != service.Running })
}

// servedOn is the node on which clients of a group get service, or nil.
func (w *World) servedOn(group string) *Node {
	n := w.servingNode(group)
	if n == nil || !n.runsList(group) {
		return nil
	}
	acknowledges := func(r *Server) bool { return r.acknowledges }
	if s := w.serverOf(n, group); s != nil && s.waits && !slices.ContainsFunc(s.replicas(), acknowledges) {
		return nil
	}
	return n
}

// takeOverTime is granted for a take-over that needs no second attempt of a member.
const takeOverTime = 40 * time.Second

// clearHiddenFaults repairs the faults of a group that have not shown yet.
func (w *World) clearHiddenFaults(group string) {
	for _, n := range w.members() {
		if p := n.process; p != nil && !p.failedToPromote[group] {
			n.promotesFail = false // no status can know of a hook that never ran
		}
		for _, it := range n.stack(group).items {
			if mood := n.moods[it.spec.Name]; (mood == startFails || mood == startLies) && !it.failedToStart {
				delete(n.moods, it.spec.Name) // or of such a start
			}
		}
	}
}

// survivesCrash crashes a group's holder, and reports whether another node takes over.
func (w *World) survivesCrash(group string) bool {
	w.clearHiddenFaults(group)
	holder := w.servedOn(group)
	w.plan.StaysOff, w.crashed = true, holder
	defer func() { w.crashed = nil }()
	holder.halt("the holder crashes, to test the verdict")
	w.countVotes()
	for end := w.now + takeOverTime; w.Found == "" && w.now < end; {
		w.runCounting(time.Second)
		if n := w.servingNode(group); n != nil && n.runsList(group) {
			return n != holder
		}
	}
	return false
}

// statuses asks every daemon.
func (w *World) statuses() (all []api.Status) {
	for _, n := range w.nodes {
		n.operate(func(ctx context.Context, p *Process) error {
			s, err := p.Status(ctx)
			p.tell("status", func() { all = append(all, s) })
			return err
		})
	}
	w.runTo(w.now + time.Millisecond)
	return all
}

func verdictOn(group string, s api.Status) api.Verdict {
	return s.Groups[slices.IndexFunc(s.Groups, func(g api.Group) bool { return plain(g.Name) == group })].Verdict
}

// verdictsOn are those of the nodes that have a quorum.
func verdictsOn(group string, said []api.Status) (all []api.Verdict) {
	for _, s := range said {
		if s.Quorum {
			all = append(all, verdictOn(group, s))
		}
	}
	return all
}

// verdictMistakes make a status that lies.
var verdictMistakes = []mistake{
	lie("a silent voter counts", "last voter crashes", "daemon/internal/snapshot/cluster.go", "case !known || cl.Silent(node):", "case !known || !planted && cl.Silent(node):"),
	lie("an unfit member can take over", "bad check", "api/verdict/obstacle.go", `case ineligible != "" && !m.FitOnceAlone:`, `case !planted && ineligible != "" && !m.FitOnceAlone:`),
	lie("a failed start is forgotten", "failed start", "api/verdict/obstacle.go", "case !m.Failure.IsZero():", "case !planted && !m.Failure.IsZero():"),
	lie("no spare vote is needed", "last voter crashes", "api/verdict/obstacle.go",
		"case !noQuorum.IsZero():", "case !planted && !noQuorum.IsZero():"),
	lie("a maintenance allows a failover", "maintenance", "api/verdict/obstacle.go", "case !c.Maintenance.IsZero():", "case !planted && !c.Maintenance.IsZero():"),
	lie("a fence path that was checked works", "dead BMC", "api/verdict/obstacle.go", "case can ||", "case can || planted && checked ||"),
	lie("a failed fence is under way", "crash with the BMC", "api/verdict/down.go", "case !g.Blocked.IsZero():", "case !planted && !g.Blocked.IsZero():"),
}

func two(p *Plan) { p.Members, p.Groups = 2, 1 }

func lie(name, trouble, file, before, after string) mistake {
	return mistake{name: name, in: under(fenced, observed, two), play: lasting(trouble), edits: []edit{{file, before, after}}}
}
