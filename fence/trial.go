package fence

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"time"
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

const (
	// lateOff is how long after a fence a device may still carry out a command.
	lateOff = time.Minute
	// undoPause is the time between two readings while a trial is undone.
	undoPause = time.Second
)

// Undo calls [Restore] for the devices that the trial commanded off, whatever the outcome was. It goes
// on for up to a minute while a device fails, or may still obey the power-off command.
//
// Deprecated: this duty ends with the process. Record it by [Shot.WithJournal], and call [Restore].
func (t *Trial) Undo(ctx context.Context, guard func() error) Revived {
	cut := t.r.plan.devices(func(d *lane) bool { return t.r.cut[d] })
	if cut == 0 {
		return Revived{On: true, Method: t.Method, Detail: "no power-off command was sent"}
	}
	for end, force := time.Now().Add(lateOff), true; ; {
		late := !time.Now().Before(end)
		out := Restore(ctx, t.r.plan, t.r.shot, cut, force || late, guard, t.r.log)
		settled := out.Commanded || t.Outcome == Off || !t.MayHaveCut()
		if out.On && settled || late || pause(ctx, undoPause) != nil {
			out.Commanded = true
			return out
		}
		force = force && !out.On
	}
}
