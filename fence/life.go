package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Life is a sign that the target of a fence is running. The zero value means that there is none.
type Life struct {
	Sign string // follows the node's name in a sentence: "answers pings"
	// Certain is false if something else, such as a firewall, may have answered for the target.
	Certain bool
}

// WithLife returns the shot with a function that looks for signs of life in its target. It is
// called between two readings of off, unless the fence itself has switched every device off.
func (s Shot) WithLife(probe func(context.Context) Life) Shot {
	s.life = probe
	return s
}

// Life looks for signs of life in the target.
func (s Shot) Life(ctx context.Context) Life {
	if s.life == nil {
		return Life{}
	}
	return s.life(ctx)
}

// SwitchedOff reports whether the device that is being read has reported on during this fence, has
// accepted the power-off command, and has answered every reading since it last reported on.
func (s Shot) SwitchedOff() bool { return s.switchedOff }

// Doubter is a Device whose off may count only after a successful power-off command.
type Doubter interface {
	// Doubt says why the last reading of off needs that command; "" if it doesn't.
	Doubt() string
}

// offCommand is the last power-off command that a device got in this fence.
type offCommand struct {
	err      error
	foundOff bool // the device reported off before the command
}

// switched reports whether a device went off because of an accepted command. For those that need a
// command, [runner.read] has checked that.
func (r *runner) switched(d *lane) bool {
	c, sent := r.offs[d]
	return d.needsCommand() || sent && c.err == nil && !c.foundOff
}

// probeLife looks for signs of life if the level's proof would rest on a reading alone.
func (r *runner) probeLife(ctx context.Context, l level) {
	r.life = Life{}
	if slices.ContainsFunc(l.devices, func(d *lane) bool { return !r.switched(d) }) {
		r.life = r.shot.Life(ctx)
	}
}

// doubt returns why a device's reading of off is no proof by itself, or nil.
func (r *runner) doubt(d *lane) error {
	doubter, is := d.Device.(Doubter)
	switch {
	case r.switched(d), !r.life.Certain && r.provedBefore(d):
	case r.life.Sign != "":
		return problem.Problem{Code: problem.FenceFalseOff, What: fmt.Sprintf("the device reports off, but %s %s", r.shot.Target, r.life.Sign)}
	case is && doubter.Doubt() != "":
		return problem.Problem{Code: problem.FenceMayGuess, What: "the device reports off, but " + doubter.Doubt()}
	}
	return nil
}

// firstDoubt returns the first doubt about a level's devices, or nil.
func (r *runner) firstDoubt(l level) error {
	for _, d := range l.devices {
		if err := r.doubt(d); err != nil {
			return &deviceError{device: d.Name(), err: err}
		}
	}
	return nil
}

// corroborate follows two readings of off. Each doubted device must accept a power-off command, and
// the level is then read twice again. Most devices accept that command for a wrong outlet too, so
// certain signs of life must also have ended.
func (r *runner) corroborate(ctx context.Context, l level, detail string) (string, error) {
	first := r.firstDoubt(l)
	if first == nil || r.cycle && r.life.Certain { // a power cycle is retried only if it sent no command
		return detail, first
	}
	for _, d := range l.devices {
		if _, sent := r.offs[d]; !sent && r.doubt(d) != nil {
			r.log.Debug("sending the power-off command anyway", "device", d.Name(), "reason", r.doubt(d))
			if err := r.command(ctx, l, d, ActionOff, d.Off); errors.Is(err, ErrRevoked) {
				return "", err
			}
		}
		if doubt, failed := r.doubt(d), r.offs[d].err; doubt != nil && failed != nil {
			return "", &deviceError{device: d.Name(), err: fmt.Errorf("%w; the power-off command failed: %w", doubt, failed)}
		}
	}
	responded := r.life.Sign != ""
	again, err := r.prove(ctx, l, nil)
	for _, d := range l.devices {
		if r.offs[d].foundOff && responded && r.life.Sign == "" { // the answers were the machine's own
			r.cut[d], r.commanded = true, true
			if err := r.record(ctx, l); err != nil { // the proof stands without it
				r.log.Warn("the node will not be powered on again", "error", err)
			}
		}
	}
	switch {
	case err != nil:
		return "", err
	case r.life.Certain:
		return "", r.firstDoubt(l)
	case r.commanded:
		return again, nil
	}
	return detail, nil
}
