package database

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/private"
)

// errantNoteOfDB1 is in the format that later releases must read.
const errantNoteOfDB1 = `{"node":"db1","copy":"c1","errant":{"positions":"0-1-7","detail":"1 transaction"}}`

// stoppedReplica runs the keeper of a replica that finds a note, and whose Follow fails.
func stoppedReplica(t *testing.T, note string, follow error) *bench {
	g := dbstate.GroupState{Holds: true, Data: arbiter.Data{Primary: "db2", Epoch: 3}}
	return newBenchAs(t, time.Second, dbstate.State{Up: true, RunID: "run1", Copy: "c1"}, g, func(s *server) Driver {
		if s.fails["follow"] = follow; note != "" {
			s.note = []byte(note)
		}
		return s
	})
}

func (b *bench) noteAfter(t *testing.T, d time.Duration) string {
	b.after(d)
	text, _ := b.server.ReadNote(t.Context())
	return string(text)
}

func TestTheNoteHasNoRowsAndEndsWithItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := stoppedReplica(t, "", &Errant{Positions: "0-1-7", Detail: "1 transaction", Rows: private.New("secret")})
		b.server.fail("write-note", errors.New("no room"))
		b.after(5 * time.Second)
		b.server.fail("write-note", nil)
		if note := b.noteAfter(t, 2*time.Second); note != errantNoteOfDB1 {
			t.Errorf("when the disk has room again, the note is %s", note)
		}
		b.server.fail("follow", nil)
		if note := b.noteAfter(t, time.Minute); note != "" || b.Report().Errant != nil {
			t.Errorf("after a comparison that found nothing, the note is %s", note)
		}
	})
}

func TestANoteCountsOnlyForItsOwnCopy(t *testing.T) {
	for name, row := range map[string]struct {
		note   string
		counts bool
	}{
		"its own":               {errantNoteOfDB1, true},
		"of the previous data":  {strings.Replace(errantNoteOfDB1, "c1", "c0", 1), false},
		"from another member":   {strings.Replace(errantNoteOfDB1, "db1", "db2", 1), false},
		"with an unknown field": {strings.Replace(errantNoteOfDB1, "{", `{"later":1,`, 1), true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := stoppedReplica(t, row.note, errors.New("the primary is unreachable"))
			if b.after(time.Minute); (b.Report().Errant != nil) != row.counts {
				t.Errorf("%s: the errant transactions are %v", name, b.Report().Errant)
			}
		})
	}
}

func TestADamagedNoteIsNamedAndKeptUntilItIsDeleted(t *testing.T) {
	damaged := errantNoteOfDB1[:30]
	_, err := decodeNote("db1", "c1", []byte(damaged))
	if err == nil || !strings.Contains(err.Error(), "solevip.findings") {
		t.Errorf("the error is %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := stoppedReplica(t, damaged, &Errant{Positions: "0-1-7", Detail: "1 transaction"})
		if note := b.noteAfter(t, 5*time.Second); note != damaged {
			t.Errorf("the damaged note was replaced by %s", note)
		}
		if err := b.server.WriteNote(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if note := b.noteAfter(t, 5*time.Second); note != errantNoteOfDB1 {
			t.Errorf("after the damaged note was deleted, the note is %s", note)
		}
	})
}

func TestAGapThatAnOlderReleaseHasSeenIsNoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := stoppedReplica(t, "", nil)
		b.Recall("writes were skipped")
		if note := b.noteAfter(t, 2*time.Second); !strings.Contains(note, `"missed":"writes were skipped"`) {
			t.Errorf("the note is %s", note)
		}
	})
}

func TestANoteThatCantBeReadPreventsAnAutomaticRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, _ := thirdMember(t, func(_ *dbstate.GroupState, s *ahead) {
			s.fails["read-note"] = errors.New("I/O error")
		})
		if s.copiesWithin(10*time.Minute) != 0 {
			t.Error("the data were replaced")
		}
		if s.fail("read-note", nil); s.copiesWithin(10*time.Minute) != 1 {
			t.Error("no rebuild follows when the note can be read")
		}
	})
}
