package postgresql

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/test/kit/tier"
)

// awaitingRewind returns a former primary that needs a rewind, and a primary whose slots keep no WAL.
func awaitingRewind(t *testing.T, settings ...string) (a, b *node) {
	a, b, _, waiting := lonely(t, settings...)
	must(t, a.Kill(a.ctx()))
	waiting.stop()
	b.takeOver()
	b.do("ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
	must(t, a.Start(a.ctx(), database.Replica))
	return a, b
}

// followLater returns a function that waits for the result. A rewind outlasts its context's deadline.
func (n *node) followLater(primary *node) (result func() error) {
	done, ctx := make(chan error, 1), n.ctx()
	go func() { done <- n.Follow(ctx, primary.peer, true) }()
	return func() error {
		n.await("the rewind has ended", func() bool { return len(done) > 0 })
		return <-done
	}
}

func TestThePrimaryRemovesWALAfterTheComparison(t *testing.T) {
	tier.Lab(t)
	a, b := awaitingRewind(t)
	checkpointer, err := strconv.Atoi(a.get("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
	must(t, err)
	must(t, syscall.Kill(checkpointer, syscall.SIGSTOP))
	result := a.followLater(b)
	a.await("the rewind waits for its checkpoint", func() bool {
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE query = 'CHECKPOINT' AND state = 'active'") == "1"
	})
	b.writeOn(4)
	must(t, syscall.Kill(checkpointer, syscall.SIGCONT))
	if err := result(); !errors.Is(err, errPurged) {
		t.Fatalf("it follows with %v", err)
	}
	if saved, _ := filepath.Glob(a.pg.o.Data + "-extra-*/rows.txt"); len(saved) != 1 {
		t.Errorf("it has saved %v", saved)
	}
	a.await("it asks for a rebuild", func() bool { return a.Check(a.ctx()).Rebuild.RewindInterrupted })
	must(t, b.copyTo(a, 0))
	must(t, a.Follow(a.ctx(), b.peer, true))
}

// pg_rewind doesn't copy the segments that the primary begins while it runs.
func TestThePrimaryRemovesWALBeforeTheRewoundServerStreams(t *testing.T) {
	tier.Lab(t)
	for name, archived := range map[string]bool{"with an archive": true, "without an archive": false} {
		t.Run(name, func(t *testing.T) {
			var settings []string
			if archive := newShelf(t); archived {
				settings = []string{"archive_mode = on", archive.command(), archive.restore()}
			}
			a, b := awaitingRewind(t, settings...)
			b.switchLog()
			last := b.switchLog()
			b.do("SELECT pg_logical_emit_message(true, 'test', '')")
			release := a.holdStart(last)
			result := a.followLater(b)
			a.await("the server is about to start", func() bool { return exists(a.dir + "/held") })
			b.await("the primary has removed the segment", func() bool {
				b.writeOn(1)
				return !exists(b.pg.data().WALPath(last))
			})
			release()
			err := result()
			rebuild := a.Check(a.ctx()).Rebuild.RewindInterrupted
			if archived && err != nil || !archived && !errors.Is(err, errPurged) || rebuild == archived {
				t.Errorf("it follows with %v, and asks for a rebuild: %v", err, rebuild)
			}
		})
	}
}

// holdStart makes the next start wait. First it removes the segments from one on.
func (n *node) holdStart(from string) (release func()) {
	n.t.Helper()
	control := n.dir + "/control"
	must(n.t, os.Rename(control, control+".real"))
	must(n.t, writeProgram(control, `#!/bin/sh
cd `+n.dir+` || exit
ls data/pg_wal | grep -Ex '[0-9A-F]{24}' | awk '$0 >= "`+from+`" { print "data/pg_wal/" $0 }' | xargs rm
touch held
while [ -e held ]; do sleep 0.1; done
exec ./control.real "$@"
`))
	return func() { must(n.t, os.Remove(n.dir+"/held")) }
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
