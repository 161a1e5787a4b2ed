package db_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
)

// backUp takes a backup of the primary's data, which lacks the writes that follow. It returns a
// function that replaces the data with the backup.
func (b *bed) backUp(primary string) (restore func()) {
	b.t.Helper()
	backup := filepath.Join(b.Dir, "backup")
	b.snapshot(primary, backup)
	b.stays(primary, "after its backup")
	b.heartbeats(primary, 2)
	return func() {
		b.must(os.RemoveAll(b.file(primary, "data")))
		b.must(os.Rename(filepath.Join(backup, "data"), b.file(primary, "data")))
	}
}

func returnsWithBackup(b *bed, primary, standby string) {
	restore := b.backUp(primary)
	b.must(b.by.paired(b))
	b.bothDie(primary, standby)
	restore()
	b.standbyGoesOn(primary, standby)
	b.rebuild(primary)
}

// lonePrimaryReturnsWithBackup leaves no complete copy. An operator accepts the loss, and continues
// with the backup.
func lonePrimaryReturnsWithBackup(b *bed, primary, standby string) {
	b.must(b.PowerOff(standby))
	b.stays(primary, "without its standby")
	restore := b.backUp(primary)
	b.must(b.PowerOff(primary))
	restore()
	from := now()
	b.must(b.PowerOn(primary))
	b.must(b.PowerOn(standby))
	b.await("the status calls "+primary+" outdated", func() bool { return b.isOutdated(primary, from) })
	b.still(ttl, "by a primary that lacks acknowledged writes")
	b.tells(primary, "accept-loss")
	b.mustAsk(primary, "db", "accept-loss", group, "--to", primary, "--reason", "nothing newer is left")
	b.takenBy(primary)
	b.rebuild(standby)
}

// returnsEmpty has the primary come back with a new disk: a new server, and no state of solevip.
func returnsEmpty(b *bed, primary, standby string) {
	b.bothDie(primary, standby)
	b.must(os.RemoveAll(b.file(primary)))
	b.must(os.RemoveAll(filepath.Join(b.Dir, primary, "state")))
	b.install(primary)
	b.standbyGoesOn(primary, standby)
	b.succeeds(primary, "db", "init", group, "--yes")
}

// bothDie leaves every acknowledged write on the standby's disk.
func (b *bed) bothDie(primary, standby string) {
	b.t.Helper()
	b.must(b.Freeze("arb")) // nothing is decided meanwhile
	b.must(b.PowerOff(primary))
	b.hasAll(standby)
	b.must(b.PowerOff(standby))
	b.must(b.Thaw("arb"))
}

// isOutdated reports whether the status calls the primary's data outdated. The primary must not
// have accepted a write since it returned.
func (b *bed) isOutdated(primary string, returned time.Time) bool {
	b.t.Helper()
	if slices.ContainsFunc(b.ackedBy(primary), func(a ack) bool { return a.sent.After(returned) }) {
		b.t.Fatalf("%s takes writes, and lacks acknowledged ones", primary)
	}
	return slices.ContainsFunc(b.databaseStatus("arb").Nodes,
		func(n api.DatabaseNode) bool { return n.Node == primary && n.Outdated })
}

// standbyGoesOn brings both servers back, and the primary stays read-only. A standby of PostgreSQL
// is complete after a restart, and may take over by itself. Otherwise no server is writable until
// accept-loss, and no advice leads an operator to replace the only complete copy.
func (b *bed) standbyGoesOn(primary, standby string) {
	b.t.Helper()
	from := now()
	b.must(b.PowerOn(standby))
	b.must(b.PowerOn(primary))
	if _, is := b.engine.(postgreSQL); is {
		b.takenBy(standby)
		b.must(b.PowerOn(primary))
		return
	}
	b.await("the status calls "+primary+" outdated", func() bool { return b.isOutdated(primary, from) })
	b.tells(standby, "accept-loss")
	for range b.often(2, 10) {
		b.still(heartbeat, "by a primary that lacks acknowledged writes")
		if said := saidOf(b.databaseStatus(standby), standby); strings.Contains(said, "db rebuild") {
			b.t.Fatalf("the status advises replacing the only complete copy: %s", said)
		}
	}
	if out, err := b.ask(standby, "db", "rebuild", group); err == nil {
		b.t.Fatalf("the only complete copy was replaced: %s", out)
	}
	b.mustAsk(standby, "db", "accept-loss", group, "--to", standby, "--reason", "the primary's disk is gone")
	b.takenBy(standby)
	b.must(b.PowerOn(primary))
}

// saidOf is all that the status of a node says about that node.
func saidOf(d databaseStatus, node string) (said string) {
	for _, n := range d.Nodes {
		if n.Node == node {
			said = n.Why + "; " + n.Note
		}
	}
	return fmt.Sprintf("%s; %+v", said, d.Server)
}

// returnsTooLate brings a dead primary back after its successor has purged the log that it needs.
// It reports whether the former primary follows anyway, as PostgreSQL does with an archive.
func (b *bed) returnsTooLate(primary, standby string) (follows bool) {
	b.t.Helper()
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.more(300)
	b.purge(standby)
	b.more(300)
	b.must(b.PowerOn(primary))
	if b.isPostgreSQL() && b.production != nil {
		b.whole()
		return true
	}
	b.tells(primary, "db rebuild")
	return false
}
