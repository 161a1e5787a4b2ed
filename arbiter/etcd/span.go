package etcd

import "slices"

// span is the groups from one name to another, with both, and with those that don't exist yet.
type span struct{ first, last string }

// cover puts names into at most so many spans, with as few of the other groups as possible: a
// change to one of those costs another attempt. Both lists are in order.
func cover(names, all []string, most int) (spans []span) {
	var cuts []int
	gap, passed := make([]int, len(names)), 0 // how many other groups are right before each name
	for i, name := range names {
		at, exists := slices.BinarySearch(all, name)
		if gap[i], passed = at-passed, at; exists {
			passed++
		}
		if i > 0 && gap[i] > 0 {
			cuts = append(cuts, i)
		}
	}
	slices.SortStableFunc(cuts, func(a, b int) int { return gap[b] - gap[a] })
	cuts = append(cuts[:min(len(cuts), most-1)], len(names))
	slices.Sort(cuts)
	for i, from := 0, 0; from < len(names); i, from = i+1, cuts[i] {
		spans = append(spans, span{names[from], names[cuts[i]-1]})
	}
	return spans
}
