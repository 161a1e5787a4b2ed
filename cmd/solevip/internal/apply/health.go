package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// area says what a fault costs. A step that needs one area also needs those before it.
type area int

const (
	areaQuorum area = iota
	areaService
	areaFailover
	// areaMember stops no step. It shows that a member gets worse while no failover is possible anyway.
	areaMember
)

// subject identifies a fault, whichever node reports it in whichever words.
type subject struct {
	what        string
	node, group string
	detail      string // a device, a check or the reporting node
}

// fault is something that is wrong in a node's status.
type fault struct {
	subject
	area area
	text string
	// passing says that the cluster is at work to end it.
	passing bool
	// outage says that a group is known to be down.
	outage bool
}

// voterProblems mean that the ledger lacks a vote, although every node may renew its lease.
var voterProblems = []api.Code{
	problem.VoterUnreachable, problem.NodeJoining, problem.LedgerDiskNew, problem.LedgerDiskPutBack,
	problem.LedgerDiskFailed, problem.LedgerDiskStalled, problem.ArbiterUnreachable, problem.EtcdMemberUnreachable,
}

// chosenCauses prevent a failover by the operator's choice, or only until every node has the new file.
var chosenCauses = []api.Code{problem.OnlyMember, problem.VRRPUnknown, problem.OtherFile, problem.ReasonNoSuccessor}

// health is the state of a cluster, as a later one is compared with it.
type health struct {
	faults []fault
	// working has the fence paths and database servers that work. One that never did is no fault
	// here: either it is not set up yet, or a verdict names it.
	working map[subject]string // with the text of its loss
}

// assess reads the statuses of the nodes that must be running. It ignores what they say of absent nodes.
func assess(nodes []*node, absent []string) health {
	h := health{working: map[subject]string{}}
	for _, n := range nodes {
		if !n.isRunning() {
			h.add(subject{what: "daemon", node: n.name}, areaQuorum, "the daemon on %s is not responding", n.name)
			continue
		}
		h.assessLedger(*n.status, absent)
		for _, g := range n.status.Groups {
			h.assessGroup(*n.status, g, absent, isGainingDatabase(nodes, g.Name))
		}
	}
	return h
}

// isGainingDatabase reports whether only some nodes have a group's new database in their files. Those
// can't tell that it awaits db init before the holder has it too.
func isGainingDatabase(nodes []*node, group string) bool {
	var with, without bool
	for _, n := range filter(nodes, (*node).isRunning) {
		if i := slices.IndexFunc(n.status.Groups, func(g api.Group) bool { return g.Name == group }); i >= 0 {
			d := n.status.Groups[i].Database
			with, without = with || d != nil && d.Primary == "", without || d == nil
		}
	}
	return with && without
}

func (h *health) add(s subject, a area, format string, args ...any) {
	if !h.has(s) {
		h.faults = append(h.faults, fault{subject: s, area: a, text: fmt.Sprintf(format, args...)})
	}
}

func (h *health) has(s subject) bool {
	return slices.ContainsFunc(h.faults, func(f fault) bool { return f.subject == s })
}

func (h *health) assessLedger(s api.Status, absent []string) {
	if !s.Protected() {
		return
	}
	if !s.Quorum {
		h.add(subject{what: "quorum", node: s.Node}, areaQuorum, "%s has no quorum", s.Node)
		return // so its view of the others is outdated
	}
	for _, m := range s.Nodes {
		switch {
		case slices.Contains(absent, m.Name):
		case !isResponding(m):
			h.add(subject{what: "lease", node: m.Name}, areaQuorum, "%s is not renewing its lease", m.Name)
		case m.FencePathOK != nil && *m.FencePathOK:
			path := subject{what: "fence", node: m.Name, detail: s.Node}
			h.working[path] = s.Node + " can't use the fence devices of " + m.Name
		}
	}
	for _, p := range s.Problems {
		excused := slices.Contains(absent, p.Node) || slices.Contains(absent, p.ReportedBy)
		if slices.Contains(voterProblems, p.Code) && !excused {
			h.add(subject{what: string(p.Code), node: p.Node, detail: p.Device}, areaQuorum, "%s", p.What)
		}
	}
}

func (h *health) assessGroup(s api.Status, g api.Group, absent []string, gainsDatabase bool) {
	v := g.Verdict
	if gainsDatabase && g.Database != nil {
		return // the other nodes still say whether the group is up
	}
	if g.Unknown() || v.Cause.Code == problem.NotSetUp || g.Protection != string(config.ProtectVRRP) && !s.Quorum {
		return
	}
	addVerdict := func(what string, a area) {
		if about := (subject{what: what, group: g.Name}); !h.has(about) {
			h.faults = append(h.faults, fault{about, a, v.Text(g.Name, "is"), v.Passing, v.State == api.StateDown})
		}
	}
	if v.State == api.StateDown || !g.Held && v.Cause.Code != problem.VRRPUnknown {
		addVerdict("down", areaService)
	}
	excused := slices.Contains(chosenCauses, v.Cause.Code) || slices.Contains(absent, v.Cause.Node)
	if v.State != api.StateReady && !excused {
		addVerdict("failover", areaFailover)
	}
	for _, c := range g.Checks {
		if c.Failing {
			h.add(subject{"check", s.Node, g.Name, c.Name}, areaMember, "the check %s fails on %s", c.Name, s.Node)
		}
	}
	if g.Role == "fault" && g.Database == nil && g.Reads == "" { // those follow their database's state
		h.add(subject{what: "member", node: s.Node, group: g.Name}, areaMember,
			"%s can't hold %s: %s", s.Node, g.Name, g.Reason)
	}
	if g.Database == nil {
		return
	}
	for _, server := range g.Database.Nodes { // among three members, a verdict hides the loss of one
		works := server.State == api.DatabaseRunning || server.State.IsHealthyReplica()
		if works && !slices.Contains(absent, server.Node) {
			h.working[subject{what: "database", node: server.Node, group: g.Name}] = fmt.Sprintf(
				"the database server of %s on %s has stopped working", g.Name, server.Node)
		}
	}
}

// upTo returns the faults in an area, and in those before it.
func (h *health) upTo(a area) []fault {
	return slices.DeleteFunc(slices.Clone(h.faults), func(f fault) bool { return f.area > a })
}

// forget makes the faults of a node count as new, when it has been started.
func (h *health) forget(node string) {
	h.faults = slices.DeleteFunc(h.faults, func(f fault) bool { return f.node == node && f.area == areaQuorum })
}

// worseThan returns the faults that are new. A loss that the configuration asks for is none.
func (h *health) worseThan(before health, conf config.Config) (all []fault) {
	for _, f := range h.faults {
		if _, stays := conf.Group(f.group); !before.has(f.subject) && (f.group == "" || stays) {
			all = append(all, f)
		}
	}
	var lost []fault
	for s, text := range before.working {
		fencing, _ := conf.FencingOf(s.node)
		viewer, _ := conf.Node(s.detail)
		g, _ := conf.Group(s.group)
		wanted := s.what == "fence" && len(fencing.Levels) > 0 && viewer.Role == config.Member ||
			s.what == "database" && g.Database != nil && g.MayHold(s.node)
		if wanted && h.working[s] == "" {
			lost = append(lost, fault{subject: s, area: areaFailover, text: text})
		}
	}
	slices.SortFunc(lost, func(a, b fault) int { return strings.Compare(a.text, b.text) })
	return append(all, lost...)
}

// describe lists the faults of the most basic area, which cause the others.
func describe(faults []fault) string {
	worst := slices.MinFunc(faults, func(a, b fault) int { return int(a.area - b.area) }).area
	var texts []string
	for _, f := range faults {
		if f.area == worst && !slices.Contains(texts, f.text) {
			texts = append(texts, f.text)
		}
	}
	const most = 5
	if more := len(texts) - most; more > 0 {
		texts = append(texts[:most], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, "; ")
}
