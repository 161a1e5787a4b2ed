package mysql

import (
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestRolesAreSwapped(t *testing.T) {
	tier.Lab(t)
	a, b, _ := newPair(t, "")
	ctx := t.Context()
	a.do("CREATE TABLE shop.big (x LONGTEXT)", "INSERT INTO shop.big VALUES (REPEAT('x', 2000000))")
	must(t, a.Demote(ctx, true))
	a.StepDown(ctx)
	must(t, a.Promote(ctx, true)) // the standby did not come
	if a.role.steppingDown.Wait(ctx); !a.check().Waits {
		t.Fatal("the wait was switched off after the server had opened again")
	}
	must(t, <-a.order(1))
	must(t, a.Demote(ctx, true))
	a.StepDown(ctx)
	b.check()
	_, err := b.CatchUp(ctx)
	must(t, err)
	const logFile = "(SELECT local ->> '$.binary_log_file' FROM performance_schema.log_status)"
	before := b.get(logFile)
	must(t, b.PrepareSwap(ctx))
	if b.get(logFile) == before {
		t.Errorf("a replica would have all of %s read", before)
	}
	must(t, b.Promote(ctx, true))
	b.pairWith(a)
	must(t, <-b.order(2))
	a.await("it has both orders", func() bool { return a.orders() == "1,2" })
}
