package mysqlbase

import (
	"context"
	"strconv"
)

// quickLog is how many bytes of a binary log a server reads in less time than it begins a new one.
const quickLog = 1 << 20

// PrepareSwap does the work of [database.Swapper.PrepareSwap]; status is the statement that shows the
// end of the binary log. For a replica that connects by GTID the server reads its current file from
// the beginning, which takes seconds for a full one. So it begins a new file.
func (h *Host) PrepareSwap(ctx context.Context, status string) error {
	c, err := h.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	log, err := c.Row(ctx, status)
	if size, _ := strconv.Atoi(log["position"]); size <= quickLog {
		return err
	}
	return c.Exec(ctx, "FLUSH LOCAL BINARY LOGS")
}
