package verdict

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// WithMissingClients takes the ✓ from a database to which no client has come back after a move. That
// matters more than any obstacle to the next failover, and is itself none. It proves no outage,
// because the clients may have been stopped.
func WithMissingClients(v api.Verdict, missing problem.Problem) api.Verdict {
	if missing.IsZero() || v.State == api.StateDown {
		return v
	}
	return because(api.StateNoFailover, missing.Node, Cause{Problem: missing})
}
