package replstate

import (
	"testing"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

const idle = "RecoveryRetrieveRetryInterval"

func standby(applied, received, startup string) Facts {
	return Facts{
		Server:   pgsql.Row{"standby": "t", "at": applied, "received": received},
		Settings: pgsql.Row{"wal_retrieve_retry_interval": "500"},
		Activity: pgsql.Row{"startup": startup},
	}
}

func TestWhenAStandbyHasAppliedEverything(t *testing.T) {
	for _, row := range []struct {
		name          string
		facts         Facts
		atOnce, later bool
	}{
		{"idle at the end", standby("0/2000", "0/2000", idle), true, true},
		{"still replaying after a restart", standby("0/1000", "", ""), false, false},
		{"a torn record at a page boundary", standby("0/1F00", "0/2000", idle), false, true},
		{"short of a position inside a page", standby("0/1F00", "0/2008", idle), false, false},
		{"blocked by a query", standby("0/1F00", "0/2000", "RecoveryConflictSnapshot"), false, false},
	} {
		var watch TornWatch
		f, now := row.facts, time.Now()
		for i, want := range []bool{row.atOnce, row.atOnce, row.later} {
			if f.torn = watch.endsTorn(now.Add(time.Duration(i)*time.Second), f); f.Settled() != want {
				t.Errorf("%s: settled is %v after %d s", row.name, !want, i)
			}
		}
	}
}

func TestCommitsWaitOnlyAsSolevipSetIt(t *testing.T) {
	for _, row := range []struct {
		level, standby string
		want           bool
	}{{"on", "A", true}, {"remote_write", "A", false}, {"on", "B", false}} {
		f := Facts{Settings: pgsql.Row{"synchronous_standby_names": `"solevip_partner_A"`, "synchronous_commit": row.level}}
		if f.Note.With = row.standby; f.State().Waits != row.want {
			t.Errorf("%+v: %+v", row, f.State())
		}
	}
}
