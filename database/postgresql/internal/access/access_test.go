//go:build linux

package access

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
)

func TestAFileThatIncludesOthersIsNotAdopted(t *testing.T) {
	for text, want := range map[string]bool{
		"local all all peer # ask @ops": false,
		"  include_dir\trules.d":        true,
		"local all app,@admins peer":    true,
	} {
		if why := Obstacle(database.Setting{File: text}); (why != "") != want {
			t.Errorf("%q: obstacle %q", text, why)
		}
	}
}

func TestRulesThatLockSolevipOutAreUndone(t *testing.T) {
	data := datadir.Dir(t.TempDir())
	if err := data.Write(HBAName, "old"); err != nil {
		t.Fatal(err)
	}
	rules := Rules{Data: data, Server: pgsql.Endpoint{Dir: t.TempDir(), Port: 1, UID: os.Geteuid()}}
	_, replace := rules.Replace([]File{{data.Path(HBAName), "new"}})
	err := replace(t.Context(), sqltest.Session{})
	backups, _ := filepath.Glob(data.Path("pg_hba.before-solevip-*.conf"))
	if got, _ := data.Read(HBAName); err == nil || string(got) != "old" || len(backups) != 1 {
		t.Errorf("the file has %q, its backups are %q: %v", got, backups, err)
	}
}
