package status

import (
	"fmt"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// upgrade shows the progress of the ledger's upgrade. It is nil if the ledger has this program's
// version.
func upgrade(cl *snapshot.Cluster) *api.Upgrade {
	if !cl.Known || cl.Record.Version >= arbiter.Version {
		return nil
	}
	return &api.Upgrade{Version: cl.Record.Version, To: arbiter.Version, WaitsFor: cl.Record.Behind(nodeNames(cl))}
}

// ledgerOutdated names the nodes that an outdated ledger waits for. It is zero for any other ledger,
// and for an empty one, which begins with the version of its first node.
func ledgerOutdated(cl *snapshot.Cluster) api.Problem {
	if !cl.Known || !cl.Record.Outdated() || len(cl.Record.Nodes) == 0 {
		return api.Problem{}
	}
	const what = "this node takes no group until solevip " + arbiter.OldestRelease + " or later has started on "
	p := api.Problem{Code: problem.LedgerOutdated}
	nodes := cl.Record.OutdatedNodes(nodeNames(cl))
	if len(nodes) == 0 {
		p.What, p.Remedy = what+"all shared arbiters", "upgrade and start them"
		return p
	}
	p.What = what + strings.Join(nodes, ", ")
	p.Remedy = fmt.Sprintf("upgrade and start solevip there; if %s is gone for good, run solevip fence confirm %[1]s "+
		"and remove that node from the cluster", nodes[0])
	return p
}

func nodeNames(cl *snapshot.Cluster) (names []string) {
	for _, n := range cl.Nodes {
		names = append(names, n.Name)
	}
	return names
}
