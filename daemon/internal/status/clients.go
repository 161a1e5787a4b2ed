package status

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// missingClients is zero unless no client has come back after a database's move. Every node derives
// it from the ledger, so it is not published.
func missingClients(cl *snapshot.Cluster, g *snapshot.Group) api.Problem {
	if !g.HasDatabase || !cl.Health.Quorum {
		return api.Problem{}
	}
	return DatabaseCase(cl, g).MissingClients()
}

// clientProblems keeps the way back in the status even while the group's verdict has a worse cause.
func clientProblems(cl *snapshot.Cluster, g *snapshot.Group) []api.Problem {
	return present(missingClients(cl, g))
}
