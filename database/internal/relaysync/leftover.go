// Package relaysync removes the sync_relay_log = 1 that db init of an earlier release gave MariaDB
// and MySQL. It never changes a value of the operator. Each adapter says where db init stored its own.
//
// The promise needs no such sync. Both servers acknowledge an event after they have written it to the
// relay log (handle_slave_io). A power cut can undo that write, but it also ends the server's life,
// and a partner in a new life may not take over.
package relaysync

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Variable is the setting's name in both servers.
const Variable = "sync_relay_log"

// Leftover is how far the removal has come. The zero value is ready to use.
type Leftover struct {
	found atomic.Bool // db init's value was stored, even if it is removed by now
	done  atomic.Bool // nothing is read or changed any more
}

// Problems reports db init's value as mendable, and any other running value of 1 as a note. It calls
// stored until that has answered once.
func (l *Leftover) Problems(running string, stored func() bool) []dbstate.Problem {
	switch {
	case l.due(stored):
		return []dbstate.Problem{{Code: problem.BeingFixed, Fixable: true,
			Text: "sync_relay_log = 1 from an earlier db init slows commits and isn't needed; solevip removes it"}}
	case running == "1":
		return []dbstate.Problem{{Code: problem.SlowSetting,
			Text:   "sync_relay_log is 1: as the synchronous standby, this server syncs several times for each commit, which solevip doesn't need",
			Remedy: "SET GLOBAL sync_relay_log = DEFAULT, and remove it from the server's file; on MySQL, use SET PERSIST"}}
	}
	return nil
}

func (l *Leftover) due(stored func() bool) bool {
	switch {
	case l.done.Load() || l.found.Load():
	case stored():
		l.found.Store(true)
	default:
		l.done.Store(true)
	}
	return !l.done.Load()
}

// Fix calls remove if [Leftover.Problems] found the value that db init wrote. It retries only after
// an interruption, so that an unwritable file doesn't fill the log with errors.
func (l *Leftover) Fix(ctx context.Context, remove func() error) error {
	if !l.found.Load() || l.done.Load() {
		return nil
	}
	err := remove()
	l.done.Store(err == nil || ctx.Err() == nil)
	if err != nil {
		return fmt.Errorf("removal of sync_relay_log = 1: %w", err)
	}
	return nil
}
