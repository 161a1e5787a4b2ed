package datadir

import (
	"os"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestANoteFromOtherDataIsIgnored(t *testing.T) {
	d := Dir(t.TempDir())
	n := d.Note()
	n.RunID, n.With, n.Since = "own", "partner", 7
	must(t, d.WriteNote(n))
	if got := d.Note(); got != n {
		t.Errorf("read %+v, wrote %+v", got, n)
	}
	n.Born = "elsewhere"
	must(t, d.WriteNote(n))
	if got := d.Note(); got.RunID == "own" || got.RunID == "" || got.With != "" {
		t.Errorf("the note of other data counts: %+v", got)
	}
}

func TestANewIncarnationForgetsTheStandbyAndTheExposedPassword(t *testing.T) {
	d := Dir(t.TempDir())
	must(t, d.WriteNote(Note{RunID: "old", Born: d.Note().Born, With: "partner"}))
	must(t, d.Write(ExposedPasswordFile, ""))
	must(t, d.NewIncarnation())
	if n := d.Note(); n.RunID == "old" || n.With != "" || d.PasswordExposed() {
		t.Errorf("%+v; exposed: %v", n, d.PasswordExposed())
	}
}

func TestATimelineThatForkedBeforeTheCheckpointIsForeign(t *testing.T) {
	d := Dir(t.TempDir())
	must(t, os.Mkdir(d.WALPath(""), 0o700))
	must(t, d.Write("pg_wal/00000002.history", "1 0/100\n"))
	must(t, d.Write("pg_wal/00000003.history", "1 0/300\n"))
	own, foreign, err := d.LaterTimelines(wal.Control{Checkpoint: wal.Span{Timeline: 1, End: 0x200}})
	if err != nil || !slices.Equal(own, []wal.Timeline{3}) || !slices.Equal(foreign, []wal.Timeline{2}) {
		t.Errorf("own %v, foreign %v, %v", own, foreign, err)
	}
}
