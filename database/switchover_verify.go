package database

import (
	"context"
	"fmt"
	"time"
)

// verifyPause is how long clients may wait for a comparison that became due during a switchover.
const verifyPause = 3 * time.Second

// awaitVerification reads the primary's signals, and waits until the standby has cleared the doubts. With
// all, those include the standby's own.
func (s *switchover) awaitVerification(ctx context.Context, within time.Duration, all bool) error {
	k := s.k
	if !k.o.Server.Abilities().MayDiffer || s.Standby.Node == "" {
		return nil
	}
	if err := k.readSignals(ctx); err != nil && !k.view().HandsOver() {
		return fmt.Errorf("solevip can't tell whether writes have bypassed the binary log: %w", err)
	}
	end := time.Now().Add(within)
	for wait := newBackoff(); ; {
		now := k.o.Clock()
		err := k.view().WhyUnverified(now, s.Standby.Node, all)
		if err == nil || !time.Now().Before(end) || !wait.pause(ctx) {
			return err
		}
	}
}
