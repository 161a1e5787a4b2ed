// Package fitness has every reason why a node is unfit to hold a group. Begin here to answer "why
// did db2 not take over?". If db2 was fit, the answer is in arbiter/claim/rule.go.
//
// [Assess] judges the local node. The daemon withdraws an unfit node from the group, and sends the
// reason to the other nodes with its beats. Package verdict makes the forecast from them.
// The package runs no checks and keeps no state.
package fitness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// Facts are everything that can make the local node unfit for one group.
type Facts struct {
	Leftover   bool   // a former process held the group, and the configuration no longer gives it to this node
	Dropped    bool   // the same will be so after the reload that is under way
	StuckHook  string // a killed process of a hook that still exists
	Configured string // a fault that was found when the configuration was read
	Checks     health.Total
	Database   string            // see database.Keeper.Fault
	Services   string            // why the group's services don't run here, or must not be started
	Probing    bool              // the first probe of the services has not ended
	Routers    []snapshot.Router // those without a LinkErr may be left out
	Readers    string            // see [ForReaders]
	Drained    bool              // see [Drained]

	Primary    bool          // the node is fit so far, and has the addresses up in front of its database server
	Started    bool          // the node was fit before, or has inherited the group
	StartDelay time.Duration // the configured one while it runs, and then 0
}

// Assess returns why the local node must not hold a group. It is zero if the node is fit.
func Assess(cl *snapshot.Cluster, f Facts) problem.Problem {
	// In failsafe mode no server can be promoted, not even this one again. So a primary outlasts a
	// bad check or link. Its requests report the fault, and an heir that has the ledger takes over.
	if f.Primary && cl.Renewal.Asking {
		f.Checks.Fault, f.Routers = "", nil
	}
	var replica problem.Problem // it comes last, because it says that nothing else is wrong
	if f.Checks.Manager != "" {
		replica, f.Checks.Fault = problem.Problem{Code: problem.NotPromoted, What: f.Checks.Fault}, ""
	}
	outOfService := OutOfService(cl.Record, cl.Self)
	fault := cmp.Or(f.Configured, outOfService, f.Fault(cl.Now), f.Readers)
	// The first match is the reason that people see.
	switch {
	case f.Leftover:
		return problem.Problem{Code: problem.ReasonNotAMember, What: cl.Self + " is not a member of the group in the configuration"}
	case f.Dropped:
		return problem.Problem{Code: problem.ReasonNotAMember, What: cl.Self + " is not a member of the group in the new configuration"}
	case f.StuckHook != "":
		return problem.Problem{Code: problem.ReasonHookHangs, What: f.StuckHook + " of a hook was killed, but hangs in the kernel"}
	case outOfService != "":
		return problem.Problem{Code: problem.NodeOutOfService, What: fault}
	case fault != "":
		return problem.Problem{Code: problem.NodeIneligible, What: fault}
	case f.Drained:
		return problem.Problem{Code: problem.NodeOutOfService, What: cl.Self + " is being drained"}
	case f.Started: // only a node that is starting waits for the rest
	case f.StartDelay > 0:
		return problem.Problem{Code: problem.ReasonStartDelay, What: fmt.Sprintf("the start delay of %v is not over", f.StartDelay)}
	case f.Checks.Wait != "":
		return problem.Problem{Code: problem.ReasonChecksPending, What: f.Checks.Wait}
	case f.Probing:
		return problem.Problem{Code: problem.ReasonChecksPending, What: "the state of the services has not been checked yet"}
	}
	return replica
}

// Manager names the program, such as Patroni, that would make the local node eligible by promoting
// its replica. It is "" unless that is all that [Assess] has found.
func Manager(ineligible problem.Problem, checks []health.CheckState) string {
	for _, c := range checks {
		if ineligible.Code == problem.NotPromoted && c.Manager != "" {
			return c.Manager
		}
	}
	return ""
}

// FailedChecks are those of a group's checks that every node must know of. A check without a weight
// that only finds the other role is left out, because the node's ineligibility says so.
func FailedChecks(checks []health.CheckState) (out []arbiter.FailedCheck) {
	for _, c := range checks {
		if !c.Fails() || c.Presumed || c.Fault() && (c.IsReplica() || c.Primary) {
			continue
		}
		why := c.Why
		if c.State != health.Bad {
			why = fmt.Sprintf("the number in the file lowers the priority by %d", -c.Weight*c.Count)
		}
		out = append(out, arbiter.FailedCheck{
			Name: arbiter.Brief(c.Name), Why: arbiter.Brief(why), Weighted: !c.Fault(),
			Replica: c.IsReplica(), Primary: c.Primary,
		})
	}
	return out
}

// Fault returns what is broken on this node: a check, the database server, a service or a link. It
// is "" if nothing is.
func (f Facts) Fault(now time.Duration) string {
	return cmp.Or(f.Checks.Fault, f.Database, f.Services, linkFault(now, f.Routers))
}

// linkFault names a virtual router that can neither send nor receive. An active one is tolerated
// until its peers would consider it dead.
func linkFault(now time.Duration, routers []snapshot.Router) string {
	for _, r := range routers {
		if r.LinkErr != nil && (r.State != vrrp.Active || now >= r.LinkErrAt+r.DownInterval) {
			return fmt.Sprintf("virtual router %d can't send or receive VRRP adverts: %v", r.VRID, r.LinkErr)
		}
	}
	return ""
}

// OutOfService returns the message that an operator took a node out of service, or "".
func OutOfService(r arbiter.Record, node string) string {
	if why := r.Nodes[node].OutOfService; why != "" {
		return problem.NewNodeOutOfService(node, why).What
	}
	return ""
}

// Drained reports whether the local node leaves a vrrp group to the other members during its drain.
// That has no switchover. The node takes part again as soon as no other member is known to be able to.
func Drained(cl *snapshot.Cluster, group string, c *snapshot.GroupConfig) bool {
	able := func(member string) bool {
		return member != cl.Self && cl.Renews(member) && cl.Record.Nodes[member].WhyIneligible(group) == ""
	}
	drains := c.Protection == arbiter.ProtectVRRP && cl.Record.Nodes[cl.Self].Drain.State.Disrupts()
	return drains && slices.ContainsFunc(c.Members, able)
}

// Obstacle is [verdict.Node.IneligibleFor] for a node's entry in the ledger, or "".
func Obstacle(cl *snapshot.Cluster, g *snapshot.Group, node string) string {
	if cl.Record.Sealed() {
		return problem.NewLedgerSealed().What
	}
	n := cl.Record.Nodes[node]
	facts := verdict.Node{
		OutOfService: n.OutOfService, Barred: n.Barred, Ineligible: map[string]string{g.Name: n.WhyIneligible(g.Name)},
	}
	return facts.IneligibleFor(node, g.Name).What
}

// Successors names the other members that would take a group if the local node gave it up.
func Successors(cl *snapshot.Cluster, g *snapshot.Group) (names []string) {
	for _, node := range g.Config.Members {
		n, registered := cl.Record.Nodes[node]
		if node == cl.Self || !registered || n.Fenced || cl.Silent(node) || Obstacle(cl, g, node) != "" {
			continue
		}
		// A holder that gives a group up is failing, so it waits for no comparison.
		if data := DataForMove(cl, g, node); data.Whole() || data.Code == problem.BeingVerified {
			names = append(names, node)
		}
	}
	return names
}

// DataForMove is the verdict on a node's data for a planned move.
func DataForMove(cl *snapshot.Cluster, g *snapshot.Group, node string) proof.Verdict {
	if !g.Config.Database && !cl.Record.Groups[g.LedgerName].Data.Known() {
		return proof.Verdict{Level: proof.Proved}
	}
	return Proof(cl, g).ForMove(node)
}

// Proof is the input with which package proof judges the data of a group's servers.
func Proof(cl *snapshot.Cluster, g *snapshot.Group) proof.Known {
	return proof.Known{
		Record: cl.Record, Group: g.LedgerName, Fresh: cl.Fresh, CheckOverdue: cl.Checks.Overdue(cl.Now, g.LedgerName),
		Alive:    func(node string) bool { return !cl.Silent(node) },
		Obstacle: func(node string) string { return Obstacle(cl, g, node) },
	}.Remembering()
}
