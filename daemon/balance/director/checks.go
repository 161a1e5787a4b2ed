package director

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Check is a health check of a real server.
type Check struct {
	Server *balance.VirtualServer
	State  *balance.Check // where its answers go
	Probe  health.Probe
	// Options has the timing. With a Weight, the probe's count times that is added to the server's.
	Options    health.Options
	Warmup     time.Duration // the first question waits for a random part of it
	HolderOnly bool
}

// scheduleChecks starts the checks that should run, and stops the others.
func (d *Director) scheduleChecks(ctx context.Context, held map[string]bool) {
	for i := range d.o.Checks {
		c := &d.o.Checks[i]
		stop, runs := d.running[c]
		switch wanted := !c.HolderOnly || held[c.Server.Group]; {
		case wanted && !runs:
			lifetime, cancel := context.WithCancel(ctx)
			d.running[c] = cancel
			was := *c.State
			d.tasks.Go(func() { d.runCheck(lifetime, c, was) })
		case runs && !wanted:
			stop()
			delete(d.running, c)
		}
	}
}

// initial lets rise and fall go on counting after a reload. Otherwise the first answer decides:
// also where it must bring a weight up to date, or where the check may have paused for long.
func (c *Check) initial(was balance.Check) health.State {
	switch {
	case !was.Answered || c.Options.Weight != 0 || was.Delta != 0 || c.HolderOnly:
		return health.Unknown
	case was.Good:
		return health.Good
	}
	return health.Bad
}

// runCheck posts only changes to the loop, so steady answers cost it nothing.
func (d *Director) runCheck(ctx context.Context, c *Check, was balance.Check) {
	post := func(record func()) {
		select {
		case d.answers <- record:
		case <-ctx.Done():
		}
	}
	o := c.Options
	o.Initial = c.initial(was)
	o.Observe = func(err error, _ time.Duration) {
		said := ""
		if err != nil {
			said = err.Error()
		}
		if said != was.Said {
			was.Said = said
			post(func() { c.State.Said = said })
		}
	}
	check, err := health.New(o, c.Probe)
	if err != nil {
		o.Observe(err, 0)
		return
	}
	if !sleep.For(ctx, rand.N(c.Warmup+1)) {
		return
	}
	check.Run(ctx, func(s health.CheckState) {
		post(func() {
			c.State.Answered, c.State.Good, c.State.Delta = true, s.State == health.Good, s.Weight*s.Count
			d.events = append(d.events, c.Server.Evaluate()...)
		})
	})
}
