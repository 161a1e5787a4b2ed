package mysqlbase

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database"
)

func TestOnlyAPasswordInDebianCnfNeedsACopy(t *testing.T) {
	for line, want := range map[string]int{"password = Xy12": 1, "password = ": 0, "# password = x": 0} {
		path := t.TempDir() + "/debian.cnf"
		if err := os.WriteFile(path, []byte("[client]\n"+line+"\nsocket = /run/s\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := maintenanceLogin(database.Plan{Replaced: true}, path); len(got) != want {
			t.Errorf("%q: %v", line, got)
		}
	}
}
