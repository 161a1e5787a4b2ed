package remote

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// Propose has a command agreed. A nil error means that it was applied, and the record is the ledger
// as of then. A *arbiter.Refusal means that it was agreed to refuse it, and the record is the ledger
// as of then. With any other error but arbiter.ErrNotProposed and arbiter.ErrNotYou the outcome is unknown.
//
// It tries until ctx is done, so give it a deadline. After a lost answer only a beat or a
// registration is sent again, which twice are as good as once; a grant counts from before Propose
// was called either way.
func (l *Ledger) Propose(ctx context.Context, cmd arbiter.Command) (arbiter.Record, error) {
	seen, _ := l.feed.Record()
	if err := seen.Proposable(l.o.Node, cmd); err != nil {
		return arbiter.Record{}, err
	}
	_, isRenewal := cmd.(arbiter.Renew)
	if err := l.spare(ctx, seen, isRenewal); err != nil {
		return arbiter.Record{}, fmt.Errorf("%v: %w", cmd, err)
	}
	if isRenewal {
		defer time.AfterFunc(l.o.TTL/8, l.closeOrphans).Stop()
	} else {
		select {
		case l.underway <- struct{}{}:
			defer func() { <-l.underway }()
		case <-ctx.Done():
			return arbiter.Record{}, fmt.Errorf("%v: %w: queued behind other groups", cmd, arbiter.ErrNotProposed)
		}
	}
	sent := time.Now()
	_, reign := l.route()
	a, err := l.repeat(ctx, wire.Repeatable(cmd), l.affordable(seen, isRenewal),
		wire.AskPropose, wire.Proposal{Command: arbiter.Encode(cmd)})
	if wire.TurnedAway(err) || err != nil && !errors.Is(err, arbiter.ErrNotProposed) && l.crowded() && reign.Err() == nil {
		l.backOff(seen, isRenewal, err)
	}
	if err != nil {
		return arbiter.Record{}, fmt.Errorf("%v: %w", cmd, err)
	}
	if a.Refusal != nil {
		l.noteRefused(a.Record, cmd)
		return a.Record, a.Refusal
	}
	l.noteAgreed(cmd, sent)
	return a.Record, nil
}

// Read returns the ledger as it is at some instant between call and return.
func (l *Ledger) Read(ctx context.Context) (arbiter.Record, error) {
	a, err := l.repeat(ctx, true, l.o.TTL/3, wire.AskRead, nil)
	if err != nil {
		return arbiter.Record{}, fmt.Errorf("read the ledger: %w", err)
	}
	return a.Record, nil
}

// repeat asks an arbiter until there's an answer, as [wire.Repeat] says.
func (l *Ledger) repeat(ctx context.Context, harmless bool, silence time.Duration, what string, body any) (wire.Agreed, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.lifetime, cancel)()
	a, err := wire.Repeat(ctx, harmless, func() (wire.Try, error) {
		to, reign := l.route()
		if to == nil {
			return wire.Try{Reign: reign, Heartbeat: firstHeartbeat}, nil
		}
		ask := func(ctx context.Context) (wire.Agreed, error) {
			answered := l.expect(to, silence)
			a, err := attempt(ctx, to, reign, harmless, what, body)
			if err == nil {
				answered()
			}
			return a, err
		}
		// The more guests an arbiter has, the longer each waits before it tries again.
		return wire.Try{Ask: ask, Reign: reign, Heartbeat: max(to.heartbeatOrDefault(), to.view().beacon.Every/2)}, nil
	})
	switch {
	case err == nil:
		l.settled(a.Record)
	case wire.Unanswered(err, harmless):
		l.doubted(true)
	}
	return a, err
}

// attempt is one try at one arbiter. When another is to be asked from now on, because this one fell
// silent, a request whose lost answer does no harm is given up, though not in its first moments: an
// arbiter that only paused may answer yet. Any other, and any at an arbiter that is well but leads no
// more, has a heartbeat left to be answered.
func attempt(ctx context.Context, to *post, reign context.Context, harmless bool, what string, body any) (wire.Agreed, error) {
	heartbeat, begun := to.heartbeatOrDefault(), time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if harmless {
		ctx, cancel = context.WithTimeout(ctx, max(2*heartbeat, firstHeartbeat)+to.view().beacon.Every)
		defer cancel()
	}
	defer context.AfterFunc(reign, func() {
		if harmless && !to.view().lit {
			time.AfterFunc(max(0, heartbeat/2-time.Since(begun)), cancel)
			return
		}
		time.AfterFunc(heartbeat, cancel)
	})()
	var a wire.Agreed
	err := to.link.Call(ctx, what, body, &a)
	return a, err
}

func (l *Ledger) settled(r arbiter.Record) {
	l.feed.Confirmed(r)
	l.doubted(false)
}

func (l *Ledger) doubted(doubt bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doubt = doubt
}
