package db_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// importOn imports an export into the embedded ledger on a node whose daemon is stopped, and returns what that prints.
func (b *bed) importOn(node, export string, more ...string) string {
	b.t.Helper()
	file := filepath.Join(b.Dir, "export.json")
	b.must(os.WriteFile(file, []byte(export), 0o600))
	out, err := b.RunOn(b.t.Context(), node, append([]string{solevip, "ledger", "import", file, "-c", b.ConfigFile(), "--node", node,
		"--state-dir", filepath.Join(b.Dir, node, "state"), "--yes-i-mean", "lab"}, more...)...)
	b.must(err)
	return out
}

// halt stops the daemon of a node, and leaves its server running.
func (b *bed) halt(node string) {
	b.t.Helper()
	b.must(b.SignalDaemon(node, syscall.SIGTERM))
	b.await(node+"'s daemon has ended", func() bool { return !b.Runs(node) })
}

// TestTheLedgerMoves has the writer go on by itself after a sealed export, and wait for a person after a backup.
func TestTheLedgerMoves(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{}, scenario{name: "sealed, then a backup", befall: func(b *bed, primary, standby string) {
		export := b.mustAsk("arb", "ledger", "export", "--seal", "--yes-i-mean", "lab")
		b.halt("arb")
		if said := b.importOn("arb", export); !strings.Contains(said, "keeps its primary, "+primary) {
			b.t.Fatalf("the import says:\n%s", said)
		}
		b.must(b.Respawn("arb"))
		for _, node := range []string{standby, primary} {
			b.halt(node)
			b.must(b.Respawn(node))
		}
		b.whole()
		b.takenBy(primary)

		for _, node := range []string{standby, "arb", primary} {
			b.halt(node)
		}
		b.importOn("arb", export, "--as-backup")
		b.must(b.Respawn("arb"))
		for _, node := range []string{standby, primary} {
			b.must(os.RemoveAll(filepath.Join(b.Dir, node, "state", "raft")))
			b.must(b.Respawn(node))
			b.succeeds("arb", "cluster", "add", node)
		}
		b.tells(primary, "cluster state was restored from a backup")
		b.succeeds(primary, "db", "accept-loss", "db", "--to", primary, "--reason", "it wrote last")
		b.whole()
	}})
}
