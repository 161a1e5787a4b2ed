package locate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

const nobody = 65534

// TestOptionFilesAreReadAsTheUnitsUser has a my_print_defaults that prints its user as the port.
func TestOptionFilesAreReadAsTheUnitsUser(t *testing.T) {
	need.OtherUsers(t)
	machine(t)("my_print_defaults", "#!/bin/sh\necho --port=$(id -u)\n")
	if err := errors.Join(os.Chmod(root, 0o755), os.Chmod(filepath.Dir(filepath.Clean(root)), 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", root+":"+os.Getenv("PATH"))
	if p, err := MariaDB.configured("mariadb.service", "User=nobody\n"); p.Port != nobody {
		t.Errorf("the files were read as user %d: %v", p.Port, err)
	}
}

func TestAServerCannotNameADirectoryOfRoots(t *testing.T) {
	need.OtherUsers(t)
	machine(t)("etc/postgresql/15/main/postgresql.conf", "")
	if err := os.Chown(root+"etc/postgresql/15/main", nobody, nobody); err != nil {
		t.Fatal(err)
	}
	for unit, properties := range map[string]string{
		"mariadb.service": "User=nobody\n", "postgresql@15-main.service": "User=\n",
	} {
		data := t.TempDir()
		k := Kind{configured: func(_, _ string) (Place, error) { return Place{Data: data}, nil }}
		f, err := k.inspect(Place{Unit: unit}, Found{}, properties)
		if f.Data != "" || err == nil || !strings.Contains(err.Error(), data) {
			t.Errorf("%s has the data directory %q: %v", unit, f.Data, err)
		}
		if err := os.Chown(data, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		if f, err := k.inspect(Place{Unit: unit}, Found{}, properties); f.Data != data || err != nil {
			t.Errorf("%s lacks its own data directory: %v", unit, err)
		}
	}
}

func TestTheUnitsUserMayReachItsDataByItsGroup(t *testing.T) {
	need.OtherUsers(t)
	machine(t)
	for _, owner := range []int{0, 1} {
		data := t.TempDir()
		if err := errors.Join(os.Chown(data, owner, nobody), os.Chmod(data, 0o770)); err != nil {
			t.Fatal(err)
		}
		k := Kind{configured: func(_, _ string) (Place, error) { return Place{Data: data}, nil }}
		if f, err := k.inspect(Place{Unit: "mariadb.service"}, Found{}, "User=nobody\n"); f.Data != data || err != nil {
			t.Errorf("a directory of user %d is refused: %v", owner, err)
		}
	}
}
