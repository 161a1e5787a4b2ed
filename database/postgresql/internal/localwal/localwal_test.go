package localwal

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSegmentsOfTwoTimelinesAreListedAsOne(t *testing.T) {
	const size = 1 << 20
	dir, bin := datadir.Dir(t.TempDir()), t.TempDir()
	script := "#!/bin/sh\ncd ${1#--path=} && grep . *\n"
	must(t, os.WriteFile(bin+"/pg_waldump", []byte(script), 0o700))
	must(t, os.Mkdir(dir.WALPath(""), 0o700))
	must(t, dir.Write("pg_wal/000000010000000000000002", "old"))
	must(t, dir.Write("pg_wal/000000010000000000000003", "abandoned"))
	must(t, dir.Write("pg_wal/000000020000000000000003", "new"))
	h, err := wal.ParseHistory(2, "1 0/300010")
	must(t, err)
	l := Log{size, 3*size + 100, h, dir, install.New(install.Options{Data: dir, Dir: bin})}

	var out strings.Builder
	must(t, l.Dump(t.Context(), l.back(3*size, 8), &out))
	if want := "000000020000000000000002:old\n000000020000000000000003:new\n"; out.String() != want {
		t.Errorf("pg_waldump sees %q, want %q", out.String(), want)
	}
	if err := l.Dump(t.Context(), size, io.Discard); !errors.Is(err, ErrUnreadable) {
		t.Errorf("with a missing segment: %v", err)
	}
}
