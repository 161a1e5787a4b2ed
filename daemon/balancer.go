package daemon

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Balancer runs virtual servers beside the daemon, which only shows them. It must not block. If it
// has a method Problems() []api.Problem, that is called instead of Warnings.
type Balancer interface {
	Status() []api.VirtualServer
	Warnings() []string
}

// balancerProblems have codes if the balancer gives them.
func balancerProblems(b Balancer) []api.Problem {
	switch b := b.(type) {
	case nil:
		return nil
	case interface{ Problems() []api.Problem }:
		return b.Problems()
	default:
		return problem.FromTexts(b.Warnings()...)
	}
}
