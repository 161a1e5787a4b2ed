// Package drain decides when a cluster can spare a node for an update, which node goes first, and when
// a node is healthy again.
//
// It is pure, and reads only an [api.Status]. The ledger alone decides who has the lock.
package drain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Fault is why a node is not healthy. It is zero with proof that it is.
type Fault struct {
	What string
	// Passing says that the node is on its way, as during crash recovery, or that a report is late.
	Passing bool
}

// mostLag is how far behind a replica may be, and still count as caught up.
const mostLag = 30 * time.Second

// Health says why a node doesn't do its part: renew its lease, replicate, and be able to hold its
// groups. A node that an operator took out of service can be healthy.
func Health(s api.Status, node string) Fault {
	n := machine(s, node)
	switch {
	case !s.Quorum:
		return Fault{What: s.Node + " has no quorum"}
	case n.RenewalAgeMS < 0 || n.Silent || n.Fenced || n.Failsafe || n.Barred:
		return Fault{What: node + " is " + n.State()}
	}
	for _, p := range s.Problems {
		if p.BarsTakeoverBy(node) {
			return Fault{What: p.What}
		}
	}
	for _, g := range s.Groups {
		if g.Reads != "" || !slices.Contains(g.Members, node) { // the readers' VIPs follow their database
			continue
		}
		if d := g.Database; d != nil && server(d, node).State == api.DatabaseUnknown &&
			whyIneligible(s, g, node) != "" {
			// No report will come, as with a broken program.
			return Fault{What: g.Name + ": " + whyIneligible(s, g, node)}
		}
		if f := cmp.Or(ofServer(g, node), ofMember(s, g, node)); f.What != "" {
			return Fault{g.Name + ": " + f.What, f.Passing}
		}
	}
	return Fault{}
}

// Rejoining says why the node of a status doesn't replicate in a group yet, or "".
func Rejoining(s api.Status, group string) string {
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == group }); i >= 0 {
		return ofServer(s.Groups[i], s.Node).What
	}
	return ""
}

// ofServer is the fault of a member's database server.
func ofServer(g api.Group, node string) Fault {
	d := g.Database
	if d == nil {
		return Fault{}
	}
	for _, p := range d.ReplicaProblems {
		if delayed := p.Code == problem.Behind && server(d, node).Async; p.Node == node && !delayed {
			return Fault{What: p.What, Passing: isOnItsWay(server(d, node).State)}
		}
	}
	switch n := server(d, node); {
	case node == d.Primary && n.State == api.DatabaseRunning:
	case !n.State.IsHealthyReplica():
		state := cmp.Or(n.State, api.DatabaseUnknown)
		return Fault{fmt.Sprintf("the state of the database server on %s is %s", node, state), isOnItsWay(state)}
	case !n.Async && n.LagMS != nil && *n.LagMS > mostLag.Milliseconds():
		return Fault{fmt.Sprintf("%s is more than %v behind the primary", node, mostLag), true}
	}
	return Fault{}
}

func isOnItsWay(s api.DatabaseState) bool {
	return s == api.DatabaseStarting || s == api.DatabaseRebuilding || s == api.DatabaseUnknown
}

// ofMember says why a member could not hold a group.
func ofMember(s api.Status, g api.Group, node string) Fault {
	i := slices.IndexFunc(g.Candidates, func(c api.Candidate) bool { return c.Node == node })
	if i < 0 || node == g.Holder {
		return Fault{}
	}
	c, n := g.Candidates[i], machine(s, node)
	if d := g.Database; d != nil && node != d.Standby && (d.Standby != "" || server(d, node).Async) {
		// The forecast for a further replica says only that it is not the standby.
		ineligible := whyIneligible(s, g, node)
		if ineligible == "" || n.OutOfService != "" {
			return Fault{}
		}
		return Fault{What: node + " can't take over: " + ineligible}
	}
	switch why := c.HandoverObstacle; {
	case c.Handover == api.HandoverPossible, why.Code == problem.NodeOutOfService, why.Code == problem.NotPromoted:
		return Fault{}
	default:
		return Fault{why.What, c.Handover == api.HandoverDelayed || g.Verdict.Passing}
	}
}

// whyIneligible is a member's own reason for not taking a group, or "".
func whyIneligible(s api.Status, g api.Group, node string) string {
	if node == s.Node && g.Role == "fault" {
		return g.Reason
	}
	return machine(s, node).Ineligible[g.Name]
}

// Obstacle says why the cluster can't spare the node of a status, or "".
//
// All must be well, because the node's absence uses up the cluster's reserve. A node that is known not
// to count is not checked itself: one that is out of service, or that repeats a drain after a failure.
func Obstacle(s api.Status, repeats bool) string {
	if d := s.Drain; d != nil && d.Node != s.Node {
		return d.Text()
	} else if d != nil && d.State == api.DrainSwitching {
		// The lock itself makes the node leave its vrrp groups and its readers' VIPs. Those were checked
		// before it was taken.
		s.Groups = slices.DeleteFunc(slices.Clone(s.Groups), func(g api.Group) bool {
			return (g.Protection == "vrrp" || g.Reads != "") && slices.Contains(g.Members, s.Node)
		})
	}
	excused := (repeats || machine(s, s.Node).OutOfService != "") && len(Held(s, s.Node)) == 0
	for _, n := range s.Nodes {
		switch f := Health(s, n.Name); {
		case n.Name == s.Node && excused && s.Quorum:
		case f.What != "":
			return f.What
		case n.OutOfService != "":
			return n.Name + " is out of service"
		}
	}
	for _, g := range s.Groups {
		switch v := g.Verdict; {
		case g.Next != "":
			return "a switchover of " + g.Name + " is in progress"
		case awaitsReplica(s, g) != "":
			return awaitsReplica(s, g)
		case AwaitsClients(g) != "": // even the node that is out of service may be the way back
			return AwaitsClients(g)
		case v.State == api.StateReady, v.Cause.Code == problem.OnlyMember, v.Cause.Code == problem.VRRPUnknown:
		case excused && v.State == api.StateNoFailover && s.Maintenance == nil:
		default:
			return v.Text(g.Name, "is")
		}
	}
	return StopCost(s)
}

// StopCost says why the cluster would have no quorum if the node of a status stopped, or "".
func StopCost(s api.Status) string {
	if !s.Quorum {
		return s.Node + " has no quorum"
	}
	return machine(s, s.Node).StopCost.What
}

// AwaitsClients says that no client has come back after a database's move, or is "".
func AwaitsClients(g api.Group) string {
	if g.Database == nil || g.Database.Clients == "" {
		return ""
	}
	return "no client has come back since " + g.Name + " moved to " + g.Database.Primary
}

// Held returns the groups that are up on a node, or are about to be.
func Held(s api.Status, node string) []api.Group {
	return slices.DeleteFunc(slices.Clone(s.Groups), func(g api.Group) bool {
		return g.Holder != node && g.Suspect != node && !(node == s.Node && g.Up)
	})
}

// A node's rank says how much its drain costs. Lower ranks go first, so that each group moves only
// once, and to a node that is updated already.
const (
	rankIdle = iota
	rankStandby
	rankReaders
	rankHolder
	rankPrimary
)

func rank(s api.Status, node string) (highest int) {
	for _, g := range s.Groups {
		switch d := g.Database; {
		case g.Holder == node && d != nil:
			return rankPrimary
		case g.Holder == node && g.Reads == "":
			highest = rankHolder
		case g.Holder == node:
			highest = max(highest, rankReaders)
		case g.Protection == "vrrp" && g.Holder == "": // only its members hear the adverts
			if node != s.Node && slices.Contains(g.Members, node) { // or two holders would wait for each other
				highest = rankHolder
			}
		case d != nil && d.Standby == node:
			highest = max(highest, rankStandby)
		}
	}
	return highest
}

// Yields says why the node of a status lets others go first, or "". early says that they may yet ask.
// Nodes of the same rank never wait for each other, so there is no deadlock.
func Yields(s api.Status, early bool) string {
	own := rank(s, s.Node)
	for _, n := range s.Nodes {
		if n.Drain == api.DrainWaiting && !n.Silent && rank(s, n.Name) < own {
			return n.Name + " has asked too, and goes first"
		}
	}
	if early && own >= rankHolder {
		return s.Node + " holds a group, so other nodes that ask now go first"
	}
	return ""
}

func machine(s api.Status, node string) api.Machine {
	if i := slices.IndexFunc(s.Nodes, func(n api.Machine) bool { return n.Name == node }); i >= 0 {
		return s.Nodes[i]
	}
	return api.Machine{Name: node, RenewalAgeMS: -1}
}

func server(d *api.Database, node string) api.DatabaseNode {
	if i := slices.IndexFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == node }); i >= 0 {
		return d.Nodes[i]
	}
	return api.DatabaseNode{Node: node}
}
