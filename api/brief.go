package api

import (
	"slices"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// FenceCauses lists one [problem.FenceCause] for each level that failed. Its method All returns them.
type FenceCauses = problem.FenceCauses

// Cause is why a fence failed, in a few words for each level: "ipmi 10.1.0.5: no answer". Detail has all of it.
func (f Fence) Cause() string { return f.Causes.String() }

// Cause is why a check of a device failed, in a few words.
func (p FencePath) Cause() string { return p.Device + ": " + p.Why }

// LastFailed is the last fence of a node, if it failed.
func (s Status) LastFailed(node string) (Fence, bool) {
	i := slices.IndexFunc(s.Fences, func(f Fence) bool { return f.Target == node && f.State != "open" })
	if i < 0 || s.Fences[i].State != "failed" {
		return Fence{}, false
	}
	return s.Fences[i], true
}

// newsFor is how long a fence is news after it was settled.
const newsFor = time.Hour

// News are the fences that still matter: those under way, those of a node for which a group waits, and those that were
// settled within the last hour.
func (s Status) News(now time.Time) []Fence {
	var out []Fence
	for _, f := range s.Fences {
		at, err := time.Parse(time.RFC3339, f.At)
		waits := slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Suspect == f.Target })
		if f.Outcome == "" || waits || err != nil || now.Sub(at) < newsFor {
			out = append(out, f)
		}
	}
	return out
}
