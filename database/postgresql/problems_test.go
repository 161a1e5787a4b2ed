package postgresql

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// text is all that a state complains of.
func text(state dbstate.State) string {
	var out []string
	for _, p := range state.Problems {
		out = append(out, p.Text+" -> "+p.Remedy)
	}
	return strings.Join(out, "\n")
}

// TestProblems: what breaks the promise is named, and gone once the remedy was typed.
func TestProblems(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.do("ALTER SYSTEM RESET fsync", "SELECT pg_reload_conf()") // off in the file
	a.await("it is told of fsync", func() bool { return strings.Contains(text(a.Check(a.ctx())), "fsync") })
	a.do("ALTER SYSTEM SET fsync = on", "SELECT pg_reload_conf()")
	for _, row := range []struct{ do, want string }{
		{"ALTER SYSTEM SET synchronous_commit = local", "synchronous_commit is local"},
		{"ALTER SYSTEM SET full_page_writes = off", "full_page_writes is off"},
		{"ALTER SYSTEM SET restart_after_crash = on", "restart_after_crash is on"},
		{"ALTER ROLE app SET synchronous_commit = off", "commits of role app don't wait"},
		{"ALTER DATABASE postgres SET synchronous_commit = local", "commits of database postgres don't wait"},
		{"ALTER ROLE app IN DATABASE postgres SET synchronous_commit = off", "commits of role app in database postgres don't wait"},
		{"ALTER ROLE app SET synchronous_commit = 'OFF'", "commits of role app don't wait"},
		{"ALTER ROLE ALL SET synchronous_commit = off", "commits of all roles don't wait"},
		{"SELECT pg_create_physical_replication_slot('theirs'); ALTER SYSTEM RESET max_slot_wal_keep_size", "slots have no limit"},
	} {
		a.do(append(strings.Split(row.do, "; "), "SELECT pg_reload_conf()")...)
		var remedy string
		check := func() bool {
			a.probe.mu.Lock()
			a.probe.rare.at = time.Time{} // it is looked for every few seconds
			a.probe.mu.Unlock()
			for _, p := range a.check().Problems {
				if strings.Contains(p.Text, row.want) {
					remedy = p.Remedy
					return true
				}
			}
			return false
		}
		a.await(row.want, check)
		remedy = strings.TrimPrefix(remedy, "unless that is intended: ")
		a.do(append(strings.Split(remedy, "; "), "SELECT pg_reload_conf()")...)
		a.await("it is gone: "+row.want, func() bool { return !check() })
	}
}

// TestSetup: each step is shown before, and nothing is left to do after them.
func TestSetup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.change("ALTER SYSTEM RESET listen_addresses", "ALTER SYSTEM SET fsync = on")
	want := []string{
		"let solevip_replica connect from other machines: two lines in HBA",
		"ALTER SYSTEM SET fsync = 'on'; ALTER SYSTEM SET restart_after_crash = 'off'; ALTER SYSTEM SET wal_log_hints = 'on'; " +
			"ALTER SYSTEM SET listen_addresses = '*'; ALTER SYSTEM SET max_slot_wal_keep_size = 'LIMIT'; " +
			"ALTER SYSTEM SET wal_receiver_timeout = '10s'; ALTER SYSTEM SET wal_retrieve_retry_interval = '500ms'",
		"restart the server, for wal_log_hints, listen_addresses: its clients are disconnected",
		"create the schema solevip, and the account solevip_replica with REPLICATION, pg_monitor, and the functions that pg_rewind needs",
	}
	if a.get("current_setting('data_checksums')") == "on" { // the default from 18 on; a rewind needs no more
		want[1] = strings.Replace(want[1], "ALTER SYSTEM SET wal_log_hints = 'on'; ", "", 1)
		want[2] = strings.Replace(want[2], "wal_log_hints, ", "", 1)
	}
	if !strings.HasPrefix(setupSteps[0], "set ssl = on") {
		t.Errorf("the first step: %s", setupSteps[0])
	}
	got := append([]string{}, setupSteps[1:]...)
	got[0], _, _ = strings.Cut(got[0], " in /")
	got[0] += " in HBA"
	got[1] = regexp.MustCompile(`\d+MB`).ReplaceAllString(got[1], "LIMIT") // it depends on the disk
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("steps on a new server (-want +got):\n%s", d)
	}
	steps, err := a.Setup(a.ctx(), database.Plan{Group: "shop", Data: true})
	must(t, err)
	for _, s := range steps {
		if !strings.Contains(s.Text, "listen_addresses") {
			t.Errorf("left to do: %s", s.Text)
		}
	}
}
