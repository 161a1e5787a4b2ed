package db_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// sight is what was seen of a server: at some instant between from and to, it took a write or
// didn't.
type sight struct {
	server   string
	source   source
	open     bool
	from, to time.Time
}

// source is how it was seen.
type source int

const (
	byWrites source = iota // a client's write was acknowledged or refused
	byAsking               // the server said whether clients can write
)

// open turns sights into the times in which servers surely took writes: from the first answer that
// says so to the asking of the last, with none between that says otherwise. On a full server no
// client may get in for seconds; then the server's own word counts.
func open(all []sight, by source) []lab.Span {
	var out []lab.Span
	for _, node := range slices.Concat(members, []string{third}) {
		seen := slices.DeleteFunc(slices.Clone(all), func(s sight) bool { return s.server != node || s.source != by })
		slices.SortStableFunc(seen, func(a, b sight) int { return a.from.Compare(b.from) })
		span := lab.Span{Node: node}
		for i, s := range seen {
			switch {
			case !s.open:
				out, span = append(out, span), lab.Span{Node: node}
			case i > 0 && reopened(all, seen[i-1], s):
				out, span = append(out, span), lab.Span{Node: node, From: s.to}
			case span.From.IsZero():
				span.From = s.to
			default:
				span.To = s.from
			}
		}
		out = append(out, span)
	}
	return slices.DeleteFunc(out, func(s lab.Span) bool { return !s.To.After(s.From) })
}

// reopened reports whether a server was closed and opened again between two writes. After a short
// pause it must also say that it is open, or it has taken a write while it was closed.
func reopened(all []sight, earlier, later sight) bool {
	const quickestReturn = 100 * time.Millisecond
	pause := later.from.Sub(earlier.to)
	if pause < quickestReturn || !closedBetween(all, earlier, later) {
		return false
	}
	next := slices.IndexFunc(all, func(s sight) bool { // a server's answers are recorded in order
		return s.server == later.server && s.source == byAsking && s.from.After(later.to)
	})
	return pause > time.Second || next >= 0 && all[next].open
}

// closedBetween reports whether a server was seen closed between two sights of it.
func closedBetween(all []sight, earlier, later sight) bool {
	return slices.ContainsFunc(all, func(s sight) bool {
		return s.server == later.server && !s.open && s.from.After(earlier.to) && s.to.Before(later.from)
	})
}

// bothWritable is how long two servers took writes, by what shows more of it.
func bothWritable(all []sight) time.Duration {
	return max(lab.TwoAtOnce(open(all, byWrites)), lab.TwoAtOnce(open(all, byAsking)))
}

// rows are those of a server, with how often each is there.
type rows map[int64]int

// lost are acknowledged writes that aren't there.
func (r rows) lost(acks []ack) []ack {
	return slices.DeleteFunc(slices.Clone(acks), func(a ack) bool { return r[a.id] > 0 })
}

// vanished are rows that somebody read and that aren't there.
func (r rows) vanished(read map[int64]time.Time) (out []int64) {
	for id := range read {
		if r[id] == 0 {
			out = append(out, id)
		}
	}
	return out
}

// twice are rows that are there more than once.
func (r rows) twice() (out []int64) {
	for id, n := range r {
		if n > 1 {
			out = append(out, id)
		}
	}
	return out
}

// outage is the longest time without an acknowledged write through the virtual address.
func outage(acks []ack, from, to time.Time) lab.Outage {
	longest, last := lab.Outage{From: from, To: from}, from
	sorted := slices.SortedFunc(slices.Values(acks), func(a, b ack) int { return a.got.Compare(b.got) })
	for _, a := range append(sorted, ack{got: to}) {
		if a.past || a.got.Before(from) || a.got.After(to) {
			continue
		}
		if a.got.Sub(last) > longest.Length() {
			longest = lab.Outage{From: last, To: a.got}
		}
		last = a.got
	}
	return longest
}

// verdict is a line of the table.
type verdict struct {
	name     string
	by       string // who managed the address
	acked    int
	lost     int
	vanished int
	twice    int
	both     time.Duration
	outage   time.Duration
	stages   string
	note     string
}

func (v verdict) String() string {
	return fmt.Sprintf("| %s | %s | %d | %d | %d | %s | %s | %s |",
		v.name, v.by, v.acked, v.lost, v.vanished, lab.Milliseconds(v.both), lab.Milliseconds(v.outage), strings.TrimSpace(v.stages+" "+v.note))
}

const tableHead = `| scenario | by | acknowledged | lost | read, then gone | two writable | outage | its stages |
|---|---|---|---|---|---|---|---|`

// stage is a step on the way back to writes.
type stage struct {
	name string
	at   time.Time
}

// staged says how long after the last write each step came. What happened at most a moment before
// that ended the writes.
func staged(o lab.Outage, steps []stage) string {
	var out []string
	slices.SortFunc(steps, func(a, b stage) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.name, b.name)) })
	for _, s := range steps {
		if s.at.After(o.From.Add(-100*time.Millisecond)) && !s.at.After(o.To) {
			out = append(out, fmt.Sprintf("%s +%s", s.name, lab.Milliseconds(max(0, s.at.Sub(o.From)))))
		}
	}
	return strings.Join(out, ", ")
}

func at(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }

func TestJudgeOnTwoWritableServers(t *testing.T) {
	yes := func(server string, from, to int) sight {
		return sight{server: server, open: true, from: at(from), to: at(to)}
	}
	no := func(server string, from, to int) sight { return sight{server: server, from: at(from), to: at(to)} }
	saysReadOnly := func(server string, from int) sight {
		return sight{server: server, source: byAsking, from: at(from), to: at(from + 1)}
	}
	saysWritable := func(server string, from int) sight {
		return sight{server: server, source: byAsking, open: true, from: at(from), to: at(from + 1)}
	}
	quickReturn := []sight{
		yes("db1", 0, 1), saysReadOnly("db1", 10), yes("db2", 200, 201), yes("db2", 386, 387), yes("db1", 750, 751),
	}
	tests := []struct {
		name string
		all  []sight
		want time.Duration
	}{
		{"one after the other", []sight{yes("db1", 0, 1), yes("db1", 9, 10), yes("db2", 11, 12), yes("db2", 19, 20)}, 0},
		{"both", []sight{yes("db1", 0, 1), yes("db2", 4, 5), yes("db1", 9, 10), yes("db2", 19, 20)}, 4 * time.Millisecond},
		{"there and back", []sight{yes("db1", 0, 1), no("db1", 2, 3), yes("db2", 4, 5), yes("db2", 6, 7), no("db2", 8, 9), yes("db1", 10, 11), yes("db1", 12, 13)}, 0},
		{"a frozen server that wakes up", []sight{yes("db1", 0, 1), yes("db2", 4, 5), yes("db2", 19, 20), yes("db1", 30, 31)}, 14 * time.Millisecond},
		{"there and back, and no client got in",
			[]sight{yes("db1", 0, 1), saysReadOnly("db1", 2), yes("db2", 4, 5), yes("db2", 1999, 2000),
				yes("db1", 2010, 2011)}, 0},
		{"a server that says closed, and takes writes",
			[]sight{yes("db1", 0, 1), saysReadOnly("db1", 2), yes("db2", 4, 5), yes("db1", 9, 10), yes("db2", 19, 20)},
			4 * time.Millisecond},
		{"there and back within a second", append(quickReturn, saysWritable("db1", 755)), 0},
		{
			"a server that takes a write, still says closed, and opens later",
			append(quickReturn, saysReadOnly("db1", 755), saysWritable("db1", 765)), 185 * time.Millisecond,
		},
		{"nobody", nil, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := bothWritable(tt.all); got != tt.want {
				t.Errorf("two writable servers for %v, want %v", got, tt.want)
			}
		})
	}
}

func TestJudgeOnRows(t *testing.T) {
	have := rows{1: 1, 2: 2, 4: 1}
	if got := have.lost([]ack{{id: 1}, {id: 2}, {id: 3}}); len(got) != 1 || got[0].id != 3 {
		t.Errorf("lost: %v, want 3", got)
	}
	if got := have.twice(); !slices.Equal(got, []int64{2}) {
		t.Errorf("twice: %v, want 2", got)
	}
	if got := have.vanished(map[int64]time.Time{4: at(0), 5: at(0)}); !slices.Equal(got, []int64{5}) {
		t.Errorf("vanished: %v, want 5", got)
	}
}

func TestJudgeOnOutage(t *testing.T) {
	acks := []ack{{got: at(10)}, {got: at(12)}, {got: at(40)}, {got: at(30), past: true}, {got: at(41)}, {got: at(90)}}
	got := outage(acks, at(5), at(50))
	if got.Length() != 28*time.Millisecond {
		t.Errorf("outage %v, want 28ms", got.Length())
	}
	if s := staged(got, []stage{{"open", at(35)}, {"fenced", at(20)}, {"later", at(60)}}); s != "fenced +8 ms, open +23 ms" {
		t.Errorf("stages %q", s)
	}
}
