package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// Cause is why one level proved nothing: the device, a code, and a few words.
type Cause = problem.FenceCause

// Causes lists one [Cause] for each level that failed.
type Causes = problem.FenceCauses

// deviceError is an error of one device, or of several of a level.
type deviceError struct {
	device string
	action Action // "" where none failed
	err    error
}

func (e *deviceError) Error() string {
	if e.action == "" {
		return fmt.Sprintf("%s: %v", e.device, e.err)
	}
	return fmt.Sprintf("%s %s: %v", e.device, e.action, e.err)
}

func (e *deviceError) Unwrap() error { return e.err }

var errUnclear = problem.Mark(problem.FenceUnclear, errors.New("the answer says neither on nor off"))

// cause says why a level failed. Of several devices that failed, the first is named.
func (l level) cause(ctx context.Context, err error) Cause {
	first, is := errors.AsType[*deviceError](err)
	if !is {
		first = &deviceError{device: l.names(), err: err}
	}
	if errors.Is(ctx.Err(), context.Canceled) || errors.Is(err, ErrRevoked) {
		return problem.NewFenceCause(l.number, first.device, problem.FenceCalledOff, "")
	}
	own := causeOf(l.number, first.device, first.err)
	if own.Code == problem.FenceNoAnswer && errors.Is(err, errStillOn) { // it has answered since
		return causeOf(l.number, first.device, errStillOn)
	}
	return own
}

// causeOf says what the error of one device comes to.
func causeOf(level int, device string, err error) Cause {
	if other, is := errors.AsType[*otherNode](err); is {
		return Cause{Level: level, Device: device, Code: problem.FenceOtherMachine, What: other.what()}
	}
	if errors.Is(err, ErrOtherMachine) { // the two identities are what the operator must compare
		return Cause{Level: level, Device: device, Code: problem.FenceOtherMachine, What: err.Error()}
	}
	if c, marked := problem.FenceCauseOf(level, device, err); marked {
		if refusal, is := errors.AsType[*refusedLogin](err); is && c.Code == problem.FenceLoginRefused {
			c.What += "; " + refusal.nextAttempt()
		}
		return c
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return problem.NewFenceCause(level, device, problem.FenceNoAnswer, "")
	}
	return problem.NewFenceCause(level, device, problem.FenceDeviceError, err.Error())
}

// Cause is why the device isn't ready; the zero value when it is.
func (h Health) Cause() Cause {
	switch {
	case h.Ready():
		return Cause{}
	case h.Err == nil:
		return causeOf(h.Level, h.Device, errUnclear)
	}
	return causeOf(h.Level, h.Device, h.Err)
}

// LockCause names a lock if some level is ready, but every such level has a locked device. It is
// zero otherwise.
func LockCause(checks []Health) (first Cause) {
	unusable := slices.Clone(checks)
	for i, h := range slices.Backward(checks) {
		if h.Locked != "" {
			first = problem.NewFenceCause(h.Level, h.Device, problem.FenceLocked, h.Locked)
			unusable[i].Err = errors.New(h.Locked)
		}
	}
	if first.Code == "" || Fault(checks) != nil || Fault(unusable) == nil {
		return Cause{}
	}
	return first
}

// FaultCauses is [Fault] with codes: for each level, the first device that isn't ready. It is empty
// when some level is ready.
func FaultCauses(checks []Health) Causes {
	if len(checks) == 0 || Fault(checks) == nil {
		return ""
	}
	var all []Cause
	for _, h := range checks {
		if !h.Ready() && !slices.ContainsFunc(all, func(c Cause) bool { return c.Level == h.Level }) {
			all = append(all, h.Cause())
		}
	}
	return problem.ListFenceCauses(all...)
}
