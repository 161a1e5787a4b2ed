package db_test

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/test/kit/tier"
)

// awaitVerdict waits until status --require-failover on every node gives an answer, with a text.
func (b *bed) awaitVerdict(possible bool, text string, nodes ...string) {
	b.t.Helper()
	for _, node := range nodes {
		var out string
		err := b.awaited("the verdict on "+node, func() bool {
			var failed error
			out, failed = b.ask(node, "status", "--require-failover")
			return (failed == nil) == possible && strings.Contains(out, text)
		})
		if b.t.Logf("status on %s:\n%s", node, out); err != nil {
			b.t.Fatalf("%v: want failover possible = %v, and %q", err, possible, text)
		}
	}
}

// failsOverPastBlockedReplay keeps the blocking session open until the promotion terminates it.
func failsOverPastBlockedReplay(b *bed, primary, standby string) {
	_, end := b.block(primary, standby)
	defer end()
	b.heartbeats(primary, proof.MaxLag+2)
	b.awaitVerdict(true, "failover still works", "arb", standby, primary)
	b.failsOver(primary, standby)
}

func failsOverPastBackupLock(b *bed, primary, standby string) {
	_, end := b.sit(b.local(primary), "FLUSH TABLES WITH READ LOCK")
	defer end()
	b.awaitVerdict(true, "waiting for a lock", "arb")
	b.failsOver(primary, standby)
}

// growBacklog writes more log than a standby is trusted to replay promptly.
func (b *bed) growBacklog(primary string) {
	b.t.Helper()
	if _, is := b.engine.(postgreSQL); !is {
		b.insist(primary, []string{"SET SESSION binlog_format = ROW", "CREATE TABLE IF NOT EXISTS shop.bulk (id SERIAL PRIMARY KEY, filler LONGTEXT)",
			"INSERT INTO shop.bulk (filler) VALUES (REPEAT('x', 5000000))", "DROP TABLE shop.bulk"})
		return
	}
	for range 65 {
		b.mustDo(primary, "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 4 << 20))")
	}
}

// TestVerdict checks that the status promises a failover beside a long query or a backup, and that
// the failover then loses nothing.
func TestVerdict(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, onPostgreSQL, builtIn{}, scenario{name: "a session blocks replay", befall: failsOverPastBlockedReplay})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "a backup locks the primary", befall: failsOverPastBackupLock})
}
