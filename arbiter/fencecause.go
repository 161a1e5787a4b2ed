package arbiter

import "github.com/solevip/solevip/internal/problem"

// withCauses is the version from which a failed fence has its causes on record.
const withCauses = 3

// CausesToRecord is the value for the field Causes of a command; "" while an older node may have to read it.
func (r Record) CausesToRecord(causes problem.FenceCauses) string {
	if !r.AtLeast(withCauses) {
		return ""
	}
	return string(causes)
}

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
