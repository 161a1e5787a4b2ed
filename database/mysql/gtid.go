package mysql

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"uuid"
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

// owner matches the session id that follows each transaction in gtid_owned.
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
	if part := partOf(set, uuid); len(part) <= longestPosition {
		return part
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

// partOf is what a set has of one server, or "".
func partOf(set, uuid string) string {
	for part := range strings.SplitSeq(set, ",") {
		if part = strings.TrimSpace(part); strings.HasPrefix(part, uuid+":") {
			return part
		}
	}
	return ""
}

// interval is a range of one server's GTIDs.
type interval struct {
	uuid        uuid.UUID
	first, last uint64
}

type gtidSet []interval

// parseSet reads a set without tags.
func parseSet(text string) (set gtidSet, ok bool) {
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		name, intervals, _ := strings.Cut(part, ":")
		id, err := uuid.Parse(name)
		if err != nil {
			return nil, false
		}
		for numbers := range strings.SplitSeq(intervals, ":") {
			from, to, _ := strings.Cut(numbers, "-")
			first, err1 := strconv.ParseUint(from, 10, 63)
			last, err2 := strconv.ParseUint(cmp.Or(to, from), 10, 63)
			if err1 != nil || err2 != nil || first > last {
				return nil, false
			}
			set = append(set, interval{id, first, last})
		}
	}
	return set, true
}

func (s gtidSet) String() string {
	parts := make([]string, len(s))
	for n, i := range s {
		parts[n] = fmt.Sprintf("%s:%d-%d", i.uuid, i.first, i.last)
	}
	return strings.Join(parts, ",")
}

func (s gtidSet) has(uuid uuid.UUID, number uint64) bool {
	return slices.ContainsFunc(s, func(i interval) bool { return i.uuid == uuid && i.first <= number && number <= i.last })
}

func (s gtidSet) size() (n uint64) {
	for _, i := range s {
		n += i.last - i.first + 1
	}
	return n
}

func (s gtidSet) all() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, i := range s {
			for n := i.first; n <= i.last; n++ {
				if !yield(fmt.Sprintf("%s:%d", i.uuid, n)) {
					return
				}
			}
		}
	}
}
