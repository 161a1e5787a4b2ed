package slots

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

func TestWhichSlotAStandbyGets(t *testing.T) {
	own := NameFor("A")
	f := replstate.Facts{Note: datadir.Note{RunID: "A"}, Settings: pgsql.Row{"primary_slot_name": own}}
	free := sqltest.Session{"SELECT slot_name": {{{}}}}
	used := sqltest.Session{"SELECT slot_name": {{{}}}, "AS used": {{{}}}}
	receives := sqltest.Session{"pg_stat_wal_receiver": {{{"conninfo": "application_name=a"}}}}
	for _, row := range []struct {
		name             string
		standby, primary sqltest.Session
		want             string
	}{
		{"its slot is free", nil, free, own},
		{"it uses its slot", receives, used, own},
		{"a copy uses its slot", nil, used, own + "_??????"},
		{"the primary creates none", nil, nil, ""},
	} {
		got, err := Claim(t.Context(), row.standby, row.primary, f)
		if matches, _ := filepath.Match(row.want, got); !matches || err != nil {
			t.Errorf("%s: %q, %v", row.name, got, err)
		}
	}
}

func TestAMemberThatIsAwayKeepsItsSlot(t *testing.T) {
	standby := pgsql.Row{"name": standbys.StandbyPrefix + "A1", "state": "streaming", "address": "10.0.0.2"}
	f := replstate.Facts{Replicas: []pgsql.Row{standby}, Slots: []pgsql.Row{
		{"name": Away}, {"name": NameFor("B")}, {"name": "barman"},
	}}
	connected := standbys.Census{}.Classify(standbys.Senders(f.Replicas), []string{standby["name"]}, dbstate.Expected{})
	if got := Abandoned(f, connected, 2); got != nil {
		t.Errorf("while B is away: %v", got)
	}
	f.Replicas = append(f.Replicas, pgsql.Row{"name": standbys.ReplicaPrefix + "B", "state": "streaming"})
	if got := Abandoned(f, connected, 2); !slices.Equal(got, []string{Away}) {
		t.Errorf("when B is back: %v", got)
	}
}

func TestAPairDropsTheSlotOfARemovedMember(t *testing.T) {
	standby := pgsql.Row{"name": standbys.StandbyPrefix + "A1", "state": "streaming", "address": "10.0.0.2"}
	f := replstate.Facts{Replicas: []pgsql.Row{standby}, Slots: []pgsql.Row{{"name": NameFor("B")}, {"name": "barman"}}}
	connected := standbys.Census{}.Classify(standbys.Senders(f.Replicas), []string{standby["name"]}, dbstate.Expected{})
	if got := Abandoned(f, connected, 1); !slices.Equal(got, []string{NameFor("B")}) {
		t.Errorf("got %v", got)
	}
	if got := Abandoned(f, connected, 0); got != nil {
		t.Errorf("while the members are unknown: %v", got)
	}
}
