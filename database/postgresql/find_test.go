package postgresql

import (
	"os"
	"path/filepath"
	"testing"
)

func TestProgramsInAnUnusualPlaceAreFoundAfterACopy(t *testing.T) {
	bin, s := t.TempDir(), &Server{o: Options{Data: t.TempDir()}}
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(bin, "pg_rewind"), "")
	write(s.file("PG_VERSION"), "98\n")
	for _, started := range []string{bin + `/postgres "-D" "/data"`, ""} {
		if write(s.file("postmaster.opts"), started); s.programs() != bin {
			t.Errorf("with %q in postmaster.opts the programs are in %s, want %s", started, s.programs(), bin)
		}
	}
	if write(s.file("PG_VERSION"), "99\n"); s.programs() == bin {
		t.Error("data of another version get the former programs")
	}
}
