package sim

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/test/sim/exception"
)

// hooked is the service that hooks control, on one node. Only a finished demote hook, or the end of
// the machine's life, makes it certain that it is stopped.
type hooked struct {
	mayRun bool
	good   bool          // the last promote hook finished, and no demote hook began since
	ending bool          // a demote hook runs
	ended  time.Duration // when it was done: what was decided until then is still carried out
	epoch  uint64        // that the last promote hook was given
}

func (n *Node) service(group string) *hooked {
	s := n.services[group]
	if s == nil {
		s = &hooked{}
		n.services[group] = s
	}
	return s
}

// hookMood is how a node's hooks behave at a time.
type hookMood int

const (
	hooksWork hookMood = iota
	hooksFail
	hooksHang // until they are cancelled, or their own deadline
	hooksSlow
)

const hookLimit = 12 * time.Second

var errHook = errors.New("exit status 1")

// hook runs a hook of the daemon. A cancelled one mostly fails, and sometimes finishes.
func (p *Process) hook(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error {
	n, w, group := p.n, p.n.w, plain(f.Group)
	var came error
	var s *hooked
	end := func(err error) {
		came = err
		if stage == "promote" {
			s.good, p.failedToPromote[group] = err == nil, err != nil
			p.unproved[group] = p.unproved[group] || err != nil
			return
		}
		s.ending, s.ended = false, w.now
		if err == nil {
			s.mayRun = false
		} else {
			n.stack(group).fenceable = true
		}
	}
	open, stubborn := true, false
	begin := func(done func()) {
		s = n.service(group)
		w.unless(exception.DemotionBesideHungService, stage == "demote" && n.stack(group).stuck, func() {
			w.audit.hooksEnded(n, group, "begins to "+stage)
		})
		if stage == "promote" {
			w.audit.promotes(p, group)
			w.audit.upperRun(n.stack(group), "promotes")
			s.mayRun, s.good, s.epoch = true, false, f.Epoch
		} else {
			if ctx.Err() == nil { // otherwise the daemon ends, and a real hook would not begin
				w.audit.lowerStopped(n.stack(group), "demotes")
			}
			s.good, s.ending = false, true
		}
		took, err := w.upTo(w.plan.HookTime), error(nil)
		switch n.hooks {
		case hooksFail:
			err = errHook
		case hooksHang:
			took, err = hookLimit, errHook
		case hooksSlow:
			took = w.between(time.Second, 5*time.Second)
		}
		if n.slowToDemote == group && stage == "demote" {
			took = hookLimit - time.Second
		}
		if n.promotesFail && stage == "promote" {
			err = errHook
		}
		if w.plan.StuckHooks > 0 && !w.calm && w.chance(w.plan.StuckHooks) {
			took, err = n.stick(group, stage), errHook
		}
		stubborn = w.chance(15)
		w.settles = max(w.settles, w.now+took)
		w.after(min(took, h.Timeout), func() {
			if open && !p.dead.Load() {
				open = false
				end(err)
				done()
			}
		})
	}
	finished := make(chan struct{})
	p.n.w.ask(ask{p, stage, f.Group, func() { begin(func() { p.hand(func() { close(finished) }) }) }})
	select {
	case <-finished:
		return came
	case <-p.gone:
		return errKilled
	case <-ctx.Done():
	}
	cancel := func(done func()) {
		w.after(w.upTo(20*time.Millisecond), func() {
			switch {
			case !open:
				done()
			case !stubborn:
				open = false
				end(context.Cause(ctx))
				done()
			}
		})
	}
	cancelled := make(chan struct{})
	p.n.w.ask(ask{p, "cancels", f.Group, func() { cancel(func() { p.hand(func() { close(cancelled) }) }) }})
	select {
	case <-finished:
	case <-cancelled:
	case <-p.gone:
		return errKilled
	}
	return came
}
