package mysqljobs

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const dumpsTable = "SELECT /*!40001 SQL_NO_CACHE */ * FROM `orders`"

// serverWith has one client, which runs the statements in turn, and then stays idle.
func serverWith(program string, statements ...string) Server {
	return Server{
		Rows: func(_ context.Context, query string, _ ...any) ([]map[string]string, error) {
			if program != "" && strings.Contains(query, "session_connect_attrs") {
				return []map[string]string{{"id": "7", "program": program}}, nil
			}
			return nil, nil
		},
		Clients: func(context.Context) ([]Client, error) {
			c := Client{ID: "7"}
			if len(statements) > 0 {
				c.Statement, statements = statements[0], statements[1:]
			}
			return []Client{c}, nil
		},
		BackupLock: func(context.Context) (string, bool, error) { return "", false, nil },
	}
}

func find(t *testing.T, f *Finder, s Server) (found string) {
	jobs, err := f.Find(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	for _, job := range jobs {
		found += strings.TrimSpace(string(job.Kind) + " " + job.Tool)
	}
	return found
}

func TestFind(t *testing.T) {
	const change, mark = "schema change ", "/*pt-online-schema-change 12 copy nibble*/"
	long := strings.Repeat("`column`, ", 1000)
	for name, row := range map[string]struct{ program, statement, want string }{
		"an idle client":            {"mysql", "", ""},
		"a dump between tables":     {"mysqldump", "", "dump mysqldump"},
		"a dump's statement":        {"other", dumpsTable, "dump"},
		"an application's hint":     {"app", "SELECT SQL_NO_CACHE * FROM orders", ""},
		"pt-archiver's chunk":       {"pt-archiver", dumpsTable + " FORCE INDEX(`PRIMARY`)", ""},
		"a paused migration":        {"/usr/bin/pt-online-schema-change", "", change + ptOSC.Tool},
		"its chunk":                 {"perl", "INSERT /*pt-online-schema-change 12 copy nibble*/", change + ptOSC.Tool},
		"its chunk of a wide table": {"perl", "INSERT " + long + mark, change + ptOSC.Tool},
		"the rows of a bulk load":   {"mysql", "INSERT " + long + mark + long, ""},
		"gh-ost's chunk":            {"", "insert /* gh-ost shop.t */ ignore into `_t_gho`", change + "gh-ost"},
		"a clone":                   {"mysql", "clone local data directory = '/b'", "backup CLONE"},
		"an ALTER after a comment":  {"mysql", "/* v7 */ alter online table t force", change + "ALTER TABLE"},
		"an index":                  {"mysql", "CREATE UNIQUE INDEX i ON t (a)", change + "CREATE INDEX"},
		"an ALTER of an account":    {"mysql", "ALTER USER ann", ""},
		"a row that reads as ALTER": {"mysql", "INSERT INTO log VALUES ('ALTER TABLE t')", ""},
	} {
		if got := find(t, new(Finder), serverWith(row.program, row.statement)); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestAToolWithoutANameIsSampledAndRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Finder
		s := serverWith("", "", "SHOW CREATE TABLE `orders`", "", dumpsTable)
		for _, when := range []string{"between its statements", "once it is idle"} {
			if got := find(t, &f, s); got != "dump" {
				t.Errorf("%s: got %q", when, got)
			}
		}
		s.Process = "restarted"
		if got := find(t, &f, s); got != "" {
			t.Errorf("another session with that id: got %q", got)
		}
	})
}

func TestAToolsSessionIsForgottenWhenAPoolReusesIt(t *testing.T) {
	for name, row := range map[string]struct {
		idle time.Duration
		want string
	}{
		"a stalled dump":         {10 * time.Minute, "dump"},
		"other clients use that": {0, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var f Finder
			s := serverWith("", dumpsTable)
			find(t, &f, s)
			time.Sleep(10 * time.Minute)
			s.Clients = func(context.Context) ([]Client, error) { return []Client{{ID: "7", Since: row.idle}}, nil }
			if got := find(t, &f, s); got != row.want {
				t.Errorf("%s: got %q, want %q", name, got, row.want)
			}
		})
	}
}
