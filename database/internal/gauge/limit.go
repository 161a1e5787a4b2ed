package gauge

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// Silence is how long a phase may go without an advance.
	Silence = 15 * time.Minute
	// unmeasured limits work that names no phase.
	unmeasured = time.Hour
)

type interruptKey struct{}

// Limit is context.WithTimeout for a step that may turn out to be [Patient] work. Its cancel function
// also ends that work, even after the deadline.
func Limit(parent context.Context, within time.Duration) (context.Context, context.CancelFunc) {
	interrupt, cancel := context.WithCancel(parent)
	ctx, release := context.WithTimeout(context.WithValue(interrupt, interruptKey{}, interrupt), within)
	return ctx, func() { cancel(); release() }
}

// Patient is [Guarded] without the parent's deadline. A cancel still ends it.
func Patient(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, end := guard(context.WithoutCancel(parent))
	relay := func(from context.Context) (release func() bool) {
		return context.AfterFunc(from, func() {
			if errors.Is(from.Err(), context.Canceled) {
				end(context.Cause(from))
			}
		})
	}
	releases := []func() bool{relay(parent)}
	if interrupt, limited := parent.Value(interruptKey{}).(context.Context); limited {
		releases = append(releases, relay(interrupt))
	}
	return ctx, func() {
		for _, release := range releases {
			release()
		}
		end(nil)
	}
}

// Guarded returns a context that also ends when its work has stopped advancing.
func Guarded(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, end := guard(parent)
	return ctx, func() { end(nil) }
}

func guard(parent context.Context) (context.Context, context.CancelCauseFunc) {
	g := of(parent)
	if g == nil {
		g = &Gauge{}
	}
	ctx, cancel := context.WithCancelCause(With(parent, g))
	began := time.Now()
	var guarding sync.WaitGroup
	guarding.Go(func() {
		for sleep.For(ctx, Silence/30) {
			if err := g.stalled(began); err != nil {
				cancel(err)
			}
		}
	})
	return ctx, func(cause error) { cancel(cause); guarding.Wait() }
}

func (g *Gauge) stalled(began time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch silent := min(time.Since(began), time.Since(g.moved)); {
	case g.phase.name == "" && silent >= unmeasured:
		return fmt.Errorf("no progress for %v", unmeasured)
	case g.phase.name != "" && !g.phase.endless && silent >= Silence:
		return fmt.Errorf("no progress for %v (%s)", Silence, g.phase.name)
	}
	return nil
}
