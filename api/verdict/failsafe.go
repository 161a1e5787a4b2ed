package verdict

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// ofFailsafe is the verdict on a group whose holder renews by promises.
func ofFailsafe(g *Group) api.Verdict {
	switch {
	case !g.Held:
		return because(api.StateDown, "", g.Services.Down)
	case g.Broken.Code == problem.LoginsRefused || g.Broken.Code == problem.ServerNotFound:
		return because(api.StateUnknown, "", g.Broken)
	case !g.Broken.IsZero() && !g.Broken.Passing:
		return because(api.StateDown, "", g.Broken)
	}
	return because(api.StateNoFailover, g.Holder, Cause{Problem: HeldWithoutLedger(g.Holder)})
}

// HeldWithoutLedger is the problem of a holder that renews by promises.
func HeldWithoutLedger(holder string) problem.Problem {
	return problem.Problem{
		Code: problem.HeldWithoutLedger, Node: holder, What: holder + " has no quorum, and keeps serving in failsafe mode",
		Remedy:  "keep solevip running on every member until " + holder + " has a quorum again; to see which nodes are missing",
		Command: problem.Solevip("doctor"), RunOn: holder,
	}
}
