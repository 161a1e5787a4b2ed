package database

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database/internal/hold"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/network/screen"
)

// leastPause is the least time between two polls. The pause also lasts as long as the last poll, so
// that clients can't keep the daemon busy.
const leastPause = 2 * time.Millisecond

// awaitPoll waits until the next poll is due, and returns the requests that the guard has stopped
// by then. It reports false once ctx has ended.
func (h *replyHold) awaitPoll(
	ctx context.Context, tick <-chan time.Time, pause time.Duration,
) ([]screen.Request, bool) {
	if h.guard == nil {
		return nil, ticks(ctx, tick)
	}
	var stopped []screen.Request
	requests, earliest := h.guard.Requests(), h.clock()+max(pause, leastPause)
	if !h.hurries.Load() {
		select {
		case r := <-requests:
			stopped = append(stopped, r)
		case <-tick:
			earliest = 0
		case <-ctx.Done():
		}
	}
	if left := earliest - h.clock(); left > 0 {
		sleep.For(ctx, min(left, hold.Every))
	}
	for range len(requests) {
		stopped = append(stopped, <-requests)
	}
	return stopped, ctx.Err() == nil
}

// planCensus hands stopped requests to the screen, and says what the coming poll must list.
func (h *replyHold) planCensus(stopped []screen.Request) (sessions, connections bool) {
	if h.guard == nil {
		return false, false
	}
	now := h.clock()
	h.turn <- struct{}{} // not by lock, because there is nothing to record
	defer func() { <-h.turn }()
	h.screen.Add(now, stopped...)
	return h.screen.NeedsCensus(now, &h.machine)
}

// takeCensus is nil if the server gave no answer.
func (h *replyHold) takeCensus(ctx context.Context, connections bool) *hold.Census {
	ctx, cancel := context.WithTimeout(ctx, progressWithin)
	defer cancel()
	sessions, err := h.probe.Sessions(ctx)
	if err != nil {
		return nil
	}
	c := &hold.Census{Sessions: sessions}
	for _, m := range h.view().GroupState().Members {
		c.Members = append(c.Members, m.Address.Addr().Unmap().WithZone(""))
	}
	if connections {
		c.Connections, err = h.guard.Connections()
		c.Complete = err == nil
	}
	return c
}

// follow has the guard follow a verdict. The order matters: connections are exempt before a hold
// begins, and a cancel passes only after that.
func (h *replyHold) follow(now time.Duration, v hold.Verdict) error {
	if h.guard == nil {
		return nil
	}
	err := errors.Join(h.guard.Screen(h.screen.Rules(now, &h.machine, v, h.left)), h.apply(now, v))
	if due := h.screen.Due(now, h.verdict); len(due) > 0 {
		err = errors.Join(err, h.guard.Pass(due))
	}
	if h.screen.NeedsCommit() && now-h.nudged >= hold.Every { // an idle standby has nothing to confirm
		h.nudged = now
		h.heartbeat()
	}
	return err
}

// endScreen stops no more requests, and ends the watch of the standby. The clients repeat those that
// were stopped.
func (h *replyHold) endScreen() {
	h.screen = hold.Screen{}
	if err := errors.Join(h.guard.Screen(screen.Rules{}), h.watchStandby(0, hold.Alone, nil)); err != nil {
		h.log.Warn("can't remove the firewall rules that check cancels; they expire by themselves", "error", err)
	}
}
