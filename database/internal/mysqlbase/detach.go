package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
)

// ResumeSteps returns the last step of db detach for a replica whose threads are stopped without an
// error, as after a restart. The daemon no longer starts them. Status is the server's row of SHOW
// REPLICA STATUS, or nil. There is no step unless its source is a writable server.
func (h *Host) ResumeSteps(ctx context.Context, server database.Server, status map[string]string) []database.Step {
	isStopped := func(thread string) bool { return cmp.Or(status["replica_"+thread], status["slave_"+thread]) == "No" }
	source, stopped := Source(status), isStopped("io_running") || isStopped("sql_running")
	primary := database.Peer{Node: source.Addr().String(), Address: source}
	if !stopped || status["last_io_error"]+status["last_sql_error"] != "" || !h.isWritable(ctx, primary) {
		return nil
	}
	text := "start the stopped replication from " + source.String()
	return []database.Step{{Text: text, Do: func(ctx context.Context) error {
		if err := server.Follow(ctx, primary, false); err != nil {
			return fmt.Errorf("the server is detached, but doesn't replicate: %w", err)
		}
		return nil
	}}}
}

func (h *Host) isWritable(ctx context.Context, peer database.Peer) bool {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	dial := func(ctx context.Context) (*Session, error) { return h.Dial(ctx, peer) }
	row, _ := Once(ctx, dial, "SELECT @@global.read_only + 0 AS read_only")
	return row["read_only"] == "0"
}
