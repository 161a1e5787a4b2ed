package mysql

import (
	"context"
	"regexp"
	"strconv"
	"strings"
)

// A GTID set is text such as "UUID:1-5:7,UUID:1-9". Sets are compared by the server, except where
// it is down.

// lacking returns the transactions of a set that are in none of the others, or "".
func (c session) lacking(ctx context.Context, set string, others ...string) (string, error) {
	out, err := c.value(ctx, "GTID_SUBTRACT(?, ?)", set, strings.Join(others, ","))
	return strings.ReplaceAll(out, "\n", ""), err
}

func (c session) executed(ctx context.Context) (string, error) {
	return c.value(ctx, "@@global.gtid_executed")
}

// owner is the session's number that gtid_owned has after each transaction.
var owner = regexp.MustCompile(`#\d+`)

// logged is all that a server may have sent to replicas. A commit that waits is not executed yet,
// only owned. It goes from one set to the other, so they are read in that order.
func (c session) logged(ctx context.Context) (string, error) {
	owned, err := c.value(ctx, "@@global.gtid_owned")
	if err != nil {
		return "", err
	}
	executed, err := c.executed(ctx)
	return executed + "," + owner.ReplaceAllString(owned, ""), err
}

// longestPosition keeps a position within what the ledger accepts, in bytes.
const longestPosition = 4000

// position is a set on one line. Of a very long one, only the part of one server is kept.
func position(set, uuid string) string {
	set = strings.ReplaceAll(set, "\n", "")
	if len(set) <= longestPosition {
		return set
	}
	for part := range strings.SplitSeq(set, ",") {
		if strings.HasPrefix(part, uuid+":") && len(part) <= longestPosition {
			return part
		}
	}
	return ""
}

// lastOf is the highest number that a set has of one server, tagged GTIDs aside. It is 0 if there
// is none, or the set can't be read.
func lastOf(set, uuid string) (last uint64) {
	for part := range strings.SplitSeq(set, ",") {
		intervals, found := strings.CutPrefix(strings.TrimSpace(part), uuid+":")
		if !found {
			continue
		}
		for interval := range strings.SplitSeq(intervals, ":") {
			if interval != "" && interval[0] > '9' {
				break
			} // a tag: all that follows belongs to tags
			n, err := strconv.ParseUint(interval[strings.IndexByte(interval, '-')+1:], 10, 63)
			if err != nil {
				return 0
			}
			last = max(last, n)
		}
	}
	return last
}
