package arbiter

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// History lists the latest changes of holder, oldest first, one [Change] on each line. It is for
// people: no rule reads it.
//
// The whole record travels with every beat. So the history is one string, which is cheap to copy,
// compare and encode, and it is bounded in bytes.
type History string

const (
	maxHistory   = 8 << 10 // bytes of a history
	shortHistory = 2 << 10 // the same, see [Publish.Short]
	maxNames     = 200     // bytes of group names in one change
	maxFork      = 1 << 10 // bytes of a position; a longer one is left out
)

// Change says that groups came up on a node under a new epoch. Groups that moved together for the
// same reason share one change, with the epoch and the times of the slowest.
type Change struct {
	// At is when they were up, by the wall clock of To, in Unix milliseconds.
	At     int64    `json:"At"`
	Groups []string `json:"Groups"` // the names, as far as they fit
	Count  int64    `json:"Count"`  // how many groups there were
	Epoch  uint64   `json:"Epoch"`

	From     string   `json:"From"` // From is "" for a group's first holder
	To       string   `json:"To"`
	Kind     string   `json:"Kind"` // see api.ChangeKind
	Why      string   `json:"Why"`
	Evidence Evidence `json:"Evidence"`
	// Failures counts the failed fences, and the holders in between that never brought it up. Failure
	// is the last one's reason.
	Failures int64  `json:"Failures"`
	Failure  string `json:"Failure"`
	// Fork is set for a database's failover: the position in From's log up to which To had it.
	Fork string `json:"Fork,omitempty"`

	// The stages in milliseconds: from the request of a planned move to the release; from there, or
	// from the last beat, to the take; from there to the evidence; from there until it was up.
	DemoteMS  int64 `json:"DemoteMS"`
	WaitMS    int64 `json:"WaitMS"`
	FenceMS   int64 `json:"FenceMS"`
	PromoteMS int64 `json:"PromoteMS"`
	// Partial says that To did not see the outage begin, so WaitMS is a lower bound.
	Partial bool `json:"Partial"`
}

// DownMS is for how long no node is known to have had the addresses up.
func (c Change) DownMS() int64 { return c.WaitMS + c.FenceMS + c.PromoteMS }

// Merge adds another change to this one if both have the same nodes and reasons, and reports
// whether it did.
func (c *Change) Merge(o Change) bool {
	if c.From != o.From || c.To != o.To || c.Kind != o.Kind || c.Why != o.Why || c.Evidence != o.Evidence || c.Failure != o.Failure {
		return false
	}
	if c.Fork != "" || o.Fork != "" {
		return false // a position belongs to one group
	}
	if slices.ContainsFunc(o.Groups, func(name string) bool { return slices.Contains(c.Groups, name) }) {
		return false // a second move of the same group
	}
	names, count := c.Groups, c.Count+o.Count
	if all := slices.Concat(names, o.Groups); len(strings.Join(all, " ")) <= maxNames {
		names = slices.Sorted(slices.Values(all))
	}
	if o.DownMS() > c.DownMS() {
		*c = o
	}
	c.Groups, c.Count = names, count
	return true
}

// HistoryOf is the history of some changes.
func HistoryOf(changes ...Change) History {
	var text strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&text, "%d %d %d %d %d %d %d %d %.1s", c.At, c.Count, c.Epoch, c.Failures, c.DemoteMS, c.WaitMS, c.FenceMS, c.PromoteMS, strconv.FormatBool(c.Partial))
		for _, field := range []string{strings.Join(c.Groups, " "), c.From, c.To, c.Why, string(c.Evidence), c.Failure, c.Kind} {
			text.WriteString("\t" + Brief(field))
		}
		if c.Fork != "" && len(c.Fork) <= maxFork {
			text.WriteString("\t" + strings.Join(strings.Fields(c.Fork), ""))
		}
		text.WriteByte('\n')
	}
	return History(text.String()).bounded(maxHistory)
}

// Changes are those of a history, oldest first. Lines and trailing fields that this program doesn't
// understand are left out.
func (h History) Changes() []Change {
	var out []Change
	for line := range strings.SplitSeq(string(h), "\n") {
		f := strings.Split(line, "\t")
		if len(f) < 7 {
			continue
		}
		c := Change{Groups: strings.Fields(f[1]), From: f[2], To: f[3], Why: f[4], Evidence: Evidence(f[5]), Failure: f[6]}
		if len(f) > 7 {
			c.Kind = f[7]
		}
		if len(f) > 8 {
			c.Fork = f[8]
		}
		if _, err := fmt.Sscan(f[0], &c.At, &c.Count, &c.Epoch, &c.Failures, &c.DemoteMS, &c.WaitMS, &c.FenceMS, &c.PromoteMS, &c.Partial); err == nil {
			out = append(out, c)
		}
	}
	return out
}

// Append adds the lines of another history, and drops the oldest beyond the bound. A line that is
// there already is not added again, so a proposal whose answer was lost can be repeated.
func (h History) Append(more History) History {
	for line := range strings.Lines(string(more)) {
		if !strings.Contains("\n"+string(h), "\n"+line) {
			h += History(line)
		}
	}
	return h.bounded(maxHistory)
}

func (h History) bounded(limit int) History {
	text := string(h)
	for len(text) > limit {
		_, text, _ = strings.Cut(text, "\n")
	}
	return History(text)
}
