package mysqlbase

import (
	"context"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database"
)

// AwaitUnpaired gives a source some seconds to switch off the variable by which its commits wait.
// Until then they would stall when this replica stops acknowledging. Its daemon does that when it
// learns of the detach. A source that doesn't answer holds nothing up; one that goes on waiting does.
func (h *Host) AwaitUnpaired(ctx context.Context, c *Session, source netip.AddrPort, variable string) error {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	there, err := h.Remote(ctx, c, database.Peer{Node: source.Addr().String(), Address: source})
	if err != nil {
		return nil
	}
	defer there.Close()
	waits := false
	_ = Until(ctx, func() (bool, error) {
		row, err := there.Row(ctx, "SELECT @@global."+variable+" + 0 AS waits")
		if err == nil {
			waits = row["waits"] != "0"
		}
		return err != nil || !waits, err
	})
	if waits {
		return database.ErrStillWaits
	}
	return nil
}
