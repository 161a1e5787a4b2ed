package db_test

import (
	"os"
	"slices"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

// adopting is solevip beside replication that somebody set up by hand, and that has drifted: the
// replica lacks the rows of one table.
type adopting struct {
	builtIn
	flags []string // of db init on the replica
}

func (a adopting) settings(e engine) string {
	if _, is := e.(mySQL); is {
		return "gtid_mode = ON\nenforce_gtid_consistency = ON"
	}
	return a.builtIn.settings(e)
}

const countDrift = "SELECT count(*) FROM shop.drift"

func (a adopting) pair(b *bed) error {
	primary, replica := members[0], members[1]
	b.must(b.startServers())
	b.say(replica, copyByHand)
	b.insist(primary, []string{"CREATE TABLE shop.drift (id int)", "INSERT INTO shop.drift VALUES (1), (2), (3)"})
	b.await("replication by hand works", func() bool { n, _ := b.do(replica, countDrift); return n == "3" })
	b.drift(primary, replica)
	if n, err := b.do(replica, countDrift); n != "0" {
		b.t.Fatalf("the replica has not drifted: %s rows, %v", n, err)
	}
	b.must(b.initFirst())
	b.saysNo(primary, replica, "with a copy that solevip neither made nor compared")
	return b.command(replica, slices.Concat([]string{"db", "init", group, "--yes"}, a.flags)...)
}

// drift removes rows from a replica without a trace in the log. A PostgreSQL standby accepts no
// such statement, so its file is damaged instead.
func (b *bed) drift(primary, replica string) {
	b.t.Helper()
	if _, is := b.engine.(postgreSQL); !is {
		b.insist(replica, []string{"SET sql_log_bin = 0", "DELETE FROM shop.drift"})
		return
	}
	// After this checkpoint no record of the log brings the table's page back.
	file, err := b.do(primary, "VACUUM FREEZE shop.drift", "CHECKPOINT", "CREATE TABLE shop.later ()", "SELECT pg_relation_filepath('shop.drift')")
	b.must(err)
	b.insist(replica, []string{"SELECT count(*) FROM shop.later", "CHECKPOINT"})
	b.stopServer(replica)
	b.must(os.Truncate(b.file(replica, "data", file), 0))
	_, err = b.RunOn(b.t.Context(), replica, private+"/server", "start")
	b.must(err)
	b.must(b.up(replica))
}

// TestInitBesideReplication ends with a working pair either way. The drift shows whether a copy was
// made.
func TestInitBesideReplication(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		flags []string
		rows  string
		short kinds
	}{
		{"makes a copy", nil, "3", onMariaDB},
		{"keeps the data if told so", []string{"--keep-data"}, "0", 0},
	} {
		s := scenario{name: "db init beside replication by hand " + tt.name, befall: func(b *bed, _, standby string) {
			b.switchover(standby)
			b.takenBy(standby)
			if n, err := b.do(standby, countDrift); n != tt.rows {
				b.t.Errorf("%s has %s rows of the table that had drifted, want %s; %v", standby, n, tt.rows, err)
			}
		}}
		playOn(t, onAll, tt.short, adopting{flags: tt.flags}, s)
	}
}
