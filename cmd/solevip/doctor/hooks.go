package doctor

import "fmt"

// UnwatchedHooks has one line for all the groups in which nothing watches what the hooks start. It
// is no warning, because a hook need not start anything.
func UnwatchedHooks(groups []string) []Finding {
	if len(groups) == 0 {
		return nil
	}
	which := groups[0]
	if len(groups) > 1 {
		which += fmt.Sprintf(" and %d more", len(groups)-1)
	}
	return []Finding{unchecked("hooks", "nothing monitors the service that the promote hook starts in group "+which+", so its failure would cause no failover",
		"list the service under services (docs/services.md), or add a check with holder_only")}
}
