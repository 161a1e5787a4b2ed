package mysqlbase

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database/internal/demote"
	"github.com/solevip/solevip/database/internal/poll"
)

// CloseOrKill is [demote.OrKill] for this server.
func (h *Host) CloseOrKill(ctx context.Context, patient bool, politely func(context.Context, bool) error) error {
	return demote.OrKill(ctx, h.o.Log, patient, politely, h.Kill)
}

// ReadOnly switches on a variable that makes the server refuse writes. That waits for the statements
// that write. So cutOff is called to end their sessions after the first attempt, unless it is patient.
func (c *Session) ReadOnly(ctx context.Context, variable string, patient bool, cutOff func() error) error {
	for {
		err := c.Exec(ctx, "SET GLOBAL "+variable+" = ON")
		if !Is(err, ErrLockWait) {
			return err
		}
		if patient {
			if !poll.Sleep(ctx, time.Second) { // for the writers that queued up behind it
				return fmt.Errorf("running writes did not finish in time: %w", context.Cause(ctx))
			}
			continue
		}
		if err := cutOff(); err != nil {
			return err
		}
	}
}
