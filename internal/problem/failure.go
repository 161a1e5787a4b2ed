package problem

import (
	"cmp"

	"github.com/solevip/solevip/internal/text/printable"
)

// Step is a part of a group's start or stop on a member. The values are stored in the ledger.
type Step string

// The steps of a start, and those of a stop.
const (
	StepStart   Step = "start" // of an item of the services, whose name begins the detail
	StepOpen    Step = "open"
	StepPromote Step = "promote"
	StepBind    Step = "bind"

	StepStop   Step = "stop"
	StepClose  Step = "close"
	StepDemote Step = "demote"
	StepUnbind Step = "unbind"
)

var stepNames = map[Step]string{
	StepStart: "starting a service", StepStop: "stopping a service",
	StepOpen: "promoting the database", StepPromote: "the promote hook", StepBind: "bringing up the VIP",
	StepClose: "demoting the database", StepDemote: "the demote hook", StepUnbind: "taking down the VIP",
}

// String is the step as the subject of a sentence: "the promote hook".
func (s Step) String() string { return cmp.Or(stepNames[s], "a step") }

// Stops reports whether the step is part of a stop.
func (s Step) Stops() bool {
	return s == StepStop || s == StepClose || s == StepDemote || s == StepUnbind
}

// Failure is a step that failed. It is zero for none.
type Failure struct {
	Step Step
	// Detail is the error on one line, short and printable: "exit status 1: no such file".
	Detail string
}

// Interrupted marks the error of a start that was cut short, as by a crash of the database server. It
// says nothing about the next start, so it is not shown as a lasting [Failure].
type Interrupted struct{ Err error }

func (e Interrupted) Error() string { return e.Err.Error() }

func (e Interrupted) Unwrap() error { return e.Err }

// IsZero reports whether nothing failed.
func (f Failure) IsZero() bool { return f == Failure{} }

// Past says that it happened once: "the promote hook failed: exit status 1". It is "" for none.
func (f Failure) Past() string {
	if f.IsZero() {
		return ""
	}
	return join(f.Step.String()+" failed", ": ", f.Detail)
}

// On is the failure as the problem of a group on some members: "the promote hook fails on db1 and
// db2 (exit status 1)". Node and the command are those of the first member.
func (f Failure) On(group string, nodes ...string) Problem {
	if f.IsZero() || len(nodes) == 0 {
		return Problem{}
	}
	first, where := nodes[0], printable.List(nodes)
	p := Problem{Code: PromoteFailed, Group: group, Node: first, What: f.Step.String() + " fails on " + where}
	if f.Detail != "" {
		p.What += " (" + f.Detail + ")"
	}
	if f.Step.Stops() {
		p.Code, p.Remedy = DemoteFailed, "fix the error; solevip keeps retrying"
		return p
	}
	p.Remedy = "fix the error on " + first + ", then clear this warning there"
	p.Command, p.RunOn = Solevip("reload"), first
	return p
}
