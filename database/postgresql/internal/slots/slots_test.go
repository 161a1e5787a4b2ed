package slots

import (
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
)

func TestWhichSlotAStandbyGets(t *testing.T) {
	own := NameFor("A")
	f := replstate.Facts{Note: datadir.Note{Life: "A"}, Settings: pgsql.Row{"primary_slot_name": own}}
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
