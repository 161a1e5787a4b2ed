package postgresql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestThePrimaryKnowsOfARewind(t *testing.T) {
	tier.Lab(t)
	a, b, _, waiting := lonely(t)
	must(t, a.Kill(a.ctx()))
	waiting.stop()
	b.takeOver()
	must(t, a.Start(a.ctx(), database.Replica))
	feeds := func() bool {
		is, err := b.FeedsRewind(b.ctx())
		must(t, err)
		return is
	}
	if feeds() {
		t.Fatal("a rewind is reported before it has begun")
	}
	done, seen := make(chan error, 1), false
	go func() { done <- a.Follow(a.ctx(), b.peer, true) }()
	for rewinds := &a.replication.rewinder.lifecycle.rewinds; len(done) == 0; time.Sleep(5 * time.Millisecond) {
		before, is, interrupted := rewinds.Load(), feeds(), a.Check(a.ctx()).Rebuild.RewindInterrupted
		if seen = seen || is; before && !is && rewinds.Load() || interrupted {
			t.Fatalf("during the rewind, the primary knows of it: %v; it counts as interrupted: %v", is, interrupted)
		}
	}
	if must(t, <-done); !seen {
		t.Error("the primary never knew of the rewind")
	}
	b.await("the rewind's session has ended", func() bool { return !feeds() })
}

// A former primary that is too old for a rewind may be rebuilt without an operator only if its errant
// transactions were never acknowledged, and are saved.
func TestErrantTransactionsAreJudgedWithoutThePrimarysWAL(t *testing.T) {
	tier.Lab(t)
	for name, acknowledged := range map[string]bool{"they waited in vain": false, "they were acknowledged": true} {
		t.Run(name, func(t *testing.T) {
			a, b, _, waiting := lonely(t)
			if acknowledged {
				must(t, a.DisableSync(a.ctx()))
				waiting.more(1)
			}
			must(t, a.Kill(a.ctx()))
			waiting.stop()
			b.takeOver()
			b.do("ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
			b.writeOn(4)
			must(t, a.Start(a.ctx(), database.Replica))
			err := a.Follow(a.ctx(), b.peer, true)
			_, missing := errors.AsType[dbstate.LogMissing](err)
			_, errant := errors.AsType[*database.Errant](err)
			saved, _ := filepath.Glob(a.pg.o.Data + "-extra-*/rows.txt")
			if errant != acknowledged || missing == acknowledged || missing && len(saved) != 1 {
				t.Errorf("it follows with %v, and has saved %v", err, saved)
			}
		})
	}
}

// A server that somebody starts as a primary stays on its timeline, so only its own WAL shows the writes.
func TestAWriteByHandIsFoundWithoutThePrimarysWAL(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
	must(t, a.DisableSync(a.ctx()))
	must(t, b.replication.rewinder.process.Shutdown(b.ctx()))
	must(t, os.Remove(b.pg.data().Path(datadir.StandbyFile)))
	must(t, b.replication.rewinder.process.launch(b.ctx()))
	b.await("it is writable", func() bool { return b.Check(b.ctx()).Writable })
	b.do("SET synchronous_commit = local", "INSERT INTO public.orders VALUES (7000000, 'by hand')")
	a.writeOn(6)
	err := b.Follow(b.ctx(), a.peer, false)
	if _, errant := errors.AsType[*database.Errant](err); !errant {
		t.Errorf("it follows with %v", err)
	}
}

// Until data are consistent, as after a rewind, no login is accepted by which the source could be changed.
func TestAServerThatAwaitsWALNamesItsSource(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	rw := b.replication.rewinder
	must(t, rw.process.Shutdown(b.ctx()))
	must(t, a.Kill(a.ctx()))
	control, err := b.pg.programs.Output(b.ctx(), "pg_controldata", b.pg.o.Data)
	must(t, err)
	control = strings.ReplaceAll(control, "\n", " ")
	redo := waldump.WordAfter(control, "REDO location")
	label := fmt.Sprintf("START WAL LOCATION: %s (file %s)\nCHECKPOINT LOCATION: %s\nBACKUP METHOD: streamed\nBACKUP FROM: primary\n",
		redo, waldump.WordAfter(control, "REDO WAL file"), waldump.WordAfter(control, "checkpoint location"))
	must(t, b.pg.data().Write("backup_label", label)) // the end of this backup is in no WAL
	must(t, rw.process.launch(b.ctx()))
	b.await("it names its source", func() bool {
		state := b.Check(b.ctx())
		return !state.Up && state.Rebuild.AwaitsLogFrom == a.peer.Address
	})
}
