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

func TestMissingProgramsAreNamed(t *testing.T) {
	s := New(Options{Dir: t.TempDir()})
	var got string
	for _, p := range s.Missing() {
		got += p.Text + "; " + p.Advice() + "\n"
	}
	for _, want := range []string{"pg_waldump is missing", "postgresql-contrib", "pg_rewind"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}
