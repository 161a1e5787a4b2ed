package syncset

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// MySQL changes its role without a restart, and counts the switch to asynchronous replication that
// follows a demotion.
func TestNoDeadlineOutlastsADemotion(t *testing.T) {
	primary := func(mark uint64) dbstate.State {
		return dbstate.State{Up: true, Writable: true, Waits: true, Acks: &dbstate.Acks{Process: "1", Asynchronous: mark}}
	}
	var tracker Tracker
	tracker.Observe(0, primary(0))
	tracker.Observe(time.Second, primary(1))
	tracker.Observe(2*time.Second, dbstate.State{Up: true})
	for _, now := range []time.Duration{time.Hour, time.Hour + ConfirmLimit} {
		if v := tracker.Observe(now, primary(2)); v.Broken != "" || v.Unsure == "" {
			t.Errorf("promoted again, at %v: %+v", now, v)
		}
	}
}

func TestWhichProofSettlesUnconfirmedCommits(t *testing.T) {
	evicted, foreign := dbstate.Acks{Evicted: 1}, dbstate.Acks{Foreign: "a replica"}
	query, heartbeat := (*Tracker).BeginQuery, (*Tracker).BeginHeartbeat
	for name, row := range map[string]struct {
		before, during dbstate.Acks
		begin          func(*Tracker, time.Duration) Proof
		settles        bool
	}{
		"a query after an eviction":                  {evicted, evicted, query, true},
		"a heartbeat after an eviction":              {evicted, evicted, heartbeat, true},
		"a query from before a second eviction":      {evicted, dbstate.Acks{Evicted: 2}, query, false},
		"a query from before a foreign replica left": {foreign, dbstate.Acks{}, query, false},
		"a query from before a restart":              {evicted, dbstate.Acks{Process: "2", Evicted: 1}, query, false},
		"a heartbeat beside an unidentified replica": {dbstate.Acks{Evicted: 1, Unidentified: true}, evicted, heartbeat, false},
	} {
		var tracker Tracker
		observe := func(seen dbstate.Acks) Verdict {
			return tracker.Observe(time.Hour, dbstate.State{Up: true, Writable: true, Waits: true, Acks: &seen})
		}
		observe(row.before)
		proof := row.begin(&tracker, time.Hour)
		observe(row.during)
		tracker.Proved(proof)
		if v := observe(row.during); (v.Unsure == "") != row.settles || slices.Contains(v.Tasks, dbstate.Confirm) == row.settles {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

// A commit may have ended unacknowledged between the last check and FLUSH STATUS.
func TestAResetCounterNeedsAConfirmation(t *testing.T) {
	primary := func(acks dbstate.Acks) dbstate.State {
		return dbstate.State{Up: true, Writable: true, Waits: true, Acks: &acks}
	}
	for _, before := range []dbstate.Acks{{Interrupted: 3}, {Asynchronous: 3}} {
		var tracker Tracker
		tracker.Observe(0, primary(before))
		tracker.Proved(tracker.BeginQuery(0))
		tracker.Observe(time.Second-ConfirmGrace, primary(dbstate.Acks{}))
		if v := tracker.Observe(time.Second, primary(dbstate.Acks{})); v.Unsure == "" {
			t.Errorf("after a reset of %+v: %+v", before, v)
		}
		tracker.Proved(tracker.BeginQuery(time.Second))
		if v := tracker.Observe(time.Hour, primary(dbstate.Acks{})); v.Unsure != "" {
			t.Errorf("after the confirmation: %+v", v)
		}
	}
}
