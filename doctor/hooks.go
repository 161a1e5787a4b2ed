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
	return []Finding{unchecked("hooks", "nothing watches what the promote hook starts in group "+which+", so its failure would move nothing",
		"list it under services (docs/services.md), or add a check with holder_only")}
}
