package mysql

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestAMemberAtItsRivalsAddressIsRefusedAsStandby(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, b, c := newServer(t, ""), newServer(t, ""), newServer(t, "")
	ctx := a.ctx
	behindNAT, both := a.linkFrom("127.0.0.2").peer, []dbstate.Peer{b.peer, c.peer}
	a.Expect(dbstate.Expected{Members: both, MayAcknowledge: both})
	must(t, a.Promote(ctx, false))
	for _, move := range [][2]*node{{c, b}, {b, c}} { // while both respond, either may be the standby
		must(t, move[1].Follow(ctx, behindNAT, false))
		must(t, move[0].Follow(ctx, behindNAT, true))
		a.await("the member is accepted", func() bool { return a.EnableSync(ctx, move[0].peer) == nil })
		a.Expect(dbstate.Expected{Standby: move[0].peer, Members: both, MayAcknowledge: []dbstate.Peer{move[0].peer}})
		a.await("the other is let in", func() bool { return a.Upkeep(ctx, dbstate.LetMembersIn) == nil })
		a.Expect(dbstate.Expected{Members: both, MayAcknowledge: both})
	}

	must(t, b.Kill(ctx)) // it may come back at any moment, and would acknowledge then
	must(t, c.Follow(ctx, behindNAT, true))
	if err := a.EnableSync(ctx, c.peer); err == nil || !strings.Contains(err.Error(), "connects from 127.0.0.2 like") {
		t.Fatalf("the second member at that address: %v", err)
	}

	must(t, c.Follow(ctx, a.linkFrom("127.0.0.3").peer, true))
	a.await("it is accepted at an address of its own", func() bool { return a.EnableSync(ctx, c.peer) == nil })
	if got := a.get("SELECT GROUP_CONCAT(DISTINCT host) FROM mysql.user WHERE max_updates > 0"); got != "127.0.0.2" {
		t.Errorf("the locked hosts are %q", got)
	}
}
