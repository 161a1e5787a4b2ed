package proof

import (
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// withThird adds the member db3.
func (s site) withThird(f Facts) Case {
	s.group.Data.Copies += " db3=db3"
	c := s.seen()
	c.Members = append(c.Members, "db3")
	c.Record.Nodes["db3"] = arbiter.Node{
		Boot: arbiter.Boot{Node: "db3"}, Knows: arbiter.Version,
		Servers: arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "life", Copy: "db3", Facts: f.String()}}),
	}
	return c
}

func TestWhyAReplicaDoesNotReplicate(t *testing.T) {
	// Each row changes a replica that stands at heartbeat 99, while the primary is at n.
	for name, row := range map[string]struct {
		change func(f *Facts, n uint64)
		want   problem.Code
	}{
		"healthy":                      {func(f *Facts, n uint64) { f.Received, f.Applied, f.Fed = n-1, n-1, true }, ""},
		"a dead connection":            {func(*Facts, uint64) {}, problem.NotReceiving},
		"disconnected":                 {func(f *Facts, _ uint64) { f.Receiving = false }, problem.NotReceiving},
		"another source":               {func(f *Facts, n uint64) { f.Source, f.Received, f.Applied = "db2", n, n }, problem.NotReceiving},
		"receives a large transaction": {func(f *Facts, n uint64) { f.Replication.Received.Byte = n }, ""},
		"replays a large transaction":  {func(f *Facts, n uint64) { f.Received = n }, ""},
		"replays before it connects":   {func(f *Facts, n uint64) { f.Receiving, f.Replication.LSN = false, fmt.Sprint(n) }, ""},
		"WAL replay hangs":             {func(f *Facts, n uint64) { f.Received, f.Replication.LSN = n, "0/1" }, problem.NotApplying},
		"paused":                       {func(f *Facts, n uint64) { f.Received, f.Applying, f.ReplayBlocked = n, false, "paused" }, problem.NotApplying},
		"held by a query": {func(f *Facts, n uint64) {
			f.Received, f.Applying, f.ReplayBlocked, f.Unsure = n, false, "query", "query"
		}, ""},
		"replay failed":                 {func(f *Facts, _ uint64) { f.Applying, f.Breaks, f.BreaksCode = false, "error", problem.NotApplying }, problem.NotApplying},
		"replay fails after each retry": {func(f *Facts, n uint64) { f.Received, f.Applying = n, n%4 == 0 }, problem.NotApplying},
		"delayed": {func(f *Facts, n uint64) {
			f.Received, f.Applied, f.Breaks, f.BreaksCode = n, n-60, "delay", problem.Behind
		}, problem.Behind},
		"down":          {func(f *Facts, _ uint64) { f.Up = false }, problem.ServerDown},
		"being rebuilt": {func(f *Facts, _ uint64) { f.Up, f.Replication.Rebuilding = false, true }, ""},
		"diverged":      {func(f *Facts, _ uint64) { f.Errant = true }, problem.ErrantTransactions},
		"never set up":  {func(f *Facts, _ uint64) { f.NotSetUp = true }, problem.NeedsCopy},
	} {
		s, w := serving(), Watch{}
		for now := time.Duration(0); now < time.Minute; now += Every {
			f := s.Standby.Facts
			f.Replication = &Replication{}
			s.Primary.Applied++
			row.change(&f, s.Primary.Applied)
			w.Note(now, s.withThird(f))
			w.Note(now+Every/2, s.withThird(f)) // the same report again
			got := w.Replica("db3")
			if now < row.want.Row().Grace.Routine && !got.IsZero() ||
				now > AddStandbyTime && (got.Code != row.want || row.want != "" && got.Advice() == "") {
				t.Fatalf("%s, after %v: %+v; want %q", name, now, got, row.want)
			}
		}
	}
}

func TestAReplacementIsUnderWayOnlyForAWhile(t *testing.T) {
	s, w := serving(), Watch{}
	s.group.Data.Standby, s.Primary.Nominee, s.Primary.Answered = "", "db3", false
	c := s.withThird(s.Standby.Facts)
	w.Note(0, c)
	if _, why := w.Successor(time.Second, c); why.Code != problem.DatabaseSettling || why.What != "db3 is becoming the synchronous standby" || !w.Down(time.Second, c).IsZero() {
		t.Errorf("at first: %+v", why)
	}
	if _, why := w.Successor(time.Minute, c); why.Code != problem.NoStandby {
		t.Errorf("after a minute: %+v", why)
	}
}

func TestAReplicaIsExcusedOnlyForAWhile(t *testing.T) {
	held := func(f *Facts, n uint64) { f.Received, f.ReplayBlocked, f.Unsure = n, "query", "query" }
	for want, change := range map[problem.Code]func(f *Facts, n uint64){
		problem.NotApplying:  held,
		problem.NotReceiving: func(f *Facts, n uint64) { f.Receiving, f.Received, f.Applied = false, n-60, n-60 },
		"":                   func(f *Facts, n uint64) { held(f, n); f.Applying, f.Applied = false, n-n%60 }, // one query after another
	} {
		s, w := serving(), Watch{}
		for now := time.Duration(0); now < 10*time.Minute+time.Minute; now += Every {
			f := s.Standby.Facts
			s.Primary.Applied++
			change(&f, s.Primary.Applied)
			w.Note(now, s.withThird(f))
			if got := w.Replica("db3"); now < 10*time.Minute && !got.IsZero() ||
				now > 10*time.Minute+AddStandbyTime && got.Code != want {
				t.Fatalf("after %v: %+v; want %q", now, got, want)
			}
		}
	}
}

func TestAStallOutlastsOnlyAShortSilence(t *testing.T) {
	s, w := serving(), Watch{}
	f := s.Standby.Facts
	f.Receiving = false
	c := s.withThird(f)
	for now := time.Duration(0); now < 3*time.Minute; now += Every {
		c.Alive = func(node string) bool { return node != "db3" || now < time.Minute && now%(10*Every) < 7*Every }
		w.Note(now, c)
		if got := w.Replica("db3"); now > AddStandbyTime && now < time.Minute && got.Code != problem.NotReceiving ||
			now > 2*time.Minute && !got.IsZero() {
			t.Fatalf("after %v: %+v", now, got)
		}
	}
}

func TestAStoppedStandbyMayStartSlowly(t *testing.T) {
	for name, row := range map[string]struct {
		stopped, answers bool
		after            time.Duration
		away             bool
	}{
		"it is starting":       {stopped: true, after: time.Minute - 1, away: true},
		"it never starts":      {stopped: true, after: time.Minute},
		"it answers":           {stopped: true, answers: true, after: time.Second},
		"it was never stopped": {after: time.Second},
	} {
		s, w := serving(), Watch{}
		running := s.Standby
		w.Note(0, s.seen())
		s.alone()
		s.crash(&s.Standby)
		s.Standby.Stopped = row.stopped
		w.Note(time.Second, s.seen())
		w.Note(time.Hour, s.seen())
		if s.Standby.Stopped = false; row.answers {
			s.Standby = running
		}
		now := time.Hour + row.after
		w.Note(now, s.seen())
		if w.Away() != row.away {
			t.Errorf("%s: away is %t", name, w.Away())
		}
		if _, why := w.Successor(now, s.seen()); row.away && why.Code != problem.DatabaseSettling || !row.stopped && why.Code != problem.ServerDown {
			t.Errorf("%s: the cause is %+v", name, why)
		}
		if w.LongUnproved(now+AddStandbyTime-1) == row.stopped {
			t.Errorf("%s: the time for the pairing begins anew only after a planned stop", name)
		}
	}
}
