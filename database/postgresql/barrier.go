package postgresql

import (
	"context"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
)

// From version 19 on, a promotion ends only after each process of the server has accepted a
// barrier signal. A process doesn't do that while it is blocked on a client or on archive_command.
const (
	awaitsBarrier = `EXISTS (SELECT FROM pg_stat_activity
		WHERE backend_type = 'startup' AND wait_event = 'ProcSignalBarrier')`
	// A promotion waits this long for sessions, and for one run of archive_command.
	barrierSessionTime = time.Second
	barrierArchiveTime = 5 * time.Second
)

// clearBarrier ends what has kept a promotion waiting for the given time. The archiver tries the
// same file again afterwards. A failure only means that the promotion goes on waiting.
func (c *session) clearBarrier(ctx context.Context, waited time.Duration) {
	if waited < barrierSessionTime {
		return
	}
	ended, _ := c.Rows(ctx, `SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE wait_event = 'ClientWrite' OR state = 'starting' AND backend_start < clock_timestamp() - interval '1 s'`)
	if len(ended) > 0 {
		c.pg.o.Log.Warn("terminated sessions whose stalled clients block the promotion", "sessions", len(ended))
	}
	if waited < barrierArchiveTime {
		return
	}
	archiver, _ := c.Row(ctx, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'ArchiveCommand'")
	command := postmaster.Command(c.pg.kernel().Child(archiver["pid"]).ID)
	if command.Runs() && command.Signal(syscall.SIGKILL) == nil {
		c.pg.o.Log.Warn("killed archive_command, because it blocks the promotion")
	}
}
