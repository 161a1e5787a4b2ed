// Package sim has checks that read sentences, although the layout forbids that.
package sim

import "strings"

func reads(r record, rank arbiter.Rank) []any {
	return []any{
		r.Message + " is only printed",
		r.Message == "replacing the synchronous standby",
		strings.HasPrefix(r.Message, "replacing"),
		strings.Contains(rank.Why, "failed"),
	}
}
