package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// standbyTime is how long a switchover waits for the standby at least.
	standbyTime = 5 * time.Second
	// flushTime is how long it waits for [RoleChanger.Flush].
	flushTime = 30 * time.Second
	// moment is how far behind the standby may be when the primary is demoted.
	moment = 2 * time.Second
	// reportTime is the additional time for the standby's daemon to read and report a heartbeat.
	reportTime = 2*proof.Every + proof.Every/2
)

// LookAheadTime is how long a switchover may prepare before it demotes, for a limit of [Keeper.Demote].
func LookAheadTime(limit time.Duration) time.Duration { return limit + flushTime + standbyTime }

// prepare returns when the transactions that are open now have ended, and the standby has nearly caught
// up. It leaves the role lane free, so a standby that dies meanwhile is still dropped.
func (s *switchover) prepare(ctx context.Context) (err error) {
	k := s.k
	if r := k.Report(); r.Serves && r.At != 0 && !r.Up && !s.responds(ctx) {
		return cmp.Or(s.whyNotKill(), control.ErrNotServing)
	}
	defer k.enter(control.Switchover)()
	poll.Briefly(ctx, standbyTime, func() (bool, error) { return k.view().Nominee() == "", nil }) // no node may take over until then
	s.Handover, err = k.view().PlanSwitchover(s.forced(), s.needsStandby)
	if s.Standby.Node == "" {
		return err
	}
	ctx, stop := cancelWhen(ctx, control.CheckEvery/4, func() error {
		now := k.tick()
		return k.view().WhyPointless(now, s.Handover)
	})
	err = s.awaitWorkAndStandby(ctx)
	stop()
	if cause := context.Cause(ctx); err != nil && cause != context.Canceled {
		return cause
	}
	return err
}

// responds reports whether a server that has missed a check is only busy.
func (s *switchover) responds(ctx context.Context) bool {
	if s.k.stopped().Ordered {
		return false
	}
	if s.mandatory {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, standbyTime)
		defer cancel()
	}
	return s.k.checkPatiently(ctx).Up
}

// awaitWorkAndStandby asks the standby last: a write that was long here may be long there, too.
func (s *switchover) awaitWorkAndStandby(ctx context.Context) error {
	left, flushWithin := time.Duration(0), standbyTime
	if !s.forced() { // otherwise they get their time only once, in the drain
		began := time.Now()
		if err := s.awaitRewind(ctx); err != nil {
			return err
		}
		if err := s.awaitWork(ctx, began.Add(s.limit)); err != nil {
			return err
		}
		left, flushWithin = s.limit-time.Since(began), flushTime
	} else if s.mandatory {
		_ = s.awaitRewind(ctx) // a rewind that takes longer is followed by a rebuild
	} else if side := s.standbyReport(); side.ReplayBlocked == "" && side.Backup == "" {
		left = control.LagLimit + reportTime // until the standby has caught up, or reports that it lags
	}
	// A kind of server either flushes or has its data compared, so the two share their time.
	if err := s.awaitVerification(ctx, flushWithin, true); err != nil && !s.forced() {
		return err
	}
	s.flush(ctx, flushWithin)
	ctx, cancel := context.WithTimeout(ctx, max(left, standbyTime))
	defer cancel()
	return s.awaitStandby(ctx)
}

// awaitRewind waits until no member's rewind reads from this server.
func (s *switchover) awaitRewind(ctx context.Context) error {
	end := time.Now().Add(s.limit)
	for wait := newBackoff(); ; {
		if err := s.checkNoRewind(ctx); err == nil || !time.Now().Before(end) || !wait.pause(ctx) {
			return err
		}
	}
}

// checkNoRewind fails while a rewind reads from this server. A server that can't be asked fails the
// switchover's other checks.
func (s *switchover) checkNoRewind(ctx context.Context) error {
	nodes := s.k.view().MayRewind()
	if len(nodes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, control.CheckLimit)
	defer cancel()
	if feeds, _ := s.k.o.Server.FeedsRewind(ctx); !feeds {
		return nil
	}
	return fmt.Errorf("a switchover would abort the rewind of %s; try again when that has ended", strings.Join(nodes, " or "))
}

// flush only shortens the demotion, so it refuses nothing.
func (s *switchover) flush(ctx context.Context, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if s.k.send(control.SwitchoverPrepares{}) == (control.Flush{}) {
		if err := s.k.o.Server.Flush(ctx); err != nil {
			s.k.o.Log.Info("checkpoint before the switchover did not finish; continuing", "error", err)
		}
	}
}

// awaitWork waits for the work that has begun by now. Later work is the drain's matter.
func (s *switchover) awaitWork(ctx context.Context, end time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, end.Add(control.CheckLimit))
	defer cancel()
	begun, err := s.k.o.Server.Unfinished(ctx)
	if len(begun) > 0 {
		s.k.o.Log.Info("the switchover waits for open transactions", "oldest", begun[0].Session)
	}
	for wait := newBackoff(); err == nil && len(begun) > 0; {
		if !time.Now().Before(end) || !wait.pause(ctx) {
			return s.whyUnfinished(begun)
		}
		var open []Work
		open, err = s.k.o.Server.Unfinished(ctx)
		begun = slices.DeleteFunc(begun, func(was Work) bool {
			return !slices.ContainsFunc(open, func(is Work) bool { return is.ID == was.ID })
		})
	}
	if err != nil {
		return fmt.Errorf("open transactions can't be listed: %w", err)
	}
	return nil
}

// whyUnfinished names the cause before its effects: transactions may only wait for a backup.
func (s *switchover) whyUnfinished(begun []Work) error {
	if i := slices.IndexFunc(begun, func(w Work) bool { return w.Backup }); i >= 0 {
		return begun[i].Holds()
	}
	if s.k.Report().Stall.On == dbstate.OnLock {
		return s.k.view().WhyNoHeartbeat()
	}
	return begun[0].Holds()
}

// awaitStandby commits heartbeats until the standby has applied one within a moment. Without a new
// write, an idle standby whose applier is blocked would seem caught up.
func (s *switchover) awaitStandby(ctx context.Context) error {
	if watch, err := s.k.o.Server.OpenStandbyWatch(ctx, s.Standby); err == nil {
		s.watch = watch
	} else {
		s.k.o.Log.Info("can't query the standby directly; the switchover uses the reports of solevip on that node", "error", err)
	}
	for rounds := 0; ; rounds++ {
		number, committed := s.heartbeat(ctx)
		if !committed && rounds == 0 {
			return s.k.view().WhyNoHeartbeat()
		}
		began, within := time.Now(), min(moment, max(s.limit/2, heartbeatGrace))
		applied := committed && s.watch != nil && s.watch.AwaitApplied(ctx) == nil
		if !applied && committed {
			applied, within = s.awaitReport(ctx, number), within+reportTime
		}
		if side := s.standbyReport(); !applied && side.Backup != "" && side.Unsure == "" {
			return errors.New(side.EndsBackup())
		}
		if !applied {
			return s.whyBehind("the latest writes in time")
		}
		if time.Since(began) <= within {
			return nil
		}
	}
}

// heartbeat has one committed that begins after the call, and returns its number. A server that is
// being stopped commits none, so the last one is used.
func (s *switchover) heartbeat(ctx context.Context) (number uint64, committed bool) {
	k := s.k
	after, running := k.view().Heartbeat()
	if running {
		after++
	}
	for wait, asked := newBackoff(), uint64(0); ; {
		if number, running = k.view().Heartbeat(); number > after || k.stopped().Ordered {
			return number, true
		}
		if !running && asked != number+1 { // each heartbeat is asked for once
			asked = number + 1
			k.heartbeatNow.send()
		}
		if !wait.pause(ctx) {
			return 0, false
		}
	}
}

// awaitReport waits until the standby's daemon reports a heartbeat as applied, and no backup.
func (s *switchover) awaitReport(ctx context.Context, number uint64) bool {
	for wait := newBackoff(); ctx.Err() == nil; wait.pause(ctx) {
		if side := s.standbyReport(); side.Applied >= number && side.Backup == "" {
			return true
		}
	}
	return false
}

// backoff is the pause between two polls for something that mostly happens at once.
type backoff time.Duration

func newBackoff() *backoff { return new(backoff(time.Millisecond)) }

func (b *backoff) pause(ctx context.Context) bool {
	was := time.Duration(*b)
	*b = backoff(min(was+was/4, 100*time.Millisecond))
	return sleep.For(ctx, was)
}
