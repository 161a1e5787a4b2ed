package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
)

func TestProgramsInAnUnusualPlaceAreFoundAfterACopy(t *testing.T) {
	bin, s := t.TempDir(), New(Options{Data: datadir.Dir(t.TempDir())})
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(bin, "pg_rewind"), "")
	write(s.o.Data.Path("PG_VERSION"), "98\n")
	for _, started := range []string{bin + `/postgres "-D" "/data"`, ""} {
		if write(s.o.Data.Path("postmaster.opts"), started); s.Dir() != bin {
			t.Errorf("with %q in postmaster.opts the programs are in %s, want %s", started, s.Dir(), bin)
		}
	}
	if write(s.o.Data.Path("PG_VERSION"), "99\n"); s.Dir() == bin {
		t.Error("data of another version get the former programs")
	}
}

func TestKeptDataAreNoSecondServer(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct{ add, want string }{
		{"main-extra-20261227-003719", ""},
		{"main", filepath.Join(dir, "main")},
		{"main-extra", ""},
	} {
		if err := os.Mkdir(filepath.Join(dir, step.add), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, step.add, "PG_VERSION"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := onlyData(dir + "/*"); got != step.want {
			t.Errorf("with %s, the data are %q", step.add, got)
		}
	}
}

func TestAnEmptyDataDirectoryIsFound(t *testing.T) {
	dir := t.TempDir()
	main := filepath.Join(dir, "15", "main")
	for _, step := range []struct{ add, want string }{
		{".cache/tool", ""},
		{"15/main/lost+found", main},
		{"15/main-extra-20261227-003719", main},
		{"17/main", ""},
		{"15/main/PG_VERSION", main},
	} {
		if err := os.MkdirAll(filepath.Join(dir, step.add), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := onlyData(dir + "/*/*"); got != step.want {
			t.Errorf("with %s, the data are %q", step.add, got)
		}
	}
}

func TestPlaces(t *testing.T) {
	for unit, data := range map[string]string{
		"postgresql@15-main.service": "/var/lib/postgresql/15/main",
		"postgresql-17.service":      "/var/lib/pgsql/17/data",
	} {
		if got := DataOf(unit); got != data {
			t.Errorf("data of %s: %s", unit, got)
		}
		if got := UnitOf(data); got != unit {
			t.Errorf("unit of %s: %s", data, got)
		}
	}
	if UnitOf("/var/lib/pgsql/data") != "postgresql.service" {
		t.Error("unit of Red Hat's own package")
	}
}

func TestMissingProgramsAreNamed(t *testing.T) {
	s := New(Options{Dir: t.TempDir()})
	var got string
	for _, p := range s.Missing() {
		got += p.Text + "; " + p.Advice() + "\n"
	}
	for _, want := range []string{"pg_waldump is missing", "postgresql-contrib", "pg_rewind", "pg_basebackup"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}
