package mariadb

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// takeKept decodes the binary logs that were kept, and deletes them.
func (n *node) takeKept() string {
	n.t.Helper()
	var all []byte
	files, _ := filepath.Glob(n.o.Data + "-extra-*.binlog")
	for _, file := range files {
		if status := text(n.check()); !strings.Contains(status, file) {
			n.t.Errorf("the status doesn't name %s: %s", file, status)
		}
		out, err := exec.Command("mariadb-binlog", "--no-defaults", "--verbose", file).CombinedOutput()
		if err != nil {
			n.t.Fatalf("%v: %s", err, out)
		}
		all = append(all, out...)
		must(n.t, os.Remove(file))
	}
	return string(all)
}

// TestWhatACrashCutsIsKept: the server removes commits that waited, also from two files of a log
// outside its data.
func TestWhatACrashCutsIsKept(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	logs := t.TempDir()
	a := newNode(t, "a", 1, "--log-bin="+logs+"/bin", "--max-binlog-size=4096")
	must(t, a.Start(a.ctx(), database.Primary))
	for round, row := range []struct {
		name, format string
		forked       bool
		waiting      []string
	}{
		{"its standby took over", "ROW", true, []string{"'first' /* " + strings.Repeat("x", 5000) + " */", "'second'"}},
		{"no fork is known", "STATEMENT", false, []string{"'third'"}},
		{"only heartbeats, as rows", "ROW", true, nil},
		{"only heartbeats, as statements", "MIXED", false, nil},
	} {
		a.do("SET GLOBAL binlog_format = " + row.format)
		must(t, a.Promote(a.ctx(), false))
		a.do(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'acknowledged')", round))
		fork := a.get("SELECT @@gtid_binlog_pos")
		for n := range uint64(5) {
			_, err := a.CommitHeartbeat(a.ctx(), dbstate.Heartbeat{Data: "shop", Number: n})
			must(t, err)
		}
		must(t, a.Promote(a.ctx(), true))
		for i, who := range row.waiting {
			go a.client("app").Exec(fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, %s)", 100+i, who))
			a.await("its commit is in the log's file", func() bool { return isLogged(logs, strings.Fields(who)[0]) })
		}
		must(t, a.Kill(a.ctx()))
		if row.forked {
			must(t, a.Trim(a.ctx(), fork))
		}
		must(t, a.Start(a.ctx(), database.Replica))
		kept := a.takeKept()
		for _, who := range row.waiting {
			if who, _, _ = strings.Cut(who, " "); !strings.Contains(kept, who) {
				t.Errorf("%s: %s isn't kept: %s", row.name, who, kept)
			}
		}
		if strings.Contains(kept, "acknowledged") || row.waiting == nil && kept != "" {
			t.Errorf("%s: too much is kept: %s", row.name, kept)
		}
		if n := a.get("SELECT COUNT(*) FROM shop.orders WHERE id >= 100"); n != "0" {
			t.Fatalf("%s: %s rows weren't cut", row.name, n)
		}
	}
}

// isLogged reports whether a log in a directory has a statement's text. The server counts a
// transaction's GTID before it has written that.
func isLogged(dir, text string) bool {
	paths, _ := filepath.Glob(dir + "/bin.0*")
	for _, path := range paths {
		if log, _ := os.ReadFile(path); strings.Contains(string(log), text) {
			return true
		}
	}
	return false
}
