package database

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

func TestAStalledPrimaryFailsOverPastABlockedReplay(t *testing.T) {
	for _, small := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, blocked := newProving(t, 5*time.Second, open, serving), ready
			blocked.Applied, blocked.ReplayBlocked, blocked.SmallBacklog = 1, "a query", small
			b.after(1100 * time.Millisecond)
			b.partnerSays(blocked, nil)
			b.stalls(on(OnStorage))
			b.after(2 * defaultDownAfter)
			if why := b.Fault(); (why != "") != small {
				t.Errorf("small backlog: %v, and the fault is %q", small, why)
			}
		})
	}
}

func TestWhenReplayIsReportedAsBlocked(t *testing.T) {
	advances := proof.Facts{Applying: true, Advancing: true}
	for name, row := range map[string]struct {
		blocked string
		facts   proof.Facts
		after   time.Duration
		want    bool
	}{
		"by a query":               {"a query", proof.Facts{Unsure: "a query"}, 0, true},
		"beside another doubt":     {"a query", proof.Facts{Unsure: "errant transactions"}, 0, false},
		"while it catches up":      {"", advances, time.Second, true},
		"when it stalls instead":   {"", proof.Facts{Applying: true}, time.Second, false},
		"when that takes too long": {"", advances, proof.CatchUpTime, false},
	} {
		k := Keeper{blockedAt: time.Hour}
		k.report.Replay.Blocked = row.blocked
		if got := k.replayBlocked(time.Hour+row.after, row.facts); (got != "") != row.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
