package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// clusterTime is how long a change of who votes may take: a new node copies the ledger first.
const clusterTime = 30 * time.Second

// ChangeCluster gives a node of the cluster a vote in the ledger, or takes it away.
func (q *requests) ChangeCluster(ctx context.Context, req api.ClusterRequest) (api.ClusterAnswer, error) {
	ledger, ours := q.o.Ledger.(Members)
	if !ours {
		return api.ClusterAnswer{}, &api.Error{
			What: "this daemon keeps no ledger of its own, so it has no votes to give",
			Hint: "with remote arbiters ask one of them; with etcd, see etcdctl member; with protection vrrp alone there is no ledger",
		}
	}
	do := ledger.AddNode
	switch req.Do {
	case api.ClusterAdd:
	case api.ClusterRemove:
		do = ledger.RemoveNode
	default:
		return api.ClusterAnswer{}, &api.Error{What: fmt.Sprintf("unknown change of the cluster %q", req.Do), Hint: "use the command of the same release as the daemon"}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, clusterTime, fmt.Errorf("not done after %v", clusterTime))
	defer cancel()
	if err := checkLastVoter(ctx, ledger, req); err != nil {
		return api.ClusterAnswer{}, err
	}
	voters, changed, err := do(ctx, req.Node)
	if err != nil {
		return api.ClusterAnswer{}, &api.Error{What: err.Error(), Hint: "see solevip status; running the command again does no harm"}
	}
	q.log.Warn("an operator changed who votes in the ledger", "change", req.Do, "target", req.Node, "changed", changed, "voters", voters)
	a := api.ClusterAnswer{Do: req.Do, Node: req.Node, Changed: changed, Voters: voters}
	if req.Do == api.ClusterRemove {
		a.Keeps = keeps(q.client.newest(), req.Node)
	}
	return a, nil
}

// checkLastVoter refuses an unconfirmed removal that would leave the ledger on a single disk.
func checkLastVoter(ctx context.Context, ledger Members, req api.ClusterRequest) error {
	l, ok := ledger.(interface {
		Voters(context.Context) ([]string, error)
	})
	if !ok || req.Do != api.ClusterRemove || req.Confirmed {
		return nil
	}
	voters, err := l.Voters(ctx)
	if err != nil {
		return &api.Error{What: err.Error(), Hint: "nothing was changed; see solevip status"}
	}
	if i := slices.Index(voters, req.Node); i >= 0 && len(voters) == 2 {
		return &api.Error{
			What: fmt.Sprintf("%s would be the only voter: if it fails, all protected addresses go down, and no other disk has the ledger", voters[1-i]),
			Hint: "add another voter first, or confirm with --yes-i-mean " + req.Node, Unconfirmed: true,
		}
	}
	return nil
}

// keeps names the groups that stay a node's whether it votes or not: those that it holds or may
// still have up.
func keeps(r arbiter.Record, node string) []string {
	var out []string
	for name, g := range r.Groups {
		if g.Holder.Node == node || g.Suspect.Node == node {
			out = append(out, name)
		}
	}
	slices.SortFunc(out, strings.Compare)
	return out
}

// votes says whether a node votes in the ledger; nil when that isn't known or isn't so asked.
func (l LedgerStatus) votes(node string) *bool {
	if len(l.Voters) == 0 {
		return nil
	}
	v := slices.Contains(l.Voters, node)
	return &v
}
