package mysql

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestCheckReportsAForeignReplicaAndUpkeepEvictsIt(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	a.expect(b, l)
	a.upkeep.Stop()
	foreign := newServer(t, "")
	must(t, foreign.Follow(foreign.ctx, a.peer, true))
	acks := func() (seen *dbstate.Acks) {
		a.await("a check is complete", func() bool { seen = a.Check(a.ctx).Acks; return seen != nil })
		return seen
	}
	const footprint = `SELECT CONCAT(@@gtid_executed, ' ', GROUP_CONCAT(id ORDER BY id)) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'`
	before := a.get(footprint)
	for range 20 {
		if seen := acks(); seen.Foreign == "" || !seen.Displaces || seen.Evicted != 0 {
			t.Fatalf("with a foreign replica: %+v", seen)
		}
		time.Sleep(evictTime / 4)
	}
	if after := a.get(footprint); after != before {
		t.Fatalf("checks changed the GTIDs and replicas from %s to %s", before, after)
	}

	a.await("it is evicted", func() bool { return a.Upkeep(a.ctx, dbstate.Evict) == nil })
	if seen := acks(); seen.Foreign != "" || seen.Evicted == 0 {
		t.Errorf("after the eviction: %+v", seen)
	}
	foreign.await("it has stopped", func() bool { return !foreign.check().Connected })
	a.await("the standby confirms", func() bool { return a.Upkeep(a.ctx, dbstate.Confirm) == nil })

	if acks(); a.probe.replicas.evictionProblems() == nil {
		t.Error("the eviction is not reported")
	}
	must(t, foreign.Follow(foreign.ctx, a.peer, false))
	a.await("the report ends", func() bool { acks(); return a.probe.replicas.evictionProblems() == nil })

	b.do("STOP REPLICA IO_THREAD")
	if a.Upkeep(a.ctx, dbstate.Confirm) == nil {
		t.Error("a disconnected standby has confirmed")
	}
	if err := a.Upkeep(a.ctx, dbstate.CancelWaits); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a task of another kind: %v", err)
	}
	if err := b.Upkeep(b.ctx, dbstate.RecordEvents); !errors.Is(err, mysqlbase.ErrReadOnly) {
		t.Errorf("a task on a replica: %v", err)
	}
}

// A demotion waits for the tasks that it has cancelled.
func TestAcceptOffersEndsWhileItsCommitWaits(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	b.do("STOP REPLICA IO_THREAD")
	must(t, b.db.with(b.ctx, func(c session, _ facts) error {
		there, err := b.db.remote(b.ctx, c, a.peer)
		must(t, err)
		t.Cleanup(there.Close)
		return there.Exec(b.ctx, "SET @"+offer+" = ?", b.uuidText()+":1")
	}))
	ctx, cancel := context.WithCancel(a.ctx)
	ended := make(chan error, 1)
	go func() { ended <- a.Upkeep(ctx, dbstate.AcceptOffers) }()
	a.await("the commit waits", func() bool { return a.Check(a.ctx).Waiting > 0 })
	cancel()
	a.await("the task ends", func() bool { return len(ended) > 0 })
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the task ended with %v", err)
	}
}

// The ledger names the next standby while an eviction still waits for the previous one's answer.
func TestEvictSparesTheNextStandby(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	a.upkeep.Stop()
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer hung.Close()
	previous := dbstate.Peer{Node: "previous", Address: netip.MustParseAddrPort(hung.Addr().String())}
	members := []dbstate.Peer{previous, b.peer}
	a.probe.lane.Close()
	for _, m := range members {
		a.probe.replicas.learn(m, identity{uuid: "before a rebuild"})
	}
	a.Expect(dbstate.Expected{Standby: previous, Members: members})
	go func() {
		if conn, err := hung.Accept(); err == nil {
			a.Expect(dbstate.Expected{Standby: b.peer, Members: members})
			conn.Close()
		}
	}()
	err = a.Upkeep(a.ctx, dbstate.Evict)
	if evicted := a.probe.replicas.evictionProblems(); err == nil || evicted != nil {
		t.Errorf("the eviction ended with %v, and reports %v", err, evicted)
	}
}

func TestEventsAreNotRecordedWhileNobodyAcknowledges(t *testing.T) {
	tier.Lab(t)
	a := newServer(t, "")
	must(t, a.Promote(a.ctx, true))
	if err := a.Upkeep(a.ctx, dbstate.RecordEvents); !errors.Is(err, mysqlbase.ErrWouldWait) || a.check().Waiting > 0 {
		t.Errorf("a commit may block the first base backup: %v", err)
	}
}
