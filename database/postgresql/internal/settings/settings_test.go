package settings

import (
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
)

func TestWhatAWrongValueCosts(t *testing.T) {
	type cost struct {
		problems, changes, restarts int
		breaks                      bool
	}
	for _, row := range []struct {
		name, value, standby string
		want                 cost
	}{
		{"wal_level", "logical", "f", cost{}},
		{"wal_level", "minimal", "f", cost{1, 1, 1, true}},
		{"fsync", "off", "t", cost{1, 1, 0, true}},
		{"synchronous_commit", "local", "f", cost{1, 1, 0, true}},
		{"synchronous_commit", "local", "t", cost{1, 1, 0, false}},
		{"listen_addresses", "localhost, ::1", "f", cost{0, 1, 1, false}},
		{"max_slot_wal_keep_size", "-1", "f", cost{0, 1, 0, false}},
	} {
		f := replstate.Facts{Server: pgsql.Row{"standby": row.standby}, Settings: pgsql.Row{
			"data_checksums": "on", "listen_addresses": "*", "max_wal_senders": "5", "wal_keep_size": "64", "wal_receiver_timeout": "10000",
		}}
		for _, r := range rules {
			f.Settings[r.name] = r.want
		}
		f.Settings[row.name] = row.value
		problems := Problems(f)
		change, restart := Required(f, false, func() uint64 { return 100 })
		if got := (cost{len(problems), len(change), len(restart), len(problems) > 0 && problems[0].Breaks}); got != row.want {
			t.Errorf("%+v: got %+v", row, got)
		}
	}
}

func TestAnExemptionLastsAsLongAsItsSessions(t *testing.T) {
	var e Exemptions
	for _, step := range []struct {
		level, sessions string
		problems        int
	}{{"off", "0", 1}, {"on", "2", 1}, {"on", "0", 0}, {"on", "2", 0}} {
		c := sqltest.Session{
			"pg_db_role_setting": {{{"now": "noon"}}, {{"setrole": "7", "value": step.level}}},
			"pg_stat_activity":   {{{"n": step.sessions}}},
		}
		if got, err := e.Problems(t.Context(), c, replstate.Facts{}); err != nil || len(got) != step.problems {
			t.Errorf("%+v: %v, %v", step, got, err)
		}
	}
}
