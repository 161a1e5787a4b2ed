package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

var (
	// unfenceable problems are a node's, and the daemon repeats them for each of its groups.
	unfenceable = []api.Code{
		problem.FencePathBroken, problem.NoFenceDevice, problem.NotProvedOff, problem.NodeAwaited, problem.FormerDaemon, problem.PrimaryStranded,
	}
	// detailed problems name a device's error or an address, which a verdict does not.
	detailed = []api.Code{problem.FencePathBroken, problem.NoRouteToClients, problem.GatewayStale}
	// absences say no more of a node than that it is out of service.
	absences = []api.Code{problem.NodeSilent, problem.NodeFenced, problem.NodeOutOfService, problem.NodeNotJoined, problem.NodeLeftOff, problem.NoSpareVote}
)

// report makes findings of a status's verdicts and problems, and says each thing once.
type report struct {
	api.Status
	told   []string // sentences that the command has shown already
	others []NodeState
}

// subject is what two problems have in common when they say the same.
type subject struct {
	code        api.Code
	node, group string
}

func (r report) findings() []Finding {
	causes := map[subject]bool{}
	for _, g := range r.Groups {
		c := g.Verdict.Cause
		causes[subject{c.Code, c.Node, g.Name}], causes[subject{c.Code, c.Node, ""}] = true, true
	}
	var rest []api.Problem
	disabled := map[subject]bool{}
	for _, p := range r.Problems {
		detail := slices.Contains(detailed, p.Code) && p.ReportedBy != ""
		switch s := (subject{p.Code, p.Node, p.Group}); {
		case r.saidElsewhere(p):
		case causes[s] && !detail:
			disabled[s] = disabled[s] || r.level(p) == Problem
		default:
			rest = append(rest, p)
		}
	}
	details := slices.Concat(contested(r.Groups), r.ineligible(), databases(r.Node, r.Groups), r.lines(rest))
	return append(r.verdicts(details, disabled), details...)
}

func (r report) level(p api.Problem) Level {
	if p.Code == problem.CheckFailing || p.ReportedBy == r.Node && p.Code.Row().Severity == problem.BarsTakeover {
		return Problem
	}
	return Warning
}

func (r report) nodeState(node string) NodeState {
	if i := slices.IndexFunc(r.others, func(o NodeState) bool { return o.Node == node }); i >= 0 {
		return r.others[i]
	}
	return NodeState{}
}

// absence reports whether a problem only says that a node is out of service, as its own line does.
func (r report) absence(p api.Problem) bool {
	return r.nodeState(p.Node).Summary != "" && slices.Contains(absences, p.Code)
}

// saidElsewhere reports whether another finding has a problem, or makes it moot.
func (r report) saidElsewhere(p api.Problem) bool {
	own, other := p.ReportedBy == r.Node, r.nodeState(p.Node)
	switch p.Code {
	case problem.NoQuorum:
		return !r.Quorum && (own || p.ReportedBy == "")
	case problem.VoterUnreachable:
		blocked := func(f Finding) bool { return f.Code == problem.PortBlocked }
		return other.Gone || slices.ContainsFunc(r.others, func(o NodeState) bool {
			return (o.Node == p.Node || p.Node == r.Node) && slices.ContainsFunc(o.Findings, blocked)
		})
	case problem.AddressContested:
		return own
	case problem.FenceUnverified:
		return other.Gone // its test has to wait
	case problem.FencePathBroken:
		return other.Summary == problem.NodeFenced || own && has(other.Findings, p)
	}
	certificate := slices.ContainsFunc(r.Certificates, func(c api.Certificate) bool { return c.Section == p.Device && c.Warning != "" })
	return r.absence(p) || own && (certificate || slices.Contains(r.told, p.String()) || ofServer(r.Groups, p))
}

// has reports whether some finding is about the same problem.
func has(found []Finding, p api.Problem) bool {
	return slices.ContainsFunc(found, func(f Finding) bool { return f.Code == p.Code && f.Node == p.Node })
}

// lines are the findings of problems. Groups that suffer from the same node share one.
func (r report) lines(all []api.Problem) (out []Finding) {
	var shared byGroups
	for _, p := range all {
		f := Of(r.level(p), r.about(p), p)
		if p.Group != "" && slices.Contains(unfenceable, p.Code) {
			shared.addAlike(p.Group, f, Finding{Code: p.Code, Node: p.Node, RunOn: p.ReportedBy})
		} else {
			out = append(out, f)
		}
	}
	return append(shared.findings(), out...)
}

func (r report) about(p api.Problem) string {
	switch node := cmp.Or(p.ReportedBy, p.Node, r.Node); {
	case p.Group != "":
		return "group " + p.Group
	case node != r.Node:
		return "peer " + node
	}
	return "daemon"
}

// ineligible finds the groups that this node could not hold, where no verdict or check says so.
func (r report) ineligible() []Finding {
	var all byGroups
	for _, g := range r.Groups {
		said := g.Verdict.Cause.Node == r.Node || slices.ContainsFunc(g.Checks, func(c api.Check) bool {
			return c.Failing && c.Weight == 0
		})
		isIneligible := g.Role == "fault" && !g.CanTakeOver(r.Node) && !r.IsLeftOutOfReaders(g)
		if isIneligible && !said && g.Verdict.State != api.StateDown {
			all.add(g.Name, fault(Warning, problem.NodeIneligible, "", "this node can't take over now: "+g.Reason, "").of(r.Node))
		}
	}
	return all.findings()
}

// verdicts has a finding for each verdict, which groups share.
func (r report) verdicts(details []Finding, disabled map[subject]bool) (out []Finding) {
	var first []api.Group
	names := map[api.Verdict][]string{}
	for _, g := range r.Groups {
		if g.Verdict.State == "" || g.Verdict.Cause.Code == problem.NoQuorum && !r.Quorum { // the daemon's line has that
			continue
		}
		if names[alike(g.Verdict)] = append(names[alike(g.Verdict)], g.Name); len(names[alike(g.Verdict)]) == 1 {
			first = append(first, g)
		}
	}
	for _, g := range first {
		f, cause := r.verdict(g.Verdict, names[alike(g.Verdict)]), g.Verdict.Cause
		if disabled[subject{cause.Code, cause.Node, g.Name}] {
			f.Level = Problem
		}
		if r.absence(cause) || has(details, cause) || has(r.nodeState(cause.Node).Findings, cause) {
			f.Remedy, f.Command, f.RunOn = "", "", ""
		}
		out = append(out, f)
	}
	return out
}

// alike is a verdict without what names its group.
func alike(v api.Verdict) api.Verdict {
	v.Cause.Group, v.Cause.Remedy, v.Cause.Command = "", "", ""
	return v
}

var verdictLevels = map[api.State]Level{api.StateReady: OK, api.StateNoFailover: Warning, api.StateDown: Problem}

func (r report) verdict(v api.Verdict, names []string) Finding {
	who, verb := names[0], "is"
	if len(names) > 1 {
		who, verb = fmt.Sprintf("%s and %d more", who, len(names)-1), "are"
	}
	if v.State == api.StateNoFailover && r.absence(v.Cause) {
		v.Cause.What = "see peer " + v.Cause.Node
	}
	f := Of(cmp.Or(verdictLevels[v.State], Unknown), aboutGroups(names), v.Cause)
	f.What = v.Text(who, verb)
	return f
}
