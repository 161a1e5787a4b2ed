package fence

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
)

// Trial is a finished fence that remembers its commands.
type Trial struct {
	Result
	r *runner
}

// Try is [Run] with more details in its result. It uses only the level with this number, unless that is 0.
func Try(ctx context.Context, p *Plan, s Shot, level int, guard func() error, log *slog.Logger) *Trial {
	r := newRunner(p, s.WithGuard(guard), log)
	if level > 0 {
		r.levels = p.levels[level-1 : level]
	}
	return &Trial{r.run(ctx), r}
}

// Levels is the number of levels.
func (p *Plan) Levels() int { return len(p.levels) }

// SetOutlet gives the settings that select a device's outlet or machine, where its name lacks them.
// A trial counts only while they stay the same. It must be called before the plan is used.
func (p *Plan) SetOutlet(d Device, settings string) {
	for _, l := range p.levels {
		for _, lane := range l.devices {
			if lane.Device == d {
				lane.outlet = crc32.ChecksumIEEE([]byte(settings))
			}
		}
	}
}

func (d *lane) trialKey() string { return fmt.Sprintf("trial %08x of %s", d.outlet, d.Name()) }

// Keys returns the [Health.TrialKey] of each device that the trial has switched from on to off.
func (t *Trial) Keys() (keys []string) {
	l, _ := t.r.plan.levelOf(t.Method)
	for _, d := range l.devices {
		if c, sent := t.r.offs[d]; sent && !c.foundOff && t.Outcome == Off {
			keys = append(keys, d.trialKey())
		}
	}
	return keys
}
