package mysql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/unsynced"
)

// receiveOnly commits three orders that the standby has in its relay log alone.
func receiveOnly(primary, standby *node) {
	primary.t.Helper()
	standby.do("STOP REPLICA SQL_THREAD")
	for id := 1; id <= 3; id++ {
		must(primary.t, <-primary.order(id))
	}
}

func TestReceivedCommitsSurviveRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, settings := range map[string]string{"defaults": "", "relay_log_recovery": "relay_log_recovery = ON"} {
		t.Run(name, func(t *testing.T) {
			a, b, l := newPair(t, settings)
			warns := func() bool { return strings.Contains(fmt.Sprint(b.check().Problems), "relay_log_recovery is ON") }
			before := warns()
			if must(t, b.Fix(b.ctx)); before != (settings != "") || warns() {
				t.Errorf("the problem is reported before the correction: %v; and after it: %v", before, warns())
			}
			runID := b.check().RunID
			receiveOnly(a, b)
			must(t, errors.Join(a.Kill(a.ctx), b.Kill(b.ctx)))
			b.start()
			if err := b.Follow(b.ctx, l.peer, true); err == nil {
				t.Error("it follows a primary that is down")
			}
			must(t, b.host.Stop(b.ctx))
			b.start()
			must(t, b.Kill(b.ctx))
			b.start()
			if state, err := b.CatchUp(b.ctx); err != nil || state.RunID == runID {
				t.Errorf("a restarted standby fails, or may take over unasked: %v", err)
			}
			must(t, b.Kill(b.ctx))
			b.start()
			b.takeOver()
			b.has("1,2,3")
		})
	}
}

// A prepared transaction blocks the applier at the second order, and has no session to end.
func TestInterruptedReplayAppliesEachCommitOnce(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "")
	receiveOnly(a, b)
	must(t, errors.Join(a.Kill(a.ctx), b.Kill(b.ctx)))
	b.start()
	unlogged := func(statements ...string) {
		b.do(slices.Concat([]string{"SET GLOBAL super_read_only = OFF", "SET sql_log_bin = 0"}, statements,
			[]string{"SET sql_log_bin = 1", "SET GLOBAL super_read_only = ON"})...)
	}
	unlogged("XA START 'x'", "INSERT INTO shop.orders (id) VALUES (2)", "XA END 'x'", "XA PREPARE 'x'")
	done := make(chan error, 1)
	go func() { _, err := b.CatchUp(b.ctx); done <- err }()
	b.await("the first order is applied", func() bool { return b.orders() == "1" })
	if must(t, b.Kill(b.ctx)); <-done == nil {
		t.Fatal("the interrupted replay succeeds")
	}
	b.start()
	if b.get("SELECT COUNT(*) FROM information_schema.innodb_trx WHERE trx_rows_modified > 0") != "0" {
		unlogged("XA ROLLBACK 'x'")
	}
	b.takeOver()
	b.has("1,2,3")
}

func TestTornRelayLogCostsOnlyItsEnd(t *testing.T) {
	tier.Long(t)
	a, b, _ := newPair(t, "")
	log := b.get("SELECT @@relay_log_basename")
	receiveOnly(a, b)
	must(t, errors.Join(a.Kill(a.ctx), b.Kill(b.ctx), unsynced.Fates[0].Befall(log+".0*")))
	b.start()
	b.takeOver()
	b.has("1,2")
}

func TestRelayLogOutlastsPrimaryWithOlderData(t *testing.T) {
	tier.Long(t)
	a, b, l := newPair(t, "")
	b.await("it has applied everything", func() bool { return b.check().Position == a.check().Position })
	before := a.get("SELECT @@gtid_executed")
	receiveOnly(a, b)
	must(t, errors.Join(a.Kill(a.ctx), b.Kill(b.ctx)))
	a.start()
	b.start()
	reset := "RESET BINARY LOGS AND GTIDS"
	if a.get("SELECT @@version LIKE '8.0.%'") == "1" {
		reset = "RESET MASTER"
	}
	a.do("SET GLOBAL super_read_only = OFF", reset, "SET GLOBAL gtid_purged = '"+before+"'")
	if err, errant := b.Follow(b.ctx, l.peer, true), new(database.Errant); !errors.As(err, &errant) {
		t.Errorf("following a primary that has lost commits: %v", err)
	}
	b.takeOver()
	b.has("1,2,3")
}
