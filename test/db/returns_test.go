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

// backUp takes a backup of the writer's data, which lacks the writes that follow. It returns how to
// put that in their place.
func (b *bed) backUp(writer string) (restore func()) {
	b.t.Helper()
	backup := filepath.Join(b.Dir, "backup")
	b.snapshot(writer, backup)
	b.stays(writer, "after its backup")
	b.heartbeats(writer, 2)
	return func() {
		b.must(os.RemoveAll(b.file(writer, "data")))
		b.must(os.Rename(filepath.Join(backup, "data"), b.file(writer, "data")))
	}
}

func returnsWithBackup(b *bed, writer, partner string) {
	restore := b.backUp(writer)
	b.must(b.by.paired(b))
	b.bothDie(writer, partner)
	restore()
	b.partnerGoesOn(writer, partner)
	b.rebuild(writer)
}

// loneWriterReturnsWithBackup leaves no complete copy. A person goes on with the backup.
func loneWriterReturnsWithBackup(b *bed, writer, partner string) {
	b.must(b.PowerOff(partner))
	b.stays(writer, "without its partner")
	restore := b.backUp(writer)
	b.must(b.PowerOff(writer))
	restore()
	from := now()
	b.must(b.PowerOn(writer))
	b.must(b.PowerOn(partner))
	b.await("the status calls "+writer+" outdated", func() bool { return b.isOutdated(writer, from) })
	b.still(ttl, "by a writer that lacks acknowledged writes")
	b.tells(writer, "accept-loss")
	b.mustAsk(writer, "db", "accept-loss", group, "--to", writer, "--reason", "nothing newer is left")
	b.takenBy(writer)
	b.rebuild(partner)
}

// returnsEmpty has the writer come back with a new disk: a new server, and no state of solevip.
func returnsEmpty(b *bed, writer, partner string) {
	b.bothDie(writer, partner)
	b.must(os.RemoveAll(b.file(writer)))
	b.must(os.RemoveAll(filepath.Join(b.Dir, writer, "state")))
	b.install(writer)
	b.partnerGoesOn(writer, partner)
	b.succeeds(writer, "db", "init", group, "--yes")
}

// bothDie leaves every acknowledged write on the partner's disk.
func (b *bed) bothDie(writer, partner string) {
	b.t.Helper()
	b.must(b.Freeze("arb")) // nothing is decided meanwhile
	b.must(b.PowerOff(writer))
	b.hasAll(partner)
	b.must(b.PowerOff(partner))
	b.must(b.Thaw("arb"))
}

// isOutdated reports whether the status says so of a writer, which must not have taken a write since
// it returned.
func (b *bed) isOutdated(writer string, returned time.Time) bool {
	b.t.Helper()
	if slices.ContainsFunc(b.ackedBy(writer), func(a ack) bool { return a.sent.After(returned) }) {
		b.t.Fatalf("%s takes writes, and lacks acknowledged ones", writer)
	}
	return slices.ContainsFunc(b.standing("arb").Nodes, func(n api.DatabaseNode) bool { return n.Node == writer && n.Outdated })
}

// partnerGoesOn brings both back, and the writer stays closed. A standby of PostgreSQL is complete
// after a restart, and may take over by itself. Otherwise nobody writes until accept-loss, and nothing
// leads a person to replace the only complete copy.
func (b *bed) partnerGoesOn(writer, partner string) {
	b.t.Helper()
	from := now()
	b.must(b.PowerOn(partner))
	b.must(b.PowerOn(writer))
	if _, is := b.engine.(postgreSQL); is {
		b.takenBy(partner)
		b.must(b.PowerOn(writer))
		return
	}
	b.await("the status calls "+writer+" outdated", func() bool { return b.isOutdated(writer, from) })
	b.tells(partner, "accept-loss")
	for range b.often(2, 10) {
		b.still(heartbeat, "by a writer that lacks acknowledged writes")
		if said := saidOf(b.standing(partner), partner); strings.Contains(said, "db rebuild") {
			b.t.Fatalf("the status advises replacing the only complete copy: %s", said)
		}
	}
	if out, err := b.ask(partner, "db", "rebuild", group); err == nil {
		b.t.Fatalf("the only complete copy was replaced: %s", out)
	}
	b.mustAsk(partner, "db", "accept-loss", group, "--to", partner, "--reason", "the writer's disk is gone")
	b.takenBy(partner)
	b.must(b.PowerOn(writer))
}

// saidOf is all that the status of a node says about that node.
func saidOf(d standing, node string) (said string) {
	for _, n := range d.Nodes {
		if n.Node == node {
			said = n.Why + "; " + n.Note
		}
	}
	return fmt.Sprintf("%s; %+v", said, d.Server)
}

// returnsTooLate brings a dead writer back when its successor has purged the log since then. It
// reports whether that one follows all the same, as PostgreSQL does with an archive.
func (b *bed) returnsTooLate(writer, partner string) (follows bool) {
	b.t.Helper()
	b.must(b.PowerOff(writer))
	b.takenBy(partner)
	b.more(300)
	b.purge(partner)
	b.more(300)
	b.must(b.PowerOn(writer))
	if b.isPostgreSQL() && b.production != nil {
		b.whole()
		return true
	}
	b.tells(writer, "db rebuild")
	return false
}
