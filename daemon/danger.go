package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// Two things mean that a failover will not happen, or does not: a group is unprotected when this
// node could not take it over from a peer, and blocked when its suspect could not be proved harmless.
// Both are shown in the status while they last, and logged when they begin and end.

// databaseKind is a danger to the data behind a group.
const databaseKind = "at risk of losing writes"

// strainedKind is a database server that turns clients away or keeps them waiting, and loses nothing.
const strainedKind = "hard to reach for clients"

// strains are the problems of that kind.
var strains = []problem.Code{problem.ConnectionsFull, problem.LoginsSlow, problem.LoginsRefused, problem.WritesHeldUp}

// serverDownKind is a database server on this node that doesn't answer.
const serverDownKind = "without its database server"

// unprovedKind is a database that has no partner, or whose server on this node is restarting. That
// is part of every move, so it is not logged. It only holds the all-clear back.
const unprovedKind = "not proved safe"

// danger is one group that is unprotected or blocked, and because of which node. Where no
// node or address is the cause, node is the reason's text.
type danger struct{ group, kind, node string }

// dangers says why each of them is.
type dangers map[danger]string

// dangers are those of all groups.
func (v *view) dangers() dangers {
	out := dangers{}
	for _, g := range v.groups {
		for _, n := range v.o.Nodes {
			if why := v.unreachable(g, n.Name); !why.IsZero() {
				out[danger{g.o.Name, "unprotected", n.Name}] = why.String()
			}
		}
		ledger := v.ledgerOf(g)
		if why := v.blocked(ledger); !why.IsZero() {
			out[danger{g.o.Name, "blocked", ledger.Suspect.Node}] = why.String()
		}
		for _, s := range g.contested() {
			out[danger{g.o.Name, contestedKind, s.Address}] = v.contestedBy(g, s).String()
		}
		for _, why := range problem.Texts(g.astray()) {
			out[danger{g.o.Name, unreachableKind, why}] = why
		}
		if g.keeper != nil {
			v.databaseDangers(g, g.keeper.Report(), out)
		}
	}
	return out
}

// restartTime is how long a server may be down without a warning where that is in order: after a
// boot, in a move, or after an operator's stop.
const restartTime = 10 * time.Second

// noteOutage notes from when on a server that is down is worth a warning. The failure of one that
// serves clients is worth it at once.
func (g *group) noteOutage(now time.Duration, r database.Report) {
	switch {
	case r.At == 0 || r.Up:
		g.outage = never
	case r.Serves && !r.Stop.Ordered:
		g.outage = min(g.outage, now)
	default:
		g.outage = min(g.outage, now+restartTime)
	}
}

// databaseDangers are those of this node's server behind a group. A server that doesn't answer
// takes no writes, so it loses none.
func (v *view) databaseDangers(g *group, r database.Report, out dangers) {
	name := g.nameIn(v.record)
	in := v.record.Groups[name]
	partner, _ := v.record.Nodes[in.Data.Partner].Server(name)
	if !in.Writes() || !v.record.Current(in.Holder) || v.record.MayWrite(name, in.Data.Partner, partner.Life) != nil {
		out[danger{g.o.Name, unprovedKind, ""}] = ""
	}
	kind := databaseKind
	var warnings []string
	for _, p := range v.databaseWarnings(g, r) {
		if slices.Contains(strains, p.Code) {
			out[danger{g.o.Name, strainedKind, p.String()}] = p.String()
		} else {
			warnings = append(warnings, p.String())
		}
	}
	switch {
	case r.At == 0 || !in.Data.Known(): // db init may restart the server
	case !r.Up && v.now >= g.outage:
		kind = serverDownKind
	case !r.Up || r.Stop.Ordered:
		kind = unprovedKind
	case !r.Source.IsValid() && r.Failed == "" && r.Extra == nil && in.Data.Writer != v.o.Node && in.Data.Partner != v.o.Node:
		kind = unprovedKind // nobody depends on it, and its first attempt to follow shows what it lacks
	}
	if kind != databaseKind && len(warnings) == 0 {
		warnings = []string{""}
	}
	for _, why := range warnings {
		out[danger{g.o.Name, kind, why}] = why
	}
}

func (x danger) String() string {
	if x.kind == serverDownKind {
		return fmt.Sprintf("this node's database server of group %s is down", x.group)
	}
	return fmt.Sprintf("group %s is %s", x.group, x.kind)
}

// allClear says that the last danger of this kind has ended.
func (x danger) allClear() string {
	if x.kind == serverDownKind {
		return fmt.Sprintf("this node's database server of group %s answers again", x.group)
	}
	return x.String() + " no more"
}

// general is the danger without what tells it from others of its kind.
func (x danger) general() danger { return danger{group: x.group, kind: x.kind} }

// kinds are the general dangers among them.
func (is dangers) kinds() map[danger]bool {
	out := map[danger]bool{}
	for x := range is {
		out[x.general()] = true
	}
	return out
}

// target is the log's field for the node or address. It is empty if the danger has only a reason.
func (x danger) target(why string) slog.Attr {
	if x.node == why {
		return slog.Attr{}
	}
	return slog.String("target", x.node)
}

// report logs which dangers began and which ended, and returns what to pass as was the next time.
// The all-clear comes only when a group's last danger of a kind has ended.
func (is dangers) report(was dangers, log *slog.Logger, n *notices) dangers {
	open, lasts, known := dangers{}, is.kinds(), was.kinds()
	maps.Copy(open, is)
	cleared := map[danger]bool{}
	for x, why := range was {
		_, same := is[x]
		switch {
		case same || x.kind == unprovedKind:
		case x.kind == databaseKind && (lasts[danger{group: x.group, kind: serverDownKind}] || lasts[danger{group: x.group, kind: unprovedKind}]):
			open[x] = why // it is over only when the server answers, and a partner has every write
		case !lasts[x.general()]:
			if !cleared[x.general()] {
				log.Info(x.allClear(), x.target(why))
			}
			cleared[x.general()] = true
		case x.node != why:
			log.Info(x.String()+" still, but not because of this target", "target", x.node)
		}
	}
	for x, why := range is {
		// The error of a server that is down changes often, and it is the same outage.
		if _, same := was[x]; same || x.kind == unprovedKind || x.kind == serverDownKind && known[x.general()] {
			continue
		}
		log.Warn(x.String(), x.target(why), "reason", cmp.Or(why, "see solevip db status"))
		if why != "" && slices.Contains([]string{contestedKind, databaseKind, strainedKind, serverDownKind, unreachableKind}, x.kind) {
			n.alarm(x.group, x.String()+": "+why)
		}
	}
	return open
}

// ledgerOf is what this node last saw of a group's agreement.
func (v *view) ledgerOf(g *group) arbiter.Group {
	if g.o.Member {
		return g.machine.View().Group
	}
	return v.record.Groups[g.o.Name]
}

// agreed is [view.ledgerOf] under the name by which the ledger knows the group.
func (v *view) agreed(g *group) arbiter.Group {
	if name := g.nameIn(v.record); name != g.o.Name {
		return v.record.Groups[name]
	}
	return v.ledgerOf(g)
}

// obstacles are why a group is unprotected or blocked, in words that name it.
func (v *view) obstacles(g *group) (out []api.Problem) {
	for _, p := range v.unprotected(g) {
		out = append(out, ofGroup(g.o.Name, "group "+g.o.Name+" is unprotected", p))
	}
	if p := v.blocked(v.agreed(g)); !p.IsZero() {
		out = append(out, ofGroup(g.o.Name, "group "+g.o.Name+" is blocked", p))
	}
	return out
}

// unprotected says why this node could not take a group over, for each peer that it couldn't take it from.
func (v *view) unprotected(g *group) (out []api.Problem) {
	for _, n := range v.o.Nodes {
		if why := v.unreachable(g, n.Name); !why.IsZero() {
			out = append(out, why)
		}
	}
	return out
}

// unreachableNodes has the problems of [view.unprotected] once for each node, whatever the group.
func (v *view) unreachableNodes() (out []api.Problem) {
	for _, n := range v.o.Nodes {
		for _, g := range v.groups {
			if why := v.unreachable(g, n.Name); !why.IsZero() {
				out = append(out, why)
				break
			}
		}
	}
	return out
}

// unreachable says why a group could not be taken over from a node; it is zero if it could.
func (v *view) unreachable(g *group, node string) api.Problem {
	_, member := g.o.Priority[node]
	switch causes := v.paths[node].causes; {
	case g.o.Protection != arbiter.ProtectFence || !g.o.Member || !member || node == v.o.Node:
	case slices.ContainsFunc(v.o.Nodes, func(n Node) bool { return n.Name == node && v.watched(g, n) }):
	case v.o.Fencing[node] == nil:
		return api.Problem{
			Code: problem.NoFenceDevice, Node: node,
			What: fmt.Sprintf("no fence device of %s is known on %s", node, v.o.Node), Remedy: "name one under fencing." + node,
		}
	case causes != "":
		first := causes.First()
		return api.Problem{
			Code: problem.FencePathBroken, Node: node, Device: first.Device, What: fmt.Sprintf("no fence path to %s works (%v)", node, causes),
			Remedy: cmp.Or(first.Remedy(node), "repair it") + ", then", Command: problem.Solevip("fence", "test", node), RunOn: v.o.Node,
		}
	}
	return api.Problem{}
}

// blocked says why nobody may take a group: its suspect must not be fenced, or the last fence of it
// that ended, failed. It is zero otherwise.
func (v *view) blocked(g arbiter.Group) api.Problem {
	if g.Suspect.IsZero() || g.Protection != arbiter.ProtectFence {
		return api.Problem{}
	}
	if why := v.spared(g.Suspect.Node, g); !why.IsZero() {
		return why
	}
	if why := claim.WhyStranded(v.record, g, v.pulses[g.Suspect.Node], v.now, v.o.TTL, v.o.Margin); !why.IsZero() {
		return why
	}
	for _, f := range slices.Backward(v.record.Fences) {
		switch {
		case f.Target != g.Suspect || f.State == arbiter.FenceOpen:
		case f.State == arbiter.FenceFailed:
			causes := f.Why()
			first := causes.First()
			return api.Problem{
				Code: problem.NotProvedOff, Node: f.Target.Node, Device: first.Device, What: fmt.Sprintf("%s is not proved off (%v)", f.Target.Node, causes),
				Remedy: cmp.Or(first.Remedy(f.Target.Node), "wait for the next attempt") + ", or, if " + f.Target.Node + " is certainly off", Command: problem.Solevip("fence", "confirm", f.Target.Node),
			}
		default:
			return api.Problem{}
		}
	}
	return api.Problem{}
}

// spared says why nobody may fence a group's suspect on a node, if so. A daemon that was just
// started may still answer for its former one.
func (v *view) spared(node string, g arbiter.Group) api.Problem {
	p, patience := v.pulses[node], v.o.TTL
	if p.Node.Boot.Space() != g.Suspect.Space() { // it waits for the end of that one's lease
		patience += claim.TakeoverFrom(p.Node, v.o.TTL, v.o.Margin)
	}
	if p.Node.Boot.Follows(g.Suspect) && v.now < p.Began+patience {
		return api.Problem{}
	}
	return claim.WhySpared(v.record, g, v.o.Node, v.now >= v.silentAt(node))
}
