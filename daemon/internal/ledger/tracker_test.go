package ledger

import (
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// An operator's request may come between a record and its delivery. It must not quote a renewal
// that no machine has seen.
func TestARenewalIsNotedWithItsRecord(t *testing.T) {
	l := NewTracker(snapshot.Cluster{TTL: 3 * time.Second})
	recordAt := func(n uint64) arbiter.Record {
		return arbiter.Record{Index: n, Nodes: map[string]arbiter.Node{"db2": {Boot: arbiter.Boot{Node: "db2"}, Renewals: n}}}
	}
	l.Learn(time.Second, recordAt(1))
	earlier := l.Snapshot(time.Second)
	l.Learn(time.Minute, recordAt(2))
	if earlier.Record.Index != 1 || earlier.Pulses["db2"].At != time.Second {
		t.Error("a later record has changed a snapshot")
	}
	if at := l.Snapshot(0).SilentAt("db2"); at < time.Minute {
		t.Errorf("silent at %v, and it beat at 1m", at)
	}
	if l.Learn(time.Hour, recordAt(1)) || l.Record().Index != 2 || l.Snapshot(time.Hour).Renews("db2") {
		t.Error("an older record that comes late is news")
	}
}

func TestTheTimeOfAMaintenanceIsCountedHere(t *testing.T) {
	var m MaintenanceTimer
	overdue := func(now time.Duration) bool { _, due := m.Expire(now, "db1"); return due }
	log := slog.New(slog.DiscardHandler)
	on := arbiter.Maintenance{Serial: 1, On: true, ForMS: 60_000, Operator: "ann"}
	if m.See(0, arbiter.Maintenance{}, log) || m.Snapshot().Active(0) || overdue(time.Hour) {
		t.Error("none is taken for one")
	}
	if !m.See(time.Minute, on, log) || m.See(90*time.Second, on, log) {
		t.Error("one is new the first time, and only then")
	}
	if s := m.Snapshot(); !s.Active(90*time.Second) || s.Until != 2*time.Minute {
		t.Errorf("after half of its time: %+v", s)
	}
	if overdue(119*time.Second) || !overdue(2*time.Minute) || m.Snapshot().Active(2*time.Minute) {
		t.Error("it doesn't end after its time")
	}
	if overdue(2 * time.Minute) {
		t.Error("its end is proposed twice at once")
	}
	if !m.See(3*time.Minute, arbiter.Maintenance{Serial: 2}, log) || overdue(time.Hour) {
		t.Error("its end in the ledger is not the end")
	}
}

func TestASnapshotKnowsOfAnOutage(t *testing.T) {
	l := NewTracker(snapshot.Cluster{TTL: 3 * time.Second})
	l.Agreed(time.Minute, time.Minute, claim.Connection{Reconnect: 5 * time.Second})
	if left := l.Snapshot(time.Minute).ReconnectsFor("db2"); left < 5*time.Second {
		t.Errorf("a node has %v to reconnect", left)
	}
}

func TestABriefElectionIsNoLossOfTheQuorum(t *testing.T) {
	l := NewTracker(snapshot.Cluster{TTL: 3 * time.Second})
	led, leaderless, unanswered := snapshot.Health{Quorum: true, Leader: "db1"}, snapshot.Health{}, snapshot.Health{Leader: "db1"}
	for i, check := range []struct {
		found  snapshot.Health
		quorum bool
	}{
		{leaderless, false}, {led, true}, {leaderless, true},
		{led, true}, {leaderless, true}, {leaderless, false}, {leaderless, false},
		{led, true}, {unanswered, false},
	} {
		l.SetHealth(check.found, slog.New(slog.DiscardHandler))
		if got := l.Snapshot(0).Health.Quorum; got != check.quorum {
			t.Errorf("check %d: quorum is %t", i, got)
		}
	}
}
