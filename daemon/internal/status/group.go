package status

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// A group's reason reaches the status in three steps, all in this file:
//
//  1. [Role] takes the rule that matched in the group's machine, or why the node is unfit.
//  2. [groupStatus] replaces it on a plain VRRP backup, by naming the active router.
//  3. [describeNetwork] replaces it on a holder whose clients are not served.

// Groups yields each group with its status and verdict. drift may be nil; see [Details].
func Groups(snap *snapshot.Snapshot, quorum bool, drift map[string][]dbstate.Problem) iter.Seq2[*snapshot.Group, api.Group] {
	return func(yield func(*snapshot.Group, api.Group) bool) {
		j := newJudge(snap, quorum)
		for _, g := range snap.Groups {
			if s, _ := j.group(g, drift[g.Name]); !yield(g, s) {
				return
			}
		}
	}
}

// Role returns this node's role in a group, and the reason for it.
func Role(cl *snapshot.Cluster, member bool, is *claim.View, ineligible api.Problem) (role string, why api.Problem) {
	switch {
	case cl.Arbiter:
		return "arbiter", api.Problem{Code: problem.ReasonVotesOnly, What: "this node only votes"}
	case !member:
		return string(claim.Backup), api.Problem{Code: problem.ReasonNotAMember, What: "this node is not a member of the group"}
	case ineligible.IsZero() || is.Role != claim.Backup && is.Role != claim.Fault:
	case ineligible.Code == problem.ReasonStartDelay, ineligible.Code == problem.NotPromoted && is.Role == claim.Backup:
		return string(claim.Backup), ineligible
	case is.Role == claim.Backup:
		return string(claim.Fault), ineligible
	}
	return string(is.Role), is.Cause
}

func groupStatus(cl *snapshot.Cluster, g *snapshot.Group, quorum bool) api.Group {
	s := api.Group{Name: g.Name, Protection: string(g.Config.Protection), Addresses: g.Config.Addresses, NodePort: g.Config.NodePort, Members: g.Config.Members, Reads: g.Config.Reads}
	if g.HasDatabase {
		s.InForce = protectionInForce(cl, g)
	}
	s.Checks = checkStatus(g, g.Machine.Up)
	name := g.LedgerName
	entry := agreed(cl, g)
	is := g.Machine
	role, why := Role(cl, g.Config.Member, &is, g.Ineligible)
	s.Role = role
	s.SetReason(why)
	if g.Config.Member {
		s.Up = is.Up
		if name != g.Name {
			s.KnownAs = name
		}
	}
	if peer := g.ActivePeer; peer.Name != "" && !g.Config.Protected() && is.Role != claim.Holder {
		s.Holder = peer.Name
		if s.Role == string(claim.Backup) && g.Ineligible.IsZero() && activeElsewhere(g) {
			s.SetReason(api.Problem{Code: problem.ReasonVRRPBackup, What: fmt.Sprintf("%s is active at priority %d", peer.Name, peer.Priority)})
		}
	}
	if !entry.Holder.IsZero() {
		s.Holder = entry.Holder.Node
	}
	if entry.Data.IsDetached() {
		s.KeptFor = entry.Data.Primary
	}
	s.Held = held(cl, g, s.Holder, quorum)
	s.Epoch, s.Suspect, s.Next = entry.Epoch, entry.Suspect.Node, entry.Next
	s.Unprotected, s.Blocked = problem.Texts(unprotected(cl, g)), Blocked(cl, entry).String()
	s.Contested, s.Instances = g.Conflicts, Instances(g.Routers)
	describeNetwork(cl, g, &s)
	s.Evidence, s.Previous = string(entry.Evidence), entry.Previous
	s.Since = wallTime(cmp.Or(entry.At, g.HolderSince))
	if is.Deadline > cl.Now {
		s.DeadlineMS = (is.Deadline - cl.Now).Milliseconds()
	}
	return s
}

// describeNetwork adds the faults that keep clients from a group.
func describeNetwork(cl *snapshot.Cluster, g *snapshot.Group, s *api.Group) {
	s.Rivals = problem.Texts(otherRoutersOf(cl, g))
	if !s.Up {
		return
	}
	switch s.Unreachable = problem.Texts(g.Unreachable); {
	case g.Services.Down != "":
		overrideReason(s, problem.ReasonServiceDown, "the "+g.Config.Endpoint()+" is up, but "+g.Services.Down+" is not running")
	case len(s.Unreachable) > 0:
		overrideReason(s, problem.ReasonUnreachable, "the "+g.Config.Endpoint()+" is up, but clients can't reach it")
	case len(s.Contested) > 0:
		overrideReason(s, problem.ReasonContested, "the VIP is up, but another host uses the same address")
	}
}

// overrideReason replaces the reason of a holder whose clients are not served. It keeps any trouble
// that the reason already names.
func overrideReason(s *api.Group, code api.Code, what string) {
	switch s.ReasonCode {
	case problem.ReasonHolding:
		s.SetReason(api.Problem{Code: code, What: what})
	case problem.ReasonHoldingInPart, problem.ReasonHoldingWithTrouble:
		why := s.ReasonParts
		why.Code, why.What = code, what+"; "+s.BareReason()
		s.SetReason(why)
	}
}

// held reports whether the holder certainly has the group up. The ledger's holder may still be
// fencing or promoting, so each node's beats list the groups that it holds but has not up.
func held(cl *snapshot.Cluster, g *snapshot.Group, holder string, quorum bool) bool {
	name := g.LedgerName
	switch {
	case holder == "":
		return false
	case g.Config.Protection == arbiter.ProtectVRRP:
		return holder != cl.Self || g.Serves
	case !quorum || !cl.Record.Groups[name].Suspect.IsZero():
		return false
	case holder == cl.Self:
		return g.Serves
	case cl.Record.Groups[name].Holder.Kernel != cl.Record.Nodes[holder].Boot.Kernel: // the beats are a new boot's
		return false
	default:
		return cl.Record.Up(name) && !cl.Silent(holder)
	}
}

// agreed is the group's entry under the name by which the ledger knows it.
func agreed(cl *snapshot.Cluster, g *snapshot.Group) arbiter.Group {
	if name := g.LedgerName; name != g.Name {
		return cl.Record.Groups[name]
	}
	return cl.Entry(g)
}

// activeElsewhere reports whether each virtual router of a group has heard another active router.
func activeElsewhere(g *snapshot.Group) bool {
	return !slices.ContainsFunc(g.Routers, func(r snapshot.Router) bool { return r.Active.Name == "" })
}

// Instances converts a group's virtual routers.
func Instances(routers []snapshot.Router) (out []api.Instance) {
	for _, r := range routers {
		out = append(out, api.Instance{Name: r.Name, Priority: int(r.Priority)})
	}
	return out
}
