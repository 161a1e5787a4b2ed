package mariadbd

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestInitializeLeavesOtherServersTablesAlone(t *testing.T) {
	if _, err := exec.LookPath("mariadb-install-db"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root, and mariadb-install-db (Debian package mariadb-server-core)")
	}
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
