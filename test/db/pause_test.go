package db_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestReplicasStayEqual covers what solevip does to keep a replica and its dumps true to the primary.
func TestReplicasStayEqual(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "a dump pauses replay", befall: dumpPausesReplay})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "root writes by accident", befall: rootWritesByAccident})
}

func dumpPausesReplay(b *bed, primary, standby string) {
	defer b.easeOff(0)() // or the standby may never catch up
	began := time.Now()
	b.say(standby, holdApplier)
	at := b.say(standby, heartbeatNumber)
	b.await("replay goes on", func() bool { return b.say(standby, heartbeatNumber) != at })
	if lasted := time.Since(began); lasted < proof.PauseTime {
		b.t.Errorf("replay was resumed after %v", lasted)
	}
	b.catchesUp(primary, standby)
	b.awaitStandbyAgain(primary)

	b.t.Log("a switchover waits for the end of a pause")
	b.say(standby, holdApplier)
	b.heartbeats(primary, 2)
	b.must(b.Switchover(b.t.Context(), standby))
	b.takenBy(standby)
	b.must(b.by.paired(b))

	b.t.Log("a failover ends it")
	b.say(primary, holdApplier)
	b.heartbeats(standby, 2)
	b.must(b.PowerOff(standby))
	b.takenBy(primary)
	b.must(b.PowerOn(standby))
}

func rootWritesByAccident(b *bed, primary, standby string) {
	write := func(node string) error {
		db := b.local(node)
		defer db.Close()
		_, err := db.ExecContext(b.t.Context(), "REPLACE INTO shop.odd VALUES (9)")
		return err
	}
	for range 2 {
		err := write(standby)
		if err == nil || !strings.Contains(err.Error(), "READ ONLY") && !b.engine.refuses(err) {
			b.t.Fatalf("root's write on %s: %v", standby, err)
		}
		b.switchover(standby)
		b.takenBy(standby)
		b.must(write(standby))
		b.must(b.by.paired(b))
		if format, err := b.do(standby, "SELECT @@binlog_format"); format != "ROW" {
			b.t.Errorf("binlog_format is %q: %v", format, err)
		}
		primary, standby = standby, primary
	}
}
