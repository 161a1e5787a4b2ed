package arbiter

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A group with preempt returns to its preferred member by an ordinary [Move]. The ledger keeps what
// must outlast the members' reboots: an operator's pin, a failed stop, and the count for the
// back-off. All of it can only prevent a move, so no guarantee depends on it.

// withFailback is the version of the ledger that brought [Failback] and [Node.Ranks].
const withFailback = 6

// KnowsFailback reports whether members report their ranks, and may request a failback.
func (r Record) KnowsFailback() bool { return r.AtLeast(withFailback) }

// withFailovers is the version that brought [Failback.Failover] and [Failback.Bounces].
const withFailovers = 7

// KnowsFailovers reports whether a request may say that it leaves a holder whose checks fail.
func (r Record) KnowsFailovers() bool { return r.AtLeast(withFailovers) }

// Failback is a group's state for automatic moves. It stays zero in a group without preempt.
type Failback struct {
	// Serial counts the failback requests and the [SetPin] commands, so that a late one is stale.
	Serial uint64 `json:"serial,omitempty"`
	// Resumed is the Serial of the last command that resumed failback.
	Resumed uint64 `json:"resumed,omitempty"`
	// Automatic says that the newest request for a move was a failback.
	Automatic bool `json:"automatic,omitempty"`
	// Failover says that it left a holder whose checks failed.
	Failover bool `json:"failover,omitempty"`
	// Pin lasts until another node takes the group. NextPin replaces it if [Group.Next] does.
	Pin     Pin `json:"pin,omitzero"`
	NextPin Pin `json:"next_pin,omitzero"`
	// Returns counts the recent failbacks to a member of higher configured priority. At is the time
	// of the last, by its proposer's wall clock in Unix milliseconds.
	Returns int   `json:"returns,omitempty"`
	At      int64 `json:"at,omitempty"`
	// Bounces counts those of the Returns that were failovers.
	Bounces int `json:"bounces,omitempty"`
	// Suspended is the failed stop after which no failback is agreed, until an operator resumes it.
	Suspended Unclean `json:"suspended,omitzero"`
}

// Pin says that an operator has chosen a holder.
type Pin struct {
	Node string `json:"node,omitempty"`
	// Failing counts the checks with a weight that failed at a forced switchover, or one that
	// promotes a replica, and have not passed since. The holder lowers it.
	Failing int `json:"failing,omitempty"`
}

// FailbackRequest makes a [Move] a failback. Its fields replace those of the group's [Failback].
type FailbackRequest struct {
	Serial  uint64 `json:"serial"` // one more than the proposer saw
	Returns int    `json:"returns,omitempty"`
	At      int64  `json:"at,omitempty"`
	Bounces int    `json:"bounces,omitempty"`
	// Failover says that the group leaves a holder whose checks fail. No maintenance prevents that.
	Failover bool `json:"failover,omitempty"`
}

// requested returns the state after a request for a move, or refuses a failback.
func (f Failback) requested(r Record, c Move) (Failback, error) {
	request := c.Failback
	automatic := request != FailbackRequest{}
	switch {
	case c.To == "":
		f.NextPin = Pin{}
		return f, nil
	case c.Pin.Node != "" && (c.Pin.Node != c.To || automatic):
		return f, refuse(Unacceptable, "only an operator's switchover to %s can pin %s there", c.Pin.Node, c.Group)
	case !automatic:
	case request.Serial != f.Serial+1:
		return f, refuse(Stale, "the failback of %s has changed meanwhile", c.Group)
	case r.Groups[c.Group].Next != "":
		return f, refuse(Busy, "a switchover of %s is in progress", c.Group)
	case r.Maintenance.On && !request.Failover:
		return f, refuse(Busy, "failback waits for the end of the maintenance")
	case f.Suspended.Node != "":
		return f, refuse(Unacceptable, "the failback of %s is suspended", c.Group)
	default:
		f.Serial, f.Returns, f.At, f.Bounces = request.Serial, request.Returns, request.At, request.Bounces
	}
	f.Automatic, f.Failover, f.NextPin = automatic, request.Failover, c.Pin
	return f, nil
}

// taken returns the state after a node has taken the group.
func (f Failback) taken(node string) Failback {
	if f.NextPin.Node == node {
		f.Pin = f.NextPin
	} else if f.Pin.Node != node {
		f.Pin = Pin{}
	}
	f.NextPin = Pin{}
	return f
}

// SetPin replaces a group's pin without a move. The pin is zero, or names the holder.
type SetPin struct {
	Node  string `json:"node"` // the node whose daemon the operator asked
	Group string `json:"group"`
	Epoch uint64 `json:"epoch"`
	Seen  uint64 `json:"seen"` // [Failback.Serial]
	Pin   Pin    `json:"pin,omitzero"`
	// Resume also ends a suspension and the back-off.
	Resume bool `json:"resume,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c SetPin) Actor() string { return c.Node }

func (c SetPin) String() string {
	switch {
	case c.Resume:
		return fmt.Sprintf("resume the failback of %s epoch %d", c.Group, c.Epoch)
	case c.Pin.Node == "":
		return fmt.Sprintf("unpin %s epoch %d", c.Group, c.Epoch)
	}
	return fmt.Sprintf("pin %s epoch %d to %s", c.Group, c.Epoch, c.Pin.Node)
}

func (c SetPin) apply(r Record) (Record, error) {
	g, known := r.Groups[c.Group]
	switch {
	case !known || g.Epoch != c.Epoch || g.Failback.Serial != c.Seen:
		return r, refuse(Stale, "group %s has changed meanwhile", c.Group)
	case c.Pin.Node != "" && (c.Pin.Node != g.Holder.Node || g.Next != ""):
		return r, refuse(Stale, "%s does not hold %s, or is handing it over", c.Pin.Node, c.Group)
	}
	f := &g.Failback
	f.Serial, f.Pin = f.Serial+1, c.Pin
	if c.Resume {
		*f = Failback{Serial: f.Serial, Resumed: f.Serial, Automatic: f.Automatic, Failover: f.Failover, Pin: f.Pin}
	}
	return r.withGroup(c.Group, g), nil
}

// Rank is a member's report on its priority for one group.
type Rank struct {
	Priority uint8 // with the weights of its checks
	Failing  int   // how many of its checks with a weight fail
	// Due is when the member will request a failback, by its wall clock in Unix milliseconds, or 0.
	// Why is what prevents that request. Both are for people.
	Due int64
	Why string
}

// Ranks is the text of [Node.Ranks], from the ranks and the failed checks by group. A reason is left
// out where the text would get too long.
func Ranks(byGroup map[string]Rank, failed map[string][]FailedCheck) string {
	var out strings.Builder
	fit := func(why string) string {
		if why = Brief(why); why != "" && out.Len()+len(why) > maxIneligible {
			return "see solevip status there"
		}
		return why
	}
	groups := slices.AppendSeq(slices.Collect(maps.Keys(byGroup)), maps.Keys(failed))
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		if rank, reported := byGroup[group]; reported {
			fmt.Fprintf(&out, "%s\t%d %d %d\t%s\n", group, rank.Priority, rank.Failing, rank.Due, fit(rank.Why))
		}
		writeFailedChecks(&out, group, failed[group], fit)
	}
	return out.String()
}

// Rank is the node's report for a group, as of its last beat. A member reports only if the group
// has weights and all its checks have results, or if it outranks the holder.
func (n Node) Rank(group string) (rank Rank, reported bool) {
	if value := searchLines(n.Ranks, group); value != "" {
		return parseRank(value)
	}
	return Rank{}, false
}

// searchLines is [lookUp] for lines that are in order, and are searched for each of thousands of groups.
func searchLines(list, key string) string {
	for list != "" {
		begin := strings.LastIndexByte(list[:len(list)/2], '\n') + 1
		line, after, _ := strings.Cut(list[begin:], "\n")
		switch name, value, _ := strings.Cut(line, "\t"); {
		case name == key:
			return value
		case name < key:
			list = after
		default:
			list = list[:begin]
		}
	}
	return ""
}

func parseRank(text string) (Rank, bool) {
	numbers, why, _ := strings.Cut(text, "\t")
	first, rest, _ := strings.Cut(numbers, " ")
	second, third, _ := strings.Cut(rest, " ")
	priority, err1 := strconv.ParseUint(first, 10, 8)
	failing, err2 := strconv.Atoi(second)
	due, err3 := strconv.ParseInt(third, 10, 64)
	if err1 != nil || err2 != nil || err3 != nil {
		return Rank{}, false
	}
	return Rank{uint8(priority), failing, due, why}, true
}
