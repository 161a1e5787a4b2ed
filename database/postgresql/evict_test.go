package postgresql

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/test/kit/tier"
)

// withForeignReplica returns a primary whose standby is down, while a copy of it acknowledges.
func withForeignReplica(t *testing.T) (a, b *node) {
	a, b = newPair(t)
	a.Expect(dbstate.Expected{Standby: b.peer, Members: []dbstate.Peer{b.peer}})
	x := b.backup("x")
	password, err := a.conns.password(a.ctx())
	must(t, err)
	must(t, x.pg.data().WritePassword(password))
	must(t, x.pg.autoconf().Configure(autoconf.Set("primary_conninfo", conninfo(a.peer, b.ownName()))))
	must(t, b.process.Shutdown(b.ctx()))
	must(t, x.Start(x.ctx(), database.Replica))
	a.await("the copy is found", func() bool { return a.acks().Impersonates })
	return a, b
}

// acks checks the server without starting a task.
func (n *node) acks() dbstate.Acks {
	var s dbstate.State
	n.await("it responds", func() bool { s = n.Server.Check(n.ctx()); return s.Acks != nil && s.Unsure == "" })
	return *s.Acks
}

func TestOnlyTheTaskEvicts(t *testing.T) {
	tier.Lab(t)
	a, b := withForeignReplica(t)
	orders, before := a.shop(2), a.probe.stamp()
	for range 5 {
		orders.more(5)
		if acks := a.acks(); acks.Foreign == "" || acks.Evicted != 0 || a.probe.stamp() != before {
			t.Fatalf("a check has changed something: %+v", acks)
		}
	}

	t.Log("an eviction needs neither the connection for steps nor a login")
	step, err := a.conns.session(a.ctx())
	must(t, err)
	must(t, step.Reload(a.ctx(), "ALTER SYSTEM SET pre_auth_delay = 60"))
	quick, cancel := context.WithTimeout(a.ctx(), 45*time.Second)
	defer cancel()
	must(t, a.Upkeep(quick, dbstate.Evict))
	must(t, step.Reload(a.ctx(), "ALTER SYSTEM RESET pre_auth_delay"))
	step.Close()
	if acks := a.acks(); acks.Foreign != "" || acks.Evicted == 0 {
		t.Fatalf("after the eviction: %+v", acks)
	}

	brief, cancel := context.WithTimeout(a.ctx(), 10*pause)
	defer cancel()
	if a.Upkeep(brief, dbstate.Confirm) == nil {
		t.Error("a standby that is down has confirmed")
	}
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.Upkeep(a.ctx(), dbstate.Confirm))
	if err := a.Upkeep(a.ctx(), dbstate.RecordEvents); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a task of another kind: %v", err)
	}
}

func TestALateEvictionLeavesReplicationAsynchronous(t *testing.T) {
	tier.Lab(t)
	a, _ := withForeignReplica(t)
	_, seen, err := a.replication.replicas.current(a.ctx())
	must(t, err)
	for _, disableSync := range []func(){
		func() { // it has ended before its reload
			a.replication.sync.requested = namesSetting(nil)
			a.do("ALTER SYSTEM SET synchronous_standby_names = ''")
		},
		func() { must(t, a.DisableSync(a.ctx())) },
	} {
		disableSync()
		note := a.pg.data().Note()
		if err := a.replication.rename(a.ctx(), nil, seen); !errors.Is(err, errNamesChanged) || a.awaited() != "" || a.pg.data().Note() != note {
			t.Errorf("commits wait for %q, and the note is %+v: %v", a.awaited(), a.pg.data().Note(), err)
		}
	}
}

func TestAnEvictionThatIsCutShortIsRecorded(t *testing.T) {
	tier.Lab(t)
	a, _ := withForeignReplica(t)
	paired := a.pg.data().Note().Since
	a.do("INSERT INTO public.orders VALUES (1)")
	_, seen, err := a.replication.replicas.current(a.ctx())
	must(t, err)
	step, err := a.conns.session(a.ctx())
	must(t, err)
	defer step.Close()
	must(t, a.replication.sync.replaceNames(a.ctx(), step, seen, seen.ShouldAwait()))
	must(t, a.Upkeep(a.ctx(), dbstate.Evict))
	if n := a.pg.data().Note(); n.Doubt <= paired || n.Since <= paired {
		t.Errorf("the note says that all commits after %v waited for the standby: %+v", paired, n)
	}
}

func TestEnableSyncYieldsToAnEviction(t *testing.T) {
	tier.Lab(t)
	a, _ := withForeignReplica(t)
	who, before := a.awaited(), a.replication.sync.written()
	step, err := a.conns.session(a.ctx())
	must(t, err)
	defer step.Close()
	must(t, a.Upkeep(a.ctx(), dbstate.Evict))
	if err := a.replication.nameStandby(a.ctx(), step, who, before); !errors.Is(err, errNamesChanged) || a.awaited() == who {
		t.Errorf("the foreign replica has its name back: %v", err)
	}
	if err := a.replication.awaitFlush(a.ctx(), step, who, wal.Endless); !errors.Is(err, errNamesChanged) {
		t.Errorf("the step waits for the old name: %v", err)
	}
}

func TestEnableSyncClearsOnlyEarlierEvictions(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	for evicted, want := range map[wal.LSN]wal.LSN{1: 0, wal.Endless: wal.Endless} {
		n := a.pg.data().Note()
		n.Doubt = evicted
		must(t, a.pg.data().WriteNote(n))
		must(t, a.EnableSync(a.ctx(), b.peer))
		if n = a.pg.data().Note(); n.Doubt != want || n.Since < evicted {
			t.Errorf("after an eviction at %v the note is %+v", evicted, n)
		}
	}
}

func TestAFullServerEvictsAndANewDaemonConfirms(t *testing.T) {
	tier.Lab(t)
	a, b := withForeignReplica(t)
	expected := a.replication.replicas.expected()
	a.restartDaemon(a.fill)
	a.Expect(expected)
	step, err := a.conns.session(a.ctx())
	must(t, err)
	a.await("the eviction", func() bool { return a.Upkeep(a.ctx(), dbstate.Evict) == nil })
	step.Close()

	a.restartDaemon(func() {})
	a.Expect(expected)
	a.sees("the note's eviction counts", func(s dbstate.State) bool { return strings.Contains(s.Unsure, "has not confirmed") })
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	a.sees("the standby has confirmed", func(s dbstate.State) bool { return s.Unsure == "" && s.Acks.Evicted != 0 })
}
