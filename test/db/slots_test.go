package db_test

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const (
	createSlot = "SELECT pg_create_physical_replication_slot('barman', true)"
	dropSlot   = "SELECT pg_drop_replication_slot('barman')"
)

func TestAPlannedMoveLosesNoSlot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onPostgreSQL, onPostgreSQL, builtIn{}, scenario{name: "commands", befall: refusesToLoseSlot})
	playOn(t, onPostgreSQL, onPostgreSQL, withPreempt{}, scenario{name: "failback", befall: failbackWaitsForSlot})
}

func refusesToLoseSlot(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	for _, row := range []struct{ node, command string }{
		{"arb", "switchover " + group},
		{standby, "switchover --dry-run " + group},
		{primary, "node standby --reason test " + primary},
		{primary, drainCommand(b, primary, "")},
		{primary, "db leave " + group},
	} {
		b.insist(primary, []string{createSlot}) // a moment before the command
		out, err := b.ask(row.node, strings.Fields(row.command)...)
		if err == nil || !strings.Contains(out, "slots: barman") || !strings.Contains(out, "--force") {
			b.t.Fatalf("%s: %v\n%s", row.command, err, out)
		}
		b.insist(primary, []string{dropSlot})
		b.mustAsk(row.node, "switchover", "--dry-run", group) // the drop counts at once, too
	}
	b.stays(primary, "after the refusals")

	b.t.Log("a role's asynchronous commits block no move, and neither does a slot that the target has")
	b.insist(primary, []string{"CREATE ROLE metrics", "ALTER ROLE metrics SET synchronous_commit = off"})
	b.tells("arb", "commits of role metrics don't wait")
	b.insist(standby, []string{createSlot})
	b.insist(primary, []string{"SELECT pg_create_physical_replication_slot('barman')"})
	b.mustAsk("arb", "switchover", group)
	b.takenBy(standby)
	b.must(b.by.paired(b))

	b.t.Log("--force accepts the loss")
	b.insist(primary, []string{dropSlot})
	b.mustAsk(standby, strings.Fields(drainCommand(b, standby, "--force"))...)
	b.takenBy(primary)
	b.must(b.by.paired(b))

	b.t.Log("a stop of the server is never refused")
	b.insist(standby, []string{dropSlot})
	b.insist(primary, []string{createSlot})
	b.mustAsk(primary, "db", "leave", "--stopping", group)
	b.takenBy(standby)
}

// drainCommand has the run directory before the command, which would otherwise get that flag.
func drainCommand(b *bed, node, flags string) string {
	return "node drain --yield 0s --run-dir " + b.RunDir(node) + " " + flags + " -- true"
}

func failbackWaitsForSlot(b *bed, primary, standby string) {
	defer b.easeOff(0)()
	b.insist(primary, []string{createSlot})
	b.must(b.PowerOff(primary)) // a failover goes ahead
	b.takenBy(standby)
	b.insist(standby, []string{"SELECT pg_create_physical_replication_slot('later', true)"})
	b.must(b.PowerOn(primary))
	b.must(b.by.paired(b))
	b.tells(primary, "replication slots: later")
	time.Sleep(2 * failbackDelay)
	b.stays(standby, "while it has a slot")
	b.insist(standby, []string{"SELECT pg_drop_replication_slot('later')"})
	b.takenBy(primary)
}
