package api

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// ChangeKind says whether a change was planned. It is "" if a release before 0.5.0 took part.
type ChangeKind string

// The kinds of changes.
const (
	ChangeStart    ChangeKind = "start"    // the group came up for the first time
	ChangePlanned  ChangeKind = "planned"  // no fault caused it: a switchover or an orderly stop, for example
	ChangeFailover ChangeKind = "failover" // a fault took the group down, and another node brought it up
	ChangeRestart  ChangeKind = "restart"  // a fault took the group down, and the same node brought it up
)

// Change says that groups came up on a node under a new epoch, or that a crashed database server was
// restarted in place. Groups that moved together for the same reason share one change, with the epoch
// and the times of the slowest.
type Change struct {
	At       string   `json:"at"`     // RFC 3339: when they were up, by the wall clock of To
	Groups   []string `json:"groups"` // of very many groups, only some
	Count    int      `json:"count"`  // how many groups there were
	Epoch    uint64   `json:"epoch"`
	From     string   `json:"from"` // "" for a group's first holder
	To       string   `json:"to"`
	Why      string   `json:"why"`
	Evidence string   `json:"evidence,omitempty"` // why From was harmless
	// Failures counts the failed fences, and the holders in between that never brought it up. Failure
	// is the last one's reason.
	Failures int        `json:"failures,omitempty"`
	Failure  string     `json:"failure,omitempty"`
	Kind     ChangeKind `json:"kind,omitempty"`
	// Fork is set for a database's failover: the GTIDs, or the LSN, up to which To had the log of From.
	Fork string `json:"fork,omitempty"`

	DemoteMS  int64 `json:"demote_ms"`  // from the request of a switchover to the release
	WaitMS    int64 `json:"wait_ms"`    // from the release, the last beat of From or its database's failure, until To had the lease
	FenceMS   int64 `json:"fence_ms"`   // from then until From was proved harmless
	PromoteMS int64 `json:"promote_ms"` // from then until the addresses were up
	DownMS    int64 `json:"down_ms"`    // wait, fence and promote: how long clients had no address
	// Partial says that To did not see the outage begin: wait and down are lower bounds.
	Partial bool `json:"partial,omitempty"`
}

// Down is how long clients had no address, in words; "" for a group's first holder.
func (c Change) Down() string {
	switch {
	case c.From == "":
		return ""
	case c.Partial:
		return "at least " + Took(c.DownMS)
	}
	return Took(c.DownMS)
}

// Removed names the transactions that a database's failover has removed, or is "". A reader of the
// log may have seen them.
func (c Change) Removed() string {
	if c.Fork == "" {
		return ""
	}
	return fmt.Sprintf("any transaction in the log of %s after %s is not on %s", c.From, c.Fork, c.To)
}

// Cause is why the groups moved, and what failed on the way.
func (c Change) Cause() string { return withAttempts(c.Why, c.Failures, c.Failure) }

func withAttempts(why string, failures int, last string) string {
	why = problem.Reword(why)
	switch failures {
	case 0:
		return why
	case 1:
		return fmt.Sprintf("%s; one attempt failed (on %s)", why, last)
	}
	return fmt.Sprintf("%s; %d attempts failed (the last on %s)", why, failures, last)
}

// Text is a change on one line, to follow the names of its groups.
func (c Change) Text() string {
	switch c.From {
	case "":
		return fmt.Sprintf("came up on %s: %s", c.To, c.Cause())
	case c.To:
		return fmt.Sprintf("came back up on %s (the same node), down for %s; cause of the outage: %s", c.To, c.Down(), c.Cause())
	}
	return fmt.Sprintf("moved from %s to %s, down for %s: %s", c.From, c.To, c.Down(), c.Cause())
}

// Outage says that groups are down, as far as the asked node has watched it. Groups that went down
// alike share one, with the earliest time and the most attempts.
type Outage struct {
	// Ongoing is always true. It tells an outage from a [Change] where both are in one list.
	Ongoing bool      `json:"ongoing"`
	Since   time.Time `json:"since"` // by the wall clock of the asked node
	// Partial says that the asked daemon started later: the outage may be older, with more attempts.
	Partial bool     `json:"partial,omitempty"`
	Groups  []string `json:"groups"`
	From    string   `json:"from"` // "" for a group that was never up
	Why     string   `json:"why"`
	// Failures and Failure are as in a [Change].
	Failures int    `json:"failures,omitempty"`
	Failure  string `json:"failure,omitempty"`
}

// Cause is why the groups went down, and what has failed since.
func (o Outage) Cause() string { return withAttempts(o.Why, o.Failures, o.Failure) }

// Text is an outage on one line, to follow the names of its groups.
func (o Outage) Text() string {
	if o.From == "" {
		return "began waiting for a node to start the group: " + o.Cause()
	}
	return fmt.Sprintf("went down on %s, still down: %s", o.From, o.Cause())
}

// Took is a number of milliseconds for people.
func Took(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < time.Second:
		return fmt.Sprintf("%d ms", ms)
	case d < 2*time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	default:
		return d.Round(time.Second).String()
	}
}
