package access

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/sqltest"
	"github.com/solevip/solevip/test/kit/need"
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

// The server says where its rules are.
func TestRootReplacesOnlyFilesOfRules(t *testing.T) {
	need.OtherUsers(t)
	top := t.TempDir()
	data := datadir.Dir(top + "/data")
	if err := errors.Join(os.Chmod(top, 0o755), os.Chmod(filepath.Dir(top), 0o755), os.Mkdir(string(data), 0o700),
		os.Chown(string(data), 65534, 65534)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"pg_hba.conf": "new", "shop-ident.conf": "new", "passwd": "old", "ld.so.conf": "old",
	} {
		f := File{filepath.Join(top, name), "new"}
		err := errors.Join(os.WriteFile(f.Path, []byte("old"), 0o644), f.write(data.Owner(), f.Path))
		if got, _ := os.ReadFile(f.Path); string(got) != want {
			t.Errorf("%s has %q: %v", name, got, err)
		}
	}
}
