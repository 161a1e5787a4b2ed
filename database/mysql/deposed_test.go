package mysql

import (
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/ports"
	"github.com/solevip/solevip/test/kit/tier"
)

// The primary is frozen through a failover, and both replicas are in the middle of a login there.
func TestTakeOverFromAFrozenPrimary(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "loose_rpl_semi_sync_source_wait_no_replica = OFF\nloose_rpl_semi_sync_source_timeout = 100")
	third := newServer(t, "")
	must(t, third.Follow(third.ctx, a.peer, true))
	must(t, <-a.order(1))
	b.await("it has the row", func() bool { return b.orders() == "1" })
	must(t, a.host.Find().Signal(syscall.SIGSTOP))
	for _, n := range []*node{b, third} {
		n.do("STOP REPLICA IO_THREAD", "SET GLOBAL replica_net_timeout = 3600", "START REPLICA IO_THREAD")
	}
	began := time.Now()
	fork := b.takeOver()
	t.Logf("promoted after %v", time.Since(began))
	port, err := ports.Reserve()
	must(t, err)
	unreachable := dbstate.Peer{Node: "db0", Address: netip.AddrPortFrom(b.peer.Address.Addr(), port)}
	third.Expect(dbstate.Expected{Unfenced: true, Members: []dbstate.Peer{a.peer, b.peer}})
	if third.Follow(third.ctx, unreachable, true) == nil || third.check().Acknowledges {
		t.Fatal("it still acknowledges its previous source")
	}
	third.do("SET GLOBAL rpl_semi_sync_replica_enabled = ON")
	b.pairWith(third)

	must(t, a.host.Find().Signal(syscall.SIGCONT))
	waiting := a.order(2)
	a.awaitWaiting(1)
	must(t, b.Kill(b.ctx))
	b.start()
	third.takeOver()
	must(t, a.PrepareStop(a.ctx))
	if <-waiting == nil {
		t.Fatal("the deposed primary has acknowledged a commit")
	}
	uuid, _ := a.files.uuid()
	for offset, want := range []bool{false, true, true} {
		if errant := fmt.Sprintf("%s:%d-999", uuid, lastOf(fork, uuid)+uint64(offset)); third.IsTail(database.Errant{Positions: errant}, fork) != want {
			t.Errorf("%s is a tail after %s: want %v", errant, fork, want)
		}
	}
	must(t, a.Trim(a.ctx, fork))
	a.start()
	third.pairWith(a)
	a.has("1")
}
