package mysqlbase

import (
	"context"
	"fmt"
)

// PartnerWatch implements [database.PartnerWatch] with a connection to the partner's server.
type PartnerWatch struct {
	Host  *Host
	There *Session
	// Written is a query for the writer's position, as the column "at".
	Written string
	// Applied has the partner wait a while for that position, and reports whether it is applied.
	Applied func(ctx context.Context, at string) (bool, error)
}

// AwaitApplied implements [database.PartnerWatch].
func (w *PartnerWatch) AwaitApplied(ctx context.Context) error {
	c, err := w.Host.Session(ctx)
	if err != nil {
		return err
	}
	written, err := c.Row(ctx, w.Written)
	c.Close()
	for applied := false; !applied && err == nil; {
		applied, err = w.Applied(ctx, written["at"])
	}
	if err != nil {
		return fmt.Errorf("read the synchronous standby's applied position: %w", err)
	}
	return nil
}

// Close implements [database.PartnerWatch]. The connection is parked, so that this server can follow
// the partner without a new login.
func (w *PartnerWatch) Close() {
	w.There.again = true
	w.There.Close()
}
