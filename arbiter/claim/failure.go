package claim

import (
	"errors"
	"strings"
	"time"
	"unicode"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// lastErrors are the steps that failed here, and have not succeeded since. They are for people: no
// guarantee depends on them.
type lastErrors struct {
	start, demote, unbind lastError
	forgotten             problem.Failure // the last one of [lastErrors.forgetPromotion]
}

// unbound notes that the VIPs were taken down. If the kernel had refused both that and the start before
// it, then it works again.
func (l *lastErrors) unbound() {
	if l.start.shown.Step == problem.StepBind && !l.unbind.shown.IsZero() && l.unbind.epoch == l.start.epoch {
		l.start.shown = problem.Failure{}
	}
	l.unbind = lastError{}
}

// forgetPromotion ends the failure of a database's promotion, if its server replicates in a later epoch.
// An error that has come back after that is not one that a replica shows, so it stays.
func (l *lastErrors) forgetPromotion(epoch uint64) {
	again := !l.forgotten.IsZero() && alike(l.forgotten, l.start.shown)
	if l.start.shown.Step == problem.StepOpen && epoch > l.start.epoch && !again {
		l.start, l.forgotten = lastError{}, l.start.shown
	}
}

// lastError is the failure of something that is tried again and again. The other nodes learn it
// from the ledger, so what is shown stays while attempts differ only in a time or a random name.
type lastError struct {
	shown, newest problem.Failure
	epoch         uint64        // of the newest
	at            time.Duration // of the newest
	varies        bool          // the newest was unlike the one before it
}

// note takes another failed attempt.
func (l *lastError) note(now time.Duration, epoch uint64, f problem.Failure) {
	inARow := f.Step == l.newest.Step && now-l.at < 4*longPause
	varies := inARow && !alike(f, l.newest)
	if !inARow || !alike(f, l.shown) && !(varies && l.varies) {
		l.shown = f
	}
	l.newest, l.epoch, l.at, l.varies = f, epoch, now, varies
}

// alike reports whether two errors differ only in numbers.
func alike(a, b problem.Failure) bool {
	words := func(f problem.Failure) string {
		return strings.Join(strings.FieldsFunc(f.Detail, unicode.IsDigit), "")
	}
	return words(a) == words(b)
}

// failureOf prefers an error's own short form, which leaves out what a step's name says already.
func failureOf(step problem.Step, err error) problem.Failure {
	detail := err.Error()
	if short, has := errors.AsType[interface {
		error
		Detail() string
	}](err); has && (step == problem.StepPromote || step == problem.StepDemote) {
		detail = short.Detail()
	}
	return problem.Failure{Step: step, Detail: arbiter.Brief(detail)}
}

func (e Promoted) failure() problem.Failure {
	if e.Item {
		return failureOf(problem.StepStart, e.Err)
	}
	if e.Database {
		return failureOf(problem.StepOpen, e.Err)
	}
	return failureOf(problem.StepPromote, e.Err)
}

func (e Demoted) failure() problem.Failure {
	if e.Item {
		return failureOf(problem.StepStop, e.Err)
	}
	if e.Database {
		return failureOf(problem.StepClose, e.Err)
	}
	return failureOf(problem.StepDemote, e.Err)
}

// Failures says how the group's last start and its last stop failed here. The first is zero again
// when a start succeeds, or after [Replicating]. The second is when a stop succeeds.
func (m *Machine) Failures() (start, stop problem.Failure) {
	if stop = m.failed.demote.shown; stop.IsZero() {
		stop = m.failed.unbind.shown
	}
	return m.failed.start.shown, stop
}

// whyUnclean says why the service may still be up here.
func (m *Machine) whyUnclean() string {
	switch {
	case m.leavesOpen():
		return "the database was removed from the configuration, so the server was not demoted"
	case m.failedDemote.Err != nil:
		return m.failed.demote.newest.Past()
	case m.stuck != "":
		return m.stuck + " of a hook was killed, but hangs in the kernel"
	}
	return "the service was not demoted"
}
