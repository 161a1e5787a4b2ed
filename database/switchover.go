package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
)

// switchover is one planned move away from this node. It prepares while the server is writable, and
// then demotes it. Clients notice only the second part.
type switchover struct {
	k            *Keeper
	limit        time.Duration // for open transactions; once in each part
	mandatory    bool          // the daemon is ending, so it can't be refused
	needsStandby bool          // the operator asked for a move, not for an outage

	control.Handover
	watch StandbyWatch // nil if the standby's server can't be asked
}

// refusal is [ErrKept] with its reason.
type refusal struct{ why error }

func (r refusal) Error() string { return "the primary was not demoted: " + r.why.Error() }

func (r refusal) Unwrap() []error { return []error{ErrKept, r.why} }

type beforeDemoteKey struct{}

// BeforeDemote returns a context that makes a switchover call f after it has waited for the
// standby, just before it demotes the server. A switchover that is refused earlier never calls f.
func BeforeDemote(ctx context.Context, f func()) context.Context {
	return context.WithValue(ctx, beforeDemoteKey{}, f)
}

// Leave is a planned [Keeper.Demote] that is never refused, for a daemon that ends. The standby and
// open transactions get their time, and then the server is demoted or killed.
func (k *Keeper) Leave(ctx context.Context, limit time.Duration) error {
	return (&switchover{k: k, limit: limit, mandatory: true}).run(ctx)
}

// Rest is a planned [Keeper.Demote] that is also refused while the primary has no standby.
func (k *Keeper) Rest(ctx context.Context, limit time.Duration) error {
	return (&switchover{k: k, limit: limit, needsStandby: true}).run(ctx)
}

func (s *switchover) run(ctx context.Context) error {
	k := s.k
	err := s.prepare(ctx)
	if s.watch != nil {
		defer s.watch.Close()
	}
	demote := func(planned *switchover) error {
		if before, _ := ctx.Value(beforeDemoteKey{}).(func()); before != nil {
			before()
		}
		return k.demote(ctx, s.limit, planned)
	}
	switch {
	case err == nil:
		err = demote(s)
	case errors.Is(err, control.ErrNotServing):
		err = demote(nil)
	case s.mandatory || s.forced() && !errors.Is(err, control.ErrStandbyLags):
		k.o.Log.Warn("the handover can't wait any longer; demoting the primary", "reason", err)
		err = demote(s)
	default:
		err = refusal{err}
	}
	var ended control.SwitchoverEnded
	if refused, is := errors.AsType[refusal](err); is {
		k.o.Log.Warn("switchover refused", "reason", err)
		ended.Refused = refused.why.Error()
	}
	k.send(ended)
	return err
}

func (s *switchover) whyNotKill() error {
	if s.forced() {
		return nil
	}
	now := s.k.o.Clock()
	return s.k.view().WhyNotKill(now)
}

// checkStandby fails if the standby that the switchover has waited for can no longer take over. It
// may have been dropped since the last poll, or during the wait for the role lane, which the caller holds.
func (s *switchover) checkStandby() error {
	if s.forced() || s.Standby.Node == "" {
		return nil
	}
	now := s.k.tick()
	if err := s.k.view().WhyPointless(now, s.Handover); !errors.Is(err, control.ErrNotServing) {
		return err
	}
	return nil
}

// lastCheck drops a standby that has become unsafe since the last check. The switchover is then off,
// unless the server is about to be stopped. It waits for a busy server, which would otherwise be
// killed as one that hangs.
func (s *switchover) lastCheck(ctx context.Context) error {
	k := s.k
	if r := k.Report(); !r.Serves || !r.Up && r.Stop.Ordered || !k.checkPatiently(ctx).Up {
		return nil
	}
	now, m := k.o.Clock(), k.view()
	why, gap := m.Breach(now)
	if why == "" {
		return nil
	}
	err := k.dropStandby(ctx, m.GroupState(), gap)
	if err == nil && k.stopped().Ordered {
		return nil
	}
	return errors.Join(errors.New(why), err)
}

// forced reports whether the clients are cut off whatever the keeper does.
func (s *switchover) forced() bool { return s.mandatory || s.k.stopped().Ordered }

// demoteOrUndo demotes the server without cutting off a write. Otherwise it keeps the server the
// primary of the epoch, if it may.
func (s *switchover) demoteOrUndo(ctx context.Context, epoch uint64) error {
	k := s.k
	err := s.drainAndDemote(ctx)
	if err == nil {
		failpoint.Reach("keeper.switchover.demoted")
		if s.watch != nil && !s.forced() {
			k.o.Server.StepDown(ctx)
			k.record(control.SteppedDown{})
		}
		return nil
	}
	if s.forced() { // a server that ends can't be drained
		k.o.Log.Warn("the handover can't wait any longer; disconnecting clients", "reason", err)
		k.o.Admission.Suspend(ctx) // a long drain has let clients in again
		last, cancel := context.WithTimeout(ctx, 2*killLimit)
		defer cancel()
		k.o.Admission.Close()
		return k.forceReadOnly(last)
	}
	again, cancel := context.WithTimeout(ctx, killLimit)
	defer cancel()
	g := k.view().GroupState()
	// Another node may have taken the group meanwhile, as after a pause.
	if replaced := g.Taken || g.Data.Epoch > epoch; replaced || k.o.Server.UndoDemote(again) != nil {
		k.o.Admission.Close()
		return k.forceReadOnly(again)
	}
	k.Inherit(epoch)
	return refusal{err}
}

func (s *switchover) drainAndDemote(ctx context.Context) error {
	admission := s.k.o.Admission
	var deadline time.Time
	err := whileSuspended(ctx, admission, func() error {
		deadline = time.Now().Add(s.limit)
		return s.drain(ctx)
	})
	if err != nil {
		return err
	}
	// The waits are over, and a demotion that times out half-way may be irreversible.
	last, cancel := context.WithTimeout(ctx, max(time.Until(deadline), killLimit))
	defer cancel()
	admission.Close()
	if err := s.k.makeReadOnly(last, true); err != nil || s.forced() {
		return err
	}
	return s.awaitVerification(ctx, 0, false) // an administrator's session can write during the drain
}

// drain ends the writes, and waits until the standby has them.
func (s *switchover) drain(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	s.k.endHeartbeat(limited)
	if err := s.k.o.Server.Drain(limited); err != nil {
		return err
	}
	failpoint.Reach("keeper.switchover.drained")
	if s.watch != nil && !s.forced() {
		if err := s.watch.AwaitApplied(limited); err != nil {
			return s.whyBehind("the last writes")
		}
	}
	s.k.hold.awaitRelease(limited)
	if s.forced() {
		return nil
	}
	if err := s.awaitVerification(limited, verifyPause, false); err != nil {
		return err
	}
	return s.checkNoRewind(ctx) // a rewind may have begun since the preparation
}

// whyBehind is the reason for a standby that has not applied something.
func (s *switchover) whyBehind(what string) error {
	side := s.standbyReport()
	return fmt.Errorf("%s has not replayed %s: %s", side.Node, what, side.WhyBehind())
}

func (s *switchover) standbyReport() proof.Side { return s.k.view().Side(s.Standby.Node) }
