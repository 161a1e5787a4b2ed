package claim

import (
	"fmt"

	"github.com/solevip/solevip/internal/problem"
)

// reason is a rule that matched: its code, its words, and the operator's next step, if there is one.
// No decision depends on the words. It is half a [problem.Problem], because every step returns several.
type reason struct {
	code                  problem.Code
	what, remedy, command string
}

func because(code problem.Code, what string) reason { return reason{code: code, what: what} }

func becausef(code problem.Code, format string, args ...any) reason {
	return because(code, fmt.Sprintf(format, args...))
}

func reasonOf(p problem.Problem) reason { return reason{p.Code, p.What, p.Remedy, p.Command} }

// given reports whether there is a reason.
func (r reason) given() bool { return r.code != "" }

// then adds the next step.
func (r reason) then(remedy, command string) reason {
	r.remedy, r.command = remedy, command
	return r
}

// ifOff adds the next step for a node that can't be proved off.
func (r reason) ifOff(node string) reason {
	return r.then("if "+node+" is certainly off", confirm(node))
}

// ifFormerOff adds the next step for a node that is back, while its former boot is a suspect.
func (r reason) ifFormerOff(node string) reason {
	return r.then("if the previous boot of "+node+" has certainly stopped", confirm(node))
}

func (r reason) problem() problem.Problem {
	return problem.Problem{Code: r.code, What: r.what, Remedy: r.remedy, Command: r.command}
}

func (r reason) String() string {
	if r.remedy == "" && r.command == "" {
		return r.what
	}
	return r.problem().String()
}

// confirm is the command by which an operator declares a node dead. It asks before it does.
func confirm(words ...string) string { return "solevip fence confirm " + problem.Command(words...) }

// The reasons that several rules give.
var (
	awaitingLedger = because(problem.ReasonAwaitingLedger, "waiting for an answer from the quorum")
	binding        = because(problem.ReasonBinding, "bringing up the VIP")
	asking         = because(problem.ReasonAsking, "acquiring the lease")
	checkingLink   = because(problem.ReasonCheckingLink, "solevip has just started, and first checks that no other host has the VIP")
)
