package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/solevip/solevip/internal/host/sleep"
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

func (s *fakeServer) close()                      {}
func (s *fakeServer) pooled(context.Context) bool { return false }

func (s *fakeServer) query(ctx context.Context, statement string) ([]string, error) {
	if statement == "sleep" {
		sleep.For(ctx, sleepTime)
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
	case statement == "identity":
		return []string{fmt.Sprintf("%p", s)}, true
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

var testOptions = Options{Interval: 90 * time.Millisecond, Timeout: 2 * time.Second, Progress: io.Discard}

func targetOf(servers ...*fakeServer) *Target {
	target := &Target{dialect: dialect{readOnly: "read-only", schema: "schema", identity: "identity", sleep: "sleep"}}
	for _, s := range servers {
		open := func(context.Context, string) (session, error) { return s, nil }
		target.servers = append(target.servers, server{address: "db", open: open})
	}
	return target
}

// play probes a primary and a replica for 20 s. The fault begins after 5 s.
func play(t *testing.T, fault func(a, b *fakeServer), check func(r Report, shown string, a, b *fakeServer)) {
	synctest.Test(t, func(t *testing.T) {
		a, b := new(fakeServer), &fakeServer{readOnly: true}
		var shown strings.Builder
		o := testOptions
		o.Progress = &shown
		p, err := Start(t.Context(), targetOf(a, b), o)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(5*time.Second, func() { fault(a, b) })
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		p.Write(t.Context(), ctx)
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
		const ownRows = 2 // of the start and of the check
		if r.Unanswered != 1 || *r.UnansweredCommitted != 1 || r.Lost() || int(r.Acknowledged)+1+ownRows != len(a.rows) {
			t.Error("want one unanswered commit")
		}
	})
}

func TestAReplicaThatTakesWritesGetsNone(t *testing.T) {
	a, b := new(fakeServer), new(fakeServer)
	if _, err := Start(t.Context(), targetOf(b, a), testOptions); !errors.Is(err, errTwoPrimaries) || len(b.rows) > 0 {
		t.Errorf("got %v and the rows %v", err, b.rows)
	}
	if _, err := Start(t.Context(), targetOf(a, a), testOptions); err != nil {
		t.Errorf("two addresses of one server: %v", err)
	}
}

func TestTwoPrimariesGiveNoVerdict(t *testing.T) {
	promote := func(_, b *fakeServer) { b.set(func() { b.readOnly = false }) }
	play(t, promote, func(r Report, _ string, a, _ *fakeServer) {
		if r.Checked || a.dropped || !strings.Contains(r.CheckError, "both take writes") {
			t.Error("want no verdict")
		}
	})
}

// HAProxy on its defaults leaves established connections on a former primary.
func TestTheCheckFollowsAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := targetOf(new(fakeServer))
		p, err := Start(t.Context(), target, testOptions)
		if err != nil {
			t.Fatal(err)
		}
		target.servers = targetOf(new(fakeServer)).servers
		writing, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		p.Write(t.Context(), writing)
		if r := p.Finish(t.Context(), time.Second); !r.Lost() {
			t.Errorf("want the former primary's rows missing:\n%s", r)
		}
	})
}

func TestGivingUpWaitsForNoServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := new(fakeServer)
		p, err := Start(t.Context(), targetOf(a), testOptions)
		if err != nil {
			t.Fatal(err)
		}
		a.dead = true
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		p.Write(ctx, ctx)
		if r := p.Finish(ctx, time.Minute); r.Checked || time.Since(began) != time.Second {
			t.Errorf("ended after %v:\n%s", time.Since(began), r)
		}
	})
}

// pager takes 10 s for the first line about a write.
type pager struct{ sync.Once }

func (p *pager) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "no write") {
		p.Do(func() { time.Sleep(10 * time.Second) })
	}
	return len(line), nil
}

func TestBlockedOutputIsNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Probe{o: Options{Progress: new(pager)}}
		p.timeWrite(func() error { time.Sleep(1500 * time.Millisecond); return nil })
		if p.report.LongestPauseMS != 1500 {
			t.Errorf("got %d ms", p.report.LongestPauseMS)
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
