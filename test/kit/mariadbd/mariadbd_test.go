package mariadbd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestInitializeLeavesOtherServersTablesAlone(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-install-db")
	need.OtherUsers(t)
	shared := t.TempDir()
	t.Setenv("TMPDIR", shared)
	theirs := filepath.Join(shared, "#sql-temptable-1-1-1.MAI")
	if err := os.WriteFile(theirs, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Initialize(filepath.Join(shared, "data")); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(theirs); err != nil {
		t.Errorf("another server's temporary table: %v", err)
	}
}
