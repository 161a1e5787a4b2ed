package daemon

import (
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Surveyor is a [Kernel] that can say how the addresses that are up stand to the network around
// them.
type Surveyor interface {
	// Survey names the groups of which the neighbours must be told anew where the addresses are,
	// and says, by group, which addresses clients can't reach, and why.
	Survey() (moved []string, unreachable map[string][]string, err error)
}

// ProblemSurveyor is a [Surveyor] that gives its reasons as problems. It is preferred.
type ProblemSurveyor interface {
	SurveyProblems() (moved []string, unreachable map[string][]api.Problem, err error)
}

// surveyOf surveys by whichever method a kernel has. One that has none finds nothing.
func surveyOf(k Kernel) (moved []string, unreachable map[string][]api.Problem, err error) {
	switch k := k.(type) {
	case ProblemSurveyor:
		return k.SurveyProblems()
	case Surveyor:
		moved, texts, err := k.Survey()
		unreachable = map[string][]api.Problem{}
		for group, why := range texts {
			unreachable[group] = problem.FromTexts(why...)
		}
		return moved, unreachable, err
	}
	return nil, nil, nil
}

// surveying returns the function that the kernel's queue calls to survey the network. It delivers
// only a result that has findings, or that ends earlier ones.
func surveying(k Kernel, log *slog.Logger, deliver func(moved []string, unreachable map[string][]api.Problem)) func() {
	hadUnreachable := false
	return func() {
		moved, unreachable, err := surveyOf(k)
		if err != nil {
			log.Warn("can't find out whether clients reach the addresses", "error", err)
			return
		}
		if len(moved)+len(unreachable) > 0 || hadUnreachable {
			deliver(moved, unreachable)
		}
		hadUnreachable = len(unreachable) > 0
	}
}

// surveyed has the loop hear what a survey found.
func (d *Daemon) surveyed(moved []string, unreachable map[string][]api.Problem) {
	d.mailbox.Post(func(now time.Duration) {
		for _, name := range moved {
			if g := d.byName[name]; g != nil && g.machine.View().Up {
				d.log.Info("announcing the addresses again: their interface changed, or the gateway has not learnt where they are", "group", name)
				g.bursts.Start(now)
				d.reschedule(g)
			}
		}
		for _, g := range d.groups {
			g.unreachable = unreachable[g.o.Name]
		}
	})
}

const unreachableKind = "out of reach"

// astray says which addresses of a group are up where no client gets an answer from them.
func (g *group) astray() []api.Problem {
	if len(g.unreachable) == 0 || !g.machine.View().Up {
		return nil
	}
	return g.unreachable
}

// outOfReach is the same of all groups, for the status.
func (v *view) outOfReach() (all []api.Problem) {
	for _, g := range v.groups {
		for _, p := range g.astray() {
			p.Group, p.Node = g.o.Name, v.o.Node
			all = append(all, p)
		}
	}
	return all
}

// describeNetwork adds to a group's status what in the network keeps clients from it.
func (v *view) describeNetwork(g *group, s *api.Group) {
	s.Rivals = problem.Texts(v.rivalsOf(g))
	if !s.Up {
		return
	}
	switch s.Unreachable = problem.Texts(g.unreachable); {
	case len(s.Unreachable) > 0:
		spoil(s, problem.ReasonUnreachable, "up, but clients can't reach it")
	case len(s.Contested) > 0:
		spoil(s, problem.ReasonContested, "up, but another machine has the address, too")
	}
}

// spoil replaces the reason of a holder whose clients are not served. What else it says is kept.
func spoil(s *api.Group, code api.Code, what string) {
	switch s.ReasonCode {
	case problem.ReasonHolding:
		s.SetReason(api.Problem{Code: code, What: what})
	case problem.ReasonHoldingInPart, problem.ReasonHoldingWithTrouble:
		why := s.ReasonParts
		why.Code, why.What = code, what+"; "+s.BareReason()
		s.SetReason(why)
	}
}
