package mysqldelay

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

func TestOnlyAnOperatorEndsADelay(t *testing.T) {
	source, undelayed := netip.MustParseAddrPort("192.0.2.1:3306"), map[string]string{"sql_delay": "0"}
	for name, row := range map[string]struct {
		then    dbstate.State
		replica map[string]string
		want    int
	}{
		"replication is reset":         {dbstate.State{Copy: "old"}, nil, 60},
		"it is rebuilt":                {dbstate.State{Copy: "new"}, nil, 60},
		"a backup has caught up":       {dbstate.State{Copy: "new", Source: source}, undelayed, 60},
		"an operator removes it":       {dbstate.State{Copy: "old", Source: source}, undelayed, 0},
		"the server becomes a primary": {dbstate.State{Copy: "old", Writable: true}, nil, 0},
	} {
		data := filepath.Join(t.TempDir(), "data")
		if err := os.Mkdir(data, 0o700); err != nil {
			t.Fatal(err)
		}
		for _, s := range []dbstate.State{{Copy: "old", Source: source, Delay: time.Minute}, row.then} {
			if err := Open(data).Record(s); err != nil { // the daemon restarts between any two checks
				t.Fatal(err)
			}
		}
		m := Open(data)
		if got := m.Wanted(row.replica, row.then.Copy); got != row.want {
			t.Errorf("%s: %d s, want %d", name, got, row.want)
		}
		if m.Suspend(); m.IsLost(row.replica, row.then.Copy) {
			t.Errorf("%s: a backup on trial would be delayed", name)
		}
	}
}
