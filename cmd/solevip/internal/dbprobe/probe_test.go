package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// fakeServer lets these tests choose the moment of a fault. test/db runs the real servers.
type fakeServer struct {
	sync.Mutex
	dead, readOnly, mute bool // mute commits, but doesn't answer
	rows                 []int64
	dropped              bool
}

func (s *fakeServer) set(change func()) {
	s.Lock()
	defer s.Unlock()
	change()
}

func (s *fakeServer) close() {}

func (s *fakeServer) query(ctx context.Context, statement string) ([]string, error) {
	if statement == "sleep" {
		sleep(ctx, sleepTime)
	}
	rows, answered := s.answer(statement)
	if !answered {
		<-ctx.Done()
	}
	return rows, ctx.Err()
}

func (s *fakeServer) answer(statement string) (rows []string, answered bool) {
	s.Lock()
	defer s.Unlock()
	var n int64
	switch words := strings.Fields(statement); {
	case s.dead:
		return nil, false
	case statement == "read-only" && s.readOnly:
		return []string{"ON"}, true
	case statement == "read-only":
		return []string{"0"}, true
	case statement == "schema":
		return []string{"shop"}, true
	case words[0] == "DROP":
		s.dropped = true
	case words[0] == "INSERT":
		fmt.Sscanf(words[4], "(%d)", &n)
		s.rows = append(s.rows, n)
		return nil, !s.mute
	case words[0] == "SELECT":
		fmt.Sscan(words[7], &n)
		for _, row := range s.rows {
			if row > n && len(rows) < 7 {
				rows = append(rows, fmt.Sprint(row))
			}
		}
	}
	return rows, true
}

// play probes a primary and a replica for 20 s. The fault begins after 5 s.
func play(t *testing.T, fault func(a, b *fakeServer), check func(r Report, shown string, a, b *fakeServer)) {
	synctest.Test(t, func(t *testing.T) {
		a, b := new(fakeServer), &fakeServer{readOnly: true}
		target := &Target{dialect: dialect{readOnly: "read-only", schema: "schema", sleep: "sleep"}}
		for _, s := range []*fakeServer{a, b} {
			open := func(context.Context, string) (session, error) { return s, nil }
			target.servers = append(target.servers, server{address: "db", open: open})
		}
		var shown strings.Builder
		p, err := Start(t.Context(), target, Options{Interval: 90 * time.Millisecond, Timeout: 2 * time.Second, Progress: &shown})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(5*time.Second, func() { fault(a, b) })
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		p.Write(ctx)
		r := p.Finish(t.Context(), 30*time.Second)
		if check(r, shown.String(), a, b); t.Failed() {
			t.Log(shown.String(), r)
		}
	})
}

// failover promotes b after 3 s, without a's last rows.
func failover(lost int) func(a, b *fakeServer) {
	return func(a, b *fakeServer) {
		var rows []int64
		a.set(func() { a.dead, rows = true, slices.Clone(a.rows[:len(a.rows)-lost]) })
		time.Sleep(3 * time.Second)
		b.set(func() { b.readOnly, b.rows = false, rows })
	}
}

func TestADeadHostDoesNotLengthenThePause(t *testing.T) {
	play(t, failover(0), func(r Report, shown string, _, b *fakeServer) {
		if r.PauseCount != 1 || r.LongestPauseMS < 2900 || r.LongestPauseMS > 3100 || r.Pauses[0].Open {
			t.Error("want one pause of 3 s")
		}
		if !r.Checked || r.Lost() || !b.dropped || r.TableKept {
			t.Error("want no loss, and no table")
		}
		if !strings.Contains(shown, "no write for 1.00 s") || !strings.Contains(shown, "pause of ") {
			t.Error("the pause must be shown while it lasts, and at its end")
		}
		if !r.Waiting.Open || r.Waiting.LongestMS < 14000 {
			t.Error("the waiting client must still hang")
		}
	})
}

func TestLostRowsAreNamedAndTheTableIsKept(t *testing.T) {
	play(t, failover(3), func(r Report, _ string, _, b *fakeServer) {
		if !r.Lost() || b.dropped || !strings.Contains(r.String(), "3 (rows 54-56)") {
			t.Error("want three missing rows")
		}
	})
}

func TestALaggingReplicaIsNotChecked(t *testing.T) {
	play(t, func(a, _ *fakeServer) { a.set(func() { a.dead = true }) }, func(r Report, _ string, _, b *fakeServer) {
		if r.Checked || r.Lost() || r.Missing != nil || !strings.Contains(r.String(), "unknown") || len(b.rows) > 0 {
			t.Error("want no verdict, and no write to the replica")
		}
		if !r.Pauses[0].Open || r.LongestPauseMS < 14900 {
			t.Error("the open pause must count")
		}
	})
}

func TestAnUnansweredCommitIsNotAcknowledged(t *testing.T) {
	play(t, func(a, _ *fakeServer) {
		a.set(func() { a.mute = true })
		time.Sleep(time.Second)
		a.set(func() { a.mute = false })
	}, func(r Report, _ string, a, _ *fakeServer) {
		const checksOwnRow = 1
		if r.Unanswered != 1 || *r.UnansweredCommitted != 1 || r.Lost() || int(r.Acknowledged)+1+checksOwnRow != len(a.rows) {
			t.Error("want one unanswered commit")
		}
	})
}

func TestComparisonAgreesWithSets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c comparison
		var present, missing, listed []int64
		var extra int64
		for i, state := range rapid.SliceOf(rapid.IntRange(0, 3)).Draw(t, "rows") {
			n, acked, exists := int64(i+1), state&1 != 0, state&2 != 0
			if acked {
				c.acked = extend(c.acked, Range{n, n})
			}
			if exists {
				present = append(present, n)
			}
			if acked && !exists {
				missing = append(missing, n)
			} else if exists && !acked {
				extra++
			}
		}
		for _, n := range present {
			c.found(n)
		}
		c.end()
		for _, r := range c.missingRows {
			for n := r.First; n <= r.Last; n++ {
				listed = append(listed, n)
			}
		}
		if !slices.Equal(listed, missing) || c.missing != int64(len(missing)) || c.extra != extra {
			t.Fatalf("got %+v; want %v missing and %d extra", c, missing, extra)
		}
	})
}

func TestOnlyTheLastPausesAreListed(t *testing.T) {
	var r Report
	for i := range int64(3 * maxListed) {
		r.addPause(Pause{DurationMS: i})
	}
	if r.PauseCount != 3*maxListed || len(r.Pauses) != maxListed || r.Pauses[0].DurationMS != 2*maxListed {
		t.Errorf("%d pauses, %d listed", r.PauseCount, len(r.Pauses))
	}
}

func TestAServersErrorLosesThePassword(t *testing.T) {
	target := &Target{servers: []server{{password: "hunter2"}}}
	if got := target.describe(errors.New("bad\n\x1b[2Jhunter2")); strings.Contains(got, "hunter2") || strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q", got)
	}
}
