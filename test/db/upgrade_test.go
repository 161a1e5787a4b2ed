//go:build linux

package db_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// released is the commit of 0.2.0, the oldest version whose pairs must keep working.
const released = "f0a0e30"

var releasedProgram = programOf(released)

// programOf returns a function that builds solevip of a commit once.
func programOf(commit string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		const script = `mkdir "$0" && git -C ../.. archive -o "$0.tar" "$1" && cd "$0" && tar -xf "$0.tar" && CGO_ENABLED=0 go build -buildvcs=false -o solevip ./cmd/solevip`
		dir := filepath.Join(workshop, commit)
		if out, err := exec.Command("sh", "-c", script, dir, commit).CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s: %w: %s", commit, err, out)
		}
		return filepath.Join(dir, "solevip"), nil
	})
}

func needCommit(t *testing.T, commit string) {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		need.Missing(t, "needs commit %s; run git fetch --unshallow", commit)
	}
}

// fromRelease is solevip as released, until a scenario installs the one under test.
type fromRelease struct{ builtIn }

func (fromRelease) options(lo *lab.Options, e engine, o options) {
	addDatabase(lo, e, o)
	lo.Binary, lo.NoGraceKey = filepath.Join(workshop, "installed"+unique()), true
}

// settings spare PostgreSQL a restart, also in the production profile. That release's db init
// restarts the standby for wal_log_hints, and fails if its daemon starts the server at that moment.
func (r fromRelease) settings(e engine) string {
	if _, is := e.(postgreSQL); is {
		return r.builtIn.settings(e) + "\nwal_log_hints = on"
	}
	return r.builtIn.settings(e)
}

func (fromRelease) prepare(b *bed) error {
	program, err := releasedProgram()
	if err != nil {
		return err
	}
	return os.Symlink(program, b.Binary)
}

// upgrade installs the program under test, and reloads one daemon after the other. Nothing moves, and
// the pair stays one while its nodes run different releases.
func (b *bed) upgrade(writer, partner string, order ...string) {
	b.t.Helper()
	epoch := b.epoch(writer)
	b.reloadUpgraded(writer, partner, order...)
	b.await("the partner has a heartbeat", func() bool { return b.lastHeartbeat(partner) > 0 })
	b.relaySyncIsSettled(writer)
	b.relaySyncIsSettled(partner)
	b.keepsPairing(writer)
	b.sameEpoch(writer, epoch)
	b.isComplete(writer)
}

// reloadUpgraded upgrades some nodes, and checks after each that the status promises a failover.
func (b *bed) reloadUpgraded(writer, partner string, order ...string) {
	b.t.Helper()
	b.must(os.Symlink(solevip, b.Binary+".new"))
	b.must(os.Rename(b.Binary+".new", b.Binary))
	for i, node := range order {
		b.mustAsk(node, "reload")
		b.await(node+" has a quorum", func() bool { s, err := b.Status(b.t.Context(), node); return err == nil && s.Quorum })
		b.stays(writer, "after the upgrade of "+node)
		b.awaitVerdict(true, partner+" can take over", order[:i+1]...)
		for range b.often(1, 8) { // in make test-db, longer than alone_after
			b.more(500)
			if d := b.standing(node); d.Partner != partner {
				b.t.Fatalf("%s is not the partner after the upgrade of %s: %+v", partner, node, d)
			}
		}
	}
}

// relaySyncIsSettled checks what became of the released program's sync_relay_log = 1. A MariaDB that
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

// TestUpgrade begins with a pair that the released program set up, and never runs db init again.
// After the failover the former writer becomes the partner, without a new copy.
func TestUpgrade(t *testing.T) {
	tier.Long(t)
	needCommit(t, released)
	t.Parallel()
	fenced := options{protection: underFence}
	playOn(t, onAll, onMariaDB, fromRelease{}, scenario{name: "upgrade by reload, the writer last", o: fenced, befall: func(b *bed, writer, partner string) {
		b.upgrade(writer, partner, "arb", partner, writer)
		b.failsOver(writer, partner)
	}})
	playOn(t, onAll, 0, fromRelease{}, scenario{name: "dry runs before the reload", o: fenced, accepted: true, befall: lossWithOlderDaemons})
	playOn(t, onAll, 0, fromRelease{}, scenario{name: "failover halfway through an upgrade", o: fenced, befall: func(b *bed, writer, partner string) {
		b.reloadUpgraded(writer, partner, "arb", partner)
		b.failsOver(writer, partner)
	}})
	playOn(t, onAll, 0, fromRelease{}, scenario{name: "upgrade by reload, the writer first", o: fenced, befall: func(b *bed, writer, partner string) {
		b.upgrade(writer, partner, writer, partner, "arb")
		b.failsOver(writer, partner)
	}})
}

// recentRelease is a release whose pairs are upgraded without any disturbance.
type recentRelease struct {
	fromRelease
	version, commit string
	program         func() (string, error)
}

func newRecentRelease(version, commit string) recentRelease {
	return recentRelease{version: version, commit: commit, program: programOf(commit)}
}

var (
	release040 = newRecentRelease("0.4.0", "00541132")
	release050 = newRecentRelease("0.5.0", "fcca8e2f")
)

func (r recentRelease) prepare(b *bed) error {
	program, err := r.program()
	if err != nil {
		return err
	}
	return os.Symlink(program, b.Binary)
}

// playUpgrades begins with a pair that the release set up, and never runs db init again.
func (r recentRelease) playUpgrades(t *testing.T) {
	needCommit(t, r.commit)
	t.Parallel()
	fenced := options{protection: underFence}
	whole := func(b *bed, primary, standby string) {
		expectSafeSettings := b.useUnsafeDefaults(primary, standby)
		b.undisturbed(primary, standby, func() {
			b.reloadUpgraded(primary, standby, "arb", standby, primary)
			expectSafeSettings()
		})
		b.await("the ledger has the newest version", func() bool {
			s, err := b.Status(b.t.Context(), "arb")
			return err == nil && s.Quorum && s.Upgrade == nil
		})
		b.awaitVerifiedReplication(standby, primary)
		b.failsOver(primary, standby)
		b.whole()
		b.awaitVerifiedReplication(primary, standby)
	}
	halfway := func(b *bed, primary, standby string) {
		b.reloadUpgraded(primary, standby, "arb", standby)
		b.failsOver(primary, standby)
	}
	playOn(t, onAll, 0, r, scenario{name: "upgrade from " + r.version + ", then a failover", o: fenced, befall: whole})
	playOn(t, onAll, 0, r, scenario{name: "failover halfway from " + r.version, o: fenced, befall: halfway})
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
	b.keepsPairing(primary)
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

func TestUpgradeFrom040(t *testing.T) {
	tier.Long(t)
	release040.playUpgrades(t)
}

func TestUpgradeFrom050(t *testing.T) {
	tier.Long(t)
	release050.playUpgrades(t)
}
