package arbiter

import "github.com/solevip/solevip/internal/problem"

// Why returns the causes of a fence that failed, and none of any other.
func (f Fence) Why() problem.FenceCauses {
	switch {
	case f.State != FenceFailed:
		return ""
	case f.Causes != "":
		return problem.FenceCauses(f.Causes)
	case f.Method == "": // the fence was closed before any device gave a result
		return problem.ListFenceCauses(problem.FenceCause{Code: problem.FenceNoResult, What: Brief(f.Detail)})
	}
	return problem.LegacyFenceCauses(f.Detail)
}
