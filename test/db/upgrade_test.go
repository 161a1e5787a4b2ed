package db_test

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/published"
	"github.com/solevip/solevip/test/kit/tier"
)

// fromRelease is solevip as published, until a scenario installs the one under test.
type fromRelease struct {
	builtIn
	published.Release
	program func() (string, error)
}

func newFromRelease(r published.Release) *fromRelease {
	return &fromRelease{Release: r, program: sync.OnceValues(func() (string, error) { return r.Build(workshop) })}
}

// Release 0.1.0 managed no database.
var (
	release020 = newFromRelease(published.V020)
	release030 = newFromRelease(published.V030)
	release040 = newFromRelease(published.V040)
	release050 = newFromRelease(published.V050)
)

func (*fromRelease) options(lo *lab.Options, e engine, o options) {
	addDatabase(lo, e, o)
	lo.Binary, lo.NoGraceKey = filepath.Join(workshop, "installed"+unique()), true
}

// settings spare PostgreSQL a restart, also in the production profile. The db init of 0.2.0
// restarts the standby for wal_log_hints, and fails if its daemon starts the server at that moment.
func (r *fromRelease) settings(e engine) string {
	if _, is := e.(postgreSQL); is {
		return r.builtIn.settings(e) + "\nwal_log_hints = on"
	}
	return r.builtIn.settings(e)
}

func (r *fromRelease) prepare(b *bed) error {
	program, err := r.program()
	if err != nil {
		return err
	}
	return os.Symlink(program, b.Binary)
}

func (b *bed) installTested() {
	b.t.Helper()
	b.must(os.Symlink(solevip, b.Binary+".new"))
	b.must(os.Rename(b.Binary+".new", b.Binary))
}

// stopAndUpgrade stops the daemons in the manual's order, and starts the program under test. It
// returns the pair, which may have changed its roles.
func (b *bed) stopAndUpgrade(primary, standby string) (string, string) {
	b.t.Helper()
	for _, node := range []string{standby, primary, "arb"} {
		b.must(b.SignalDaemon(node, syscall.SIGTERM))
		b.await("the daemon on "+node+" has exited", func() bool { return !b.Runs(node) })
	}
	b.installTested()
	b.whole()
	b.awaitNewestLedger()
	primary = b.flows("after the upgrade")
	standby = lab.Other(primary)
	b.must(b.by.paired(b))
	b.await("the standby has a heartbeat", func() bool { return b.lastHeartbeat(standby) > 0 })
	b.isComplete(primary)
	return primary, standby
}

func (b *bed) awaitNewestLedger() {
	b.t.Helper()
	b.await("the ledger has the newest version", func() bool {
		s, err := b.Status(b.t.Context(), "arb")
		return err == nil && s.Quorum && s.Upgrade == nil
	})
}

// reloadUpgraded upgrades some nodes, and checks after each that the status promises a failover.
func (b *bed) reloadUpgraded(primary, standby string, order ...string) {
	b.t.Helper()
	b.installTested()
	for i, node := range order {
		b.mustAsk(node, "reload")
		b.await(node+" has a quorum", func() bool { s, err := b.Status(b.t.Context(), node); return err == nil && s.Quorum })
		b.stays(primary, "after the upgrade of "+node)
		b.awaitVerdict(true, standby+" can take over", order[:i+1]...)
		for range b.often(1, 8) { // in make test-db, longer than alone_after
			b.more(500)
			if d := b.databaseStatus(node); d.Standby != standby {
				b.t.Fatalf("%s is not the standby after the upgrade of %s: %+v", standby, node, d)
			}
		}
	}
}

// relaySyncIsSettled checks what became of the sync_relay_log = 1 of 0.2.0. A MariaDB that
// a control program starts has no file of solevip's, so its value counts as the operator's.
func (b *bed) relaySyncIsSettled(node string) {
	b.t.Helper()
	switch b.engine.(type) {
	case mySQL:
		b.answers(node, "SELECT @@sync_relay_log", "10000")
		b.answers(node, "SELECT variable_value FROM performance_schema.persisted_variables WHERE variable_name = 'sync_relay_log'", "10000")
	case mariaDB:
		if b.mustDo(node, "SELECT @@sync_relay_log") == "1" {
			b.tells(node, "sync_relay_log is 1")
		}
	}
}

// TestUpgradeAfterAStop begins with a pair that an old release set up, and never runs db init again.
// After the failover the previous primary becomes the standby, without a new copy.
func TestUpgradeAfterAStop(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, r := range []*fromRelease{release020, release030, release040} {
		r.Need(t)
		upgrade := func(b *bed, primary, standby string) {
			primary, standby = b.stopAndUpgrade(primary, standby)
			if r == release020 {
				b.relaySyncIsSettled(primary)
				b.relaySyncIsSettled(standby)
			}
			b.awaitStandbyAgain(primary)
			b.failsOver(primary, standby)
		}
		s := scenario{name: "stop " + r.Version + ", then upgrade", o: options{protection: underFence}, befall: upgrade}
		if r == release020 {
			playOn(t, onAll, onMariaDB, r, s)
		} else {
			playOn(t, onAll, 0, r, s)
		}
	}
}

// TestUpgradeFrom050 reloads the daemons of a pair one after the other, and never runs db init again.
func TestUpgradeFrom050(t *testing.T) {
	tier.Long(t)
	r := release050
	r.Need(t)
	t.Parallel()
	fenced := options{protection: underFence}
	whole := func(b *bed, primary, standby string) {
		expectSafeSettings := b.useUnsafeDefaults(primary, standby)
		b.undisturbed(primary, standby, func() {
			b.reloadUpgraded(primary, standby, "arb", standby, primary)
			expectSafeSettings()
		})
		b.awaitNewestLedger()
		b.awaitVerifiedReplication(standby, primary)
		b.failsOver(primary, standby)
		b.whole()
		b.awaitVerifiedReplication(primary, standby)
	}
	halfway := func(b *bed, primary, standby string) {
		b.reloadUpgraded(primary, standby, "arb", standby)
		b.failsOver(primary, standby)
	}
	playOn(t, onAll, 0, r, scenario{name: "upgrade from " + r.Version + ", then a failover", o: fenced, befall: whole})
	playOn(t, onAll, 0, r, scenario{name: "failover halfway from " + r.Version, o: fenced, befall: halfway})
	primaryFirst := func(b *bed, primary, standby string) {
		b.reloadUpgraded(primary, standby, primary, standby, "arb")
		b.failsOver(primary, standby)
	}
	playOn(t, onAll, 0, r, scenario{name: "upgrade by reload, the primary first", o: fenced, befall: primaryFirst})
}

// awaitVerifiedReplication waits until a replica streams over TLS from a primary that it has verified.
func (b *bed) awaitVerifiedReplication(replica, primary string) {
	b.t.Helper()
	if _, is := b.engine.(postgreSQL); !is {
		b.verifies(replica, primary)
		return
	}
	b.answers(replica, `SELECT count(*) FROM pg_stat_wal_receiver
		WHERE status = 'streaming' AND conninfo LIKE '%channel_binding=require%'`, "1")
	b.answers(primary, "SELECT min(ssl::int) FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)", "1")
	b.awaitStandbyAgain(primary)
}

// useUnsafeDefaults sets up what releases before 0.6.0 left unsafe. The result checks that an
// upgrade has corrected it.
func (b *bed) useUnsafeDefaults(primary, standby string) (expectSafeSettings func()) {
	switch b.engine.(type) {
	case postgreSQL:
		const level = "SELECT subsynccommit FROM pg_subscription"
		b.mustDo(primary, "CREATE SUBSCRIPTION feed CONNECTION '' PUBLICATION feed WITH (connect = false)")
		b.answers(standby, level, "off")
		return func() { b.answers(standby, level, "on") }
	case mariaDB:
		const settings = "SELECT CONCAT(@@global.binlog_format, ' ', @@global.tx_read_only + 0)"
		b.answers(standby, settings, "MIXED 0")
		return func() {
			b.answers(primary, settings, "ROW 0")
			b.answers(standby, settings, "ROW 1")
		}
	}
	return func() {}
}
