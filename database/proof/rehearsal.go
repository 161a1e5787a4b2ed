package proof

import "github.com/solevip/solevip/internal/problem"

// Rehearsal is what a daemon reports of its server's rehearsal of a takeover. It is zero in releases
// before 0.5.0. It changes the status and the operator's moves, and lets a better member
// replace the standby. Without one the standby stays, and a failover goes ahead.
type Rehearsal struct {
	// Pending says why there is no result for the running server yet.
	Pending string `json:"pending,omitempty"`
	// Done says that Lacks is known: short hashes of what the server can't use, see [dbstate.Finding].
	Done  bool   `json:"done,omitempty"`
	Lacks string `json:"lacks,omitempty"`
	// Clients is a digest of the list of clients that was rehearsed.
	Clients string `json:"clients,omitempty"`

	// The first finding that counts.
	Code   problem.Code `json:"code,omitempty"`
	Failed string       `json:"failed,omitempty"`
	Remedy string       `json:"remedy,omitempty"`
}

// judgeRehearsal returns a verdict against a server whose rehearsal is pending or has failed, and
// otherwise zero.
func (s Side) judgeRehearsal() Verdict {
	switch r := s.Rehearsal; {
	case r.Failed != "":
		return Verdict{Complete, Reason{r.Code, s.Node, s.Node + ": " + r.Failed}}
	case r.Pending != "":
		return Verdict{Unproved, Reason{problem.Unconfirmed, s.Node, s.Node + ": " + r.Pending}}
	}
	return Verdict{}
}

// judgeFailoverAndRehearsal is [judgeFailover], but [Proved] also needs the standby's rehearsal.
func judgeFailoverAndRehearsal(p Pair) Verdict {
	verdict := judgeFailover(p)
	if why := p.Standby.judgeRehearsal(); verdict.Level == Proved && why.isSet() {
		return why
	}
	return verdict
}

// rehearsalProblem adds the fix to the reason of [Side.judgeRehearsal].
func (s Side) rehearsalProblem() problem.Problem {
	why := s.judgeRehearsal()
	return problem.Problem{Code: why.Code, Node: why.Node, What: why.Why, Remedy: s.Rehearsal.Remedy}
}

// Unrehearsed is why an operator's move to a replica needs --force, or zero. With pending, the
// rehearsal has no result yet. A primary that is stopping or failing may always hand over.
func (k Known) Unrehearsed(node string) (why problem.Problem, pending bool) {
	s, primary := k.Side(node), k.primarySide()
	if node == primary.Node || k.primaryIsStoppingOrDown() || primary.Leaves() || primary.Ails() {
		return why, false
	}
	return s.rehearsalProblem(), s.Rehearsal.Failed == "" && s.Rehearsal.Pending != ""
}
