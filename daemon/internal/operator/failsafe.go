package operator

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
)

// refuseIfPromised refuses to take a node's silence for its death while promises may renew its lease.
func refuseIfPromised(cl *snapshot.Cluster, node string) error {
	if !cl.Promised(node) && !status.RenewsByPromises(cl, node) {
		return nil
	}
	return &api.Error{
		What: node + " shows signs of life: it has just renewed its lease in failsafe mode, directly with the other members",
		Hint: fmt.Sprintf("repair that node's connection to the ledger; if the node has died since, try again in %v", max(cl.TTL, cl.Record.Nodes[node].TTL())),
	}
}

// refuseIfCutOff refuses a move that one of the nodes would not learn of. Without a quorum, any
// node that renews by promises shows that the outage is no short one.
func refuseIfCutOff(cl *snapshot.Cluster, nodes ...string) error {
	if !cl.Health.Quorum {
		for _, n := range cl.Nodes {
			nodes = append(nodes, n.Name)
		}
	}
	for _, node := range nodes {
		if status.RenewsByPromises(cl, node) {
			return &api.Error{
				What: node + " is in failsafe mode (no connection to the ledger), so no switchover from or to that node is possible",
				Hint: "nothing was changed; solevip doctor on " + node + " shows why the ledger is unreachable",
			}
		}
	}
	return nil
}

// CheckFailsafe returns nil if this node has seen all that it needs to confirm failsafe mode for a
// member, and the ledger lets the member rely on that.
func CheckFailsafe(cl *snapshot.Cluster, member string) error {
	n, pulse := cl.Record.Nodes[member], cl.Pulses[member]
	switch {
	case !cl.Record.Current(cl.Boot):
		return fmt.Errorf("%s has not joined the cluster since its daemon started", cl.Self)
	case n.Fenced:
		return fmt.Errorf("%s was fenced", member)
	case cl.Promised(member):
	case pulse.At == pulse.Began || cl.Silent(member):
		return fmt.Errorf("%s has seen no recent lease renewal by %s", cl.Self, member)
	case !slices.Contains(n.Successors.Names(), cl.Self):
		return fmt.Errorf("the lease of %s does not list %s for failsafe mode yet", member, cl.Self)
	}
	return nil
}

// errUnread is for a request that would otherwise be judged by an empty record.
var errUnread = &api.Error{What: "this node has not reached the ledger since it started", Hint: "nothing was changed; see solevip status"}
