package mariadb

import (
	"os"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// backUp returns the script that restores a backup of this moment.
func (n *node) backUp(options ...string) string {
	n.t.Helper()
	need.Programs(n.t, "mariadb-backup")
	dir := n.t.TempDir()
	out, err := exec.Command("mariadb-backup", append([]string{"--no-defaults", "--backup", "--user=root", "--socket=" + n.o.Socket, "--datadir=" + n.o.Data,
		"--target-dir=" + dir}, options...)...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%v: %s", err, out)
	}
	return "cp -r " + dir + `/. "$SOLEVIP_TARGET"`
}

func TestRestore(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	p := drivertest.Pair{T: t, Ctx: b.ctx, Primary: a.Server, To: b.Server, At: a.peer}
	p.Heartbeat()
	old := a.backUp("--databases-exclude=lost+found")
	a.do("INSERT INTO shop.orders (id, who) VALUES (1, 'a')")
	b.await("it has the row", func() bool { return b.get("SELECT count(*) FROM shop.orders") == "1" })
	b.do("STOP SLAVE", "INSERT INTO shop.orders (id, who) VALUES (2, 'b')")
	has := func(want string) {
		t.Helper()
		if got := b.get("SELECT GROUP_CONCAT(who ORDER BY id) FROM shop.orders"); got != want {
			t.Fatalf("rows of %s, want %s", got, want)
		}
	}
	p.Restore(b.backUp(), database.ErrNoAncestor)
	p.Restore(a.backUp("--databases-exclude=shop"), mysqlbase.ErrPartial)
	has("a,b")
	t.Log("the log since the backup has a write from b's own time as the primary")
	a.do("SET server_id = 2", "INSERT INTO shop.orders (id, who) VALUES (0, 'own')", "SET server_id = 1")
	p.Restore(old, nil)
	if has("own,a"); b.get("SELECT @@global.server_id") != "2" {
		t.Error("it doesn't have its server_id again")
	}

	a.do("SET sql_log_bin = 0", "INSERT INTO shop.orders (id, who) VALUES (3, 'unlogged')", "SET sql_log_bin = 1")
	must(t, a.MarkGap(a.ctx(), "first"))
	p.Restore(old, database.ErrTooOld)
	recent := a.backUp()
	p.Restore(recent, nil)
	has("own,a,unlogged")
	a.do("FLUSH BINARY LOGS")
	a.await("the first log is purged", func() bool {
		a.do("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")
		_, err := os.Stat(a.o.Data + "/binlog.000001")
		return err != nil
	})
	p.Restore(recent, mysqlbase.ErrPurged)
	has("own,a,unlogged")
}
