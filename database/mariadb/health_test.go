//go:build linux

package mariadb

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/database"
)

// beating commits heartbeats, as the keeper does, until the function that it returns is called.
func (n *node) beating() (stop func()) {
	ctx, cancel := context.WithCancel(n.ctx())
	var beats sync.WaitGroup
	beats.Go(func() {
		for number := uint64(1); ctx.Err() == nil; number++ {
			if _, err := n.LastHeartbeat(ctx); err == nil {
				n.CommitHeartbeat(ctx, database.Heartbeat{Data: "shop", Number: number})
			}
		}
	})
	stop = func() { cancel(); beats.Wait() }
	n.t.Cleanup(stop)
	return stop
}

// awaitStall waits until the heartbeat is said to wait for something.
func (n *node) awaitStall(on database.Obstacle, detail string) (s database.State) {
	n.t.Helper()
	n.await("the heartbeat waits for "+detail, func() bool {
		s = n.Look(n.ctx())
		return s.Stall.On == on && strings.Contains(s.Stall.Detail, detail)
	})
	return s
}

func TestALookSaysWhatTheHeartbeatWaitsFor(t *testing.T) {
	a, b := newPair(t, "--performance-schema", "--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON")
	a.beat(1)
	a.beating()
	for _, lock := range []string{"FLUSH TABLES WITH READ LOCK", "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT",
		"LOCK TABLES solevip.heartbeat WRITE", "BEGIN; SELECT 1 FROM solevip.heartbeat FOR UPDATE"} {
		holder, id := a.client("root"), ""
		must(t, holder.QueryRow("SELECT CONNECTION_ID()").Scan(&id))
		for statement := range strings.SplitSeq(lock, ";") {
			_, err := holder.Exec(statement)
			must(t, err)
		}
		held := a.awaitStall(database.OnLock, "session "+id).Commits
		if now := a.look().Commits; now != held || held == "" {
			t.Errorf("%s: the commits went from %q to %q", lock, held, now)
		}
		holder.Close()
		a.await("commits end again", func() bool { return a.look().Commits != held })
	}
	must(t, b.Kill(b.ctx()))
	a.awaitStall(database.OnPartner, "")
	if s := b.Look(b.ctx()); s.Process != database.ProcessGone {
		t.Errorf("a killed server: %+v", s)
	}
}
