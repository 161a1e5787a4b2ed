package api

import "github.com/solevip/solevip/internal/problem"

// Problem is one thing that is wrong: a code, the subject, what is wrong, the remedy, and a command
// to paste. docs/problems.md lists the codes.
type Problem = problem.Problem

// Code names a kind of problem, a reason of the rule, or a cause of a failed fence.
type Code = problem.Code

// State is whether a group serves, and would survive the failure of its holder.
type State string

// The three verdicts, and what a node says that lacks the facts for one.
const (
	StateReady      State = "ready"       // it is up, and another member can take over
	StateNoFailover State = "no-failover" // it is up, but no other member can take over, or its check fails
	StateDown       State = "down"
	// StateUnknown is said without a quorum or promises, without a fresh report on the holder's
	// database, and of a vrrp group where adverts don't tell enough.
	StateUnknown State = "unknown"
)

// Sign is the state at a glance.
func (s State) Sign() string {
	switch s {
	case StateReady:
		return "✓"
	case StateNoFailover:
		return "!"
	case StateDown:
		return "✕"
	}
	return "?"
}

// Verdict answers whether a group would survive the next failure. It follows from the ledger, so all
// nodes that reach it agree.
type Verdict struct {
	State State `json:"state"`
	// UpOn is the node on which the group serves; "" when it is down, or that is unknown.
	UpOn string `json:"up_on,omitempty"`
	// Successor can take over; it is set only in [StateReady].
	Successor string `json:"successor,omitempty"`
	// Manager is the program, such as Patroni, that must first promote the Successor's server.
	Manager string `json:"manager,omitempty"`
	// Cause is why the state is another one, with the next step. Its What does not name the group, so
	// that many groups can share it.
	Cause Problem `json:"cause,omitzero"`
	// Passing says that no human is needed for the cause: a move or a start is under way, or VRRP
	// does not tell.
	Passing bool `json:"passing,omitempty"`
}

// HolderFailsCheck reports whether the cause is a health check that fails where the group is up.
func (v Verdict) HolderFailsCheck() bool {
	return v.Cause.Code == problem.CheckFailing && v.Cause.Node == v.UpOn
}

// Text is the verdict on one group, or on several that share it: subject is their names, and verb
// "is" or "are".
func (v Verdict) Text(subject, verb string) string {
	begin := subject + " " + verb
	switch {
	case v.State == StateReady && v.Manager != "":
		return begin + " up on " + v.UpOn + "; " + v.Successor + " can take over if " + v.Manager + " promotes it"
	case v.State == StateReady:
		return begin + " up on " + v.UpOn + "; " + v.Successor + " can take over"
	case v.HolderFailsCheck(), v.ClientsAreMissing():
		return begin + " up on " + v.UpOn + ", but " + v.Cause.What
	case v.State == StateNoFailover:
		return begin + " up on " + v.UpOn + "; no failover is possible: " + v.Cause.What
	case v.State == StateDown:
		return begin + " down: " + v.Cause.What
	case v.UpOn != "":
		return begin + " up on " + v.UpOn + "; " + v.Cause.What
	}
	return "can't tell whether " + begin + " up: " + v.Cause.What
}

// Headline is the group's verdict with its sign: "✓ orders is up on db1; db2 can take over".
func (g Group) Headline() string { return g.Verdict.State.Sign() + " " + g.Verdict.Text(g.Name, "is") }
