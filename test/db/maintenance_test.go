package db_test

import (
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestMoveInMaintenance uses alone_after: never, so that writes go on only if the new primary gets a standby.
func TestMoveInMaintenance(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	pair := options{alone: "never", answer: patience}
	three := options{alone: "never", answer: patience, third: true}
	playOn(t, 0, onAll, builtIn{}, scenario{name: "79 switchovers during maintenance", o: pair, befall: switchoversInMaintenance})
	playOn(t, 0, onAll, builtIn{}, scenario{name: "79 a failover of three members during maintenance", o: three, befall: failoverInMaintenance})
}

// beginMaintenance returns when every member knows of it.
func (b *bed) beginMaintenance() {
	b.t.Helper()
	b.mustAsk("arb", "maintenance", "on", "--reason", "new switches")
	for _, node := range b.servers {
		b.tells(node, "new switches")
	}
}

func (b *bed) awaitStandby(primary, standby string) {
	b.t.Helper()
	b.await(standby+" is the standby of "+primary, func() bool {
		d := b.databaseStatus("arb")
		return d.Primary == primary && d.Standby == standby
	})
	b.heartbeats(primary, 3)
	b.more(20)
}

func switchoversInMaintenance(b *bed, primary, standby string) {
	defer b.pauseBackups()() // a switchover is refused while they block replay
	b.beginMaintenance()
	for range 2 {
		b.switchover(standby)
		primary, standby = standby, primary
		b.awaitStandby(primary, standby)
	}
	b.mustAsk("arb", "maintenance", "off")
}

func failoverInMaintenance(b *bed, _, _ string) {
	defer b.pauseBackups()()
	primary, standby, spare := b.roles()
	b.beginMaintenance()
	logged, spareLogged := b.logged(primary), b.logged(spare)
	b.signalServer(primary, syscall.SIGKILL)
	ahead := func() bool { return spareLogged("solevip db extra") } // its rebuild waits for the end of the maintenance
	b.await(spare+" follows, or is ahead", func() bool { return ahead() || b.databaseStatus("arb").Standby == spare })
	if !ahead() {
		b.awaitStandby(standby, spare)
	}
	if logged("starting the database server") {
		b.t.Error("the crashed server was started during the maintenance")
	}
	b.mustAsk("arb", "maintenance", "off")
}
