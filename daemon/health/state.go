package health

import (
	"errors"
	"fmt"
)

// State is what a check has found.
type State uint8

// The states. Unknown is a result: nothing has been found out yet.
const (
	Unknown State = iota
	Good
	Bad
)

func (s State) String() string { return [...]string{"unknown", "good", "bad"}[s] }

// CheckState is the current state of one health check.
type CheckState struct {
	Name   string
	State  State
	Weight int
	Count  int // how often the weight counts while the check is good; 1 for most
	// Counted says that a [Counter] found Count, so that a negative weight counts at 1, too.
	Counted bool
	Why     string // the last bad answer; "" while good
	Fatal   bool   // it is a fault, whatever the weight
	// Manager is set while the check is bad only because the server is a healthy replica. It names
	// the program that could promote the server, such as Patroni.
	Manager string
	// ReadOnly is set while the check is bad only because it wants a writable database server.
	ReadOnly bool
	// Primary is set while the check is bad only because it wants a replica, and finds the primary.
	Primary bool
	// Presumed is set while the check is bad only because of initial: bad. No run has failed.
	Presumed bool
}

// Fails reports whether the check is bad, or lowers the priority by the number that it has read.
func (s CheckState) Fails() bool { return s.State == Bad || s.delta() < 0 }

// IsReplica reports whether the check only selects the primary, and has found a healthy replica.
func (s CheckState) IsReplica() bool { return s.Manager != "" || s.ReadOnly }

// Fault reports whether the node must not hold the group because of this check. One that has found nothing out yet
// is no fault, and no reason to begin either: see [Total.Wait].
func (s CheckState) Fault() bool { return (s.Weight == 0 || s.Fatal) && s.State == Bad }

// delta is what the check does to the priority: a positive weight is added while it is good, a negative one while it is
// bad, as in keepalived. A counted one counts by its number while it can be read.
func (s CheckState) delta() int {
	switch {
	case (s.Counted || s.Count != 1) && s.State == Good:
		return s.Weight * s.Count
	case s.Weight > 0 && s.State == Good, s.Weight < 0 && s.State == Bad:
		return s.Weight
	}
	return 0
}

// Begin is how a check stands that has heard nothing.
func Begin(o Options) CheckState {
	s := CheckState{Name: o.Name, State: o.Initial, Weight: o.Weight, Count: 1}
	if s.State == Bad {
		s.Why, s.Presumed = "no result yet, and the check has initial: bad", true
	}
	return s
}

// Tracker counts answers: the first decides at once, where nothing is known; after that it takes Rise good ones in a row to become good, and Fall
// bad ones to become bad. It reads no clock.
type Tracker struct {
	counts bool // its probe is a [Counter]
	o      Options
	now    CheckState
	run    int // answers in a row that speak against the state

	failures int // answers in a row that are neither good nor a healthy replica's
}

// NewTracker is a tracker that has heard nothing.
func NewTracker(o Options) *Tracker {
	return &Tracker{o: o, now: Begin(o)}
}

// Answer takes one answer, and reports whether it changed the standing.
func (t *Tracker) Answer(count int, err error) (CheckState, bool) {
	was := t.now
	answer, needed := Good, t.o.Rise
	if err != nil {
		answer, needed = Bad, t.o.Fall
	} else if t.o.Weight != 0 {
		t.now.Count, t.now.Counted = count, t.counts
	}
	switch {
	case t.now.State == answer:
		t.run = 0
	case t.now.State == Unknown:
		t.now.State = answer
	default:
		if t.run++; t.run >= needed {
			t.now.State, t.run = answer, 0
		}
	}
	r, isReplica := errors.AsType[replica](err)
	if t.failures++; err == nil || isReplica {
		t.failures = 0
	}
	switch {
	case t.now.State == Good:
		t.now.Why, t.now.Manager, t.now.ReadOnly, t.now.Primary = "", "", false, false
	case t.now.Manager != "" && t.failures < t.o.Fall: // a replica, too, may miss an answer
	case err != nil:
		t.now.Why, t.now.Manager, t.now.ReadOnly = err.Error(), r.manager, errors.As(err, &readOnlyServer{})
		t.now.Primary = errors.As(err, &primaryServer{})
	}
	t.now.Presumed = t.now.Presumed && t.now.State == Bad && err == nil
	t.now.Fatal = t.now.State == Bad && errors.As(err, &fatal{})
	return t.now, t.now != was
}

// Total is what all checks of a group say together.
type Total struct {
	Fault string // why the node must not hold the group; "" when it may
	Wait  string // what hasn't been found out yet, of checks that could be a fault
	Delta int    // to be added to the priority
	// Manager is [CheckState.Manager] if being a replica is the only fault.
	Manager string
}

// Sum adds up standings. The first fault, in the order of the file, is reported. Being a replica
// comes last.
func Sum(all []CheckState) Total {
	var t Total
	for _, s := range all {
		t.Delta += s.delta()
		if s.Fault() && (t.Fault == "" || t.Manager != "") {
			t.Fault, t.Manager = fmt.Sprintf("check %s: %s", s.Name, s.Why), s.Manager
		}
		if s.Weight == 0 && s.State == Unknown && t.Wait == "" {
			t.Wait = fmt.Sprintf("the health check '%s' has no result yet", s.Name)
		}
	}
	return t
}

// Weighted counts the checks with a weight that are bad or lower the priority, and those that have
// no result yet.
func Weighted(all []CheckState) (failing, pending int) {
	for _, s := range all {
		switch {
		case s.Weight == 0:
		case s.State == Unknown:
			pending++
		case s.Fails():
			failing++
		}
	}
	return failing, pending
}

// Priority is a base with a delta, within what a router that doesn't own its addresses may say.
func Priority(base uint8, delta int) uint8 { return uint8(min(max(int(base)+delta, 1), 254)) }
