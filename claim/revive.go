package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// This file serves only the deprecated [Config.Revive], which the daemon doesn't set. restore.go has
// replaced it.

// revival is how far the power of a node that this machine had cut has come back.
type revival struct {
	cut      arbiter.Boot // a device was told to cut its power, by us
	proved   bool         // and it was proved off
	running  bool
	failures int
	at       time.Duration // not before
	done     *Revived      // an outcome that the ledger does not have yet
}

// maxRevivals is how often giving power back is tried before the machine is left off.
const maxRevivals = 3

// noteShot notes what a fence did to its suspect, which may be one that is to get its power back.
// One that was found off, and not by our doing, was switched off by somebody who may have reasons.
func (v *revival) noteShot(e Fenced, wanted bool) {
	if e.Suspect != v.cut {
		*v = revival{}
	}
	if e.Commanded && wanted {
		v.cut = e.Suspect
	}
	v.proved = e.Off && v.cut == e.Suspect
}

// may returns the fence whose target gets its power back now: we proved it off after having cut it,
// the ledger has that on record, nothing became of it since, and the group is up here (serves).
func (v *revival) may(now time.Duration, known *facts, serves bool) (arbiter.Fence, bool) {
	if v.cut.IsZero() || !v.proved || v.done != nil || !serves || now < known.heldBack || !known.isCut(v.cut, now) {
		return arbiter.Fence{}, false
	}
	if _, open := known.rec.OpenFence(v.cut.Node); open {
		return arbiter.Fence{}, false
	}
	f, proved := known.rec.ProvedOff(known.cfg.Self, v.cut)
	return f, proved && f.Group == known.cfg.Group && f.Operator == ""
}

// next gives power back when it is time to, and the ledger what came of it. It is nil when there is
// nothing to do; a proposal may be made if free is set.
func (v *revival) next(now time.Duration, known *facts, serves, free bool) Action {
	if e := v.done; e != nil && free {
		return Propose{arbiter.Revive{
			Boot: known.cfg.Self, Target: e.Suspect, On: e.On, Method: e.Method, Detail: e.Detail, Group: known.cfg.Group, Epoch: e.Epoch,
		}}
	}
	f, may := v.may(now, known, serves)
	if v.running || now < v.at || !may {
		return nil
	}
	v.running = true
	return Revive{Group: known.cfg.Group, Suspect: f.Target, Epoch: f.Epoch, Method: f.Method}
}

// ended takes what came of an attempt.
func (v *revival) ended(now time.Duration, e Revived) {
	if e.Suspect != v.cut { // another one was fenced meanwhile
		return
	}
	v.running = false
	if v.failures++; e.On || v.failures >= maxRevivals {
		v.done = &e
		return
	}
	v.at = now + backoff(v.failures)
}

// answered takes the ledger's answer to that.
func (v *revival) answered(e Proposed) {
	if _, about := e.Command.(arbiter.Revive); about && (e.Err == nil || arbiter.RefusedAs(e.Err) != "") {
		*v = revival{}
	}
}
