package daemon

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Surveyor is a [Kernel] that can say how the addresses that are up stand to the network around them.
type Surveyor interface {
	// Survey names the groups of which the neighbours must be told anew where the addresses are, and
	// says, by group, which addresses clients can't reach, and why.
	Survey() (moved []string, unreachable map[string][]string, err error)
}

// survey looks around after the kernel was put right.
func (w *kernelWorker) survey() {
	s, can := w.kernel.(Surveyor)
	if !can || w.surveyed == nil {
		return
	}
	moved, unreachable, err := s.Survey()
	if err != nil {
		w.log.Warn("can't find out whether clients reach the addresses", "error", err)
		return
	}
	if len(moved)+len(unreachable) > 0 || w.doubtful {
		w.surveyed(moved, unreachable)
	}
	w.doubtful = len(unreachable) > 0
}

// surveyed has the loop hear what a survey found.
func (d *Daemon) surveyed(moved []string, unreachable map[string][]string) {
	d.post(func(now time.Duration) {
		for _, name := range moved {
			if g := d.byName[name]; g != nil && g.machine.View().Up {
				d.log.Info("announcing the addresses again: their interface changed, or the gateway has not learnt where they are", "group", name)
				g.bursts.begin(now)
				d.agenda.update(g)
			}
		}
		for _, g := range d.groups {
			g.unreachable = unreachable[g.o.Name]
		}
	})
}

const unreachableKind = "out of reach"

// astray are the dangers that addresses are up where no client gets an answer from them.
func (v *view) astray(g *group, out dangers) {
	if g.machine.View().Up {
		for _, why := range g.unreachable {
			out[danger{g.o.Name, unreachableKind, why}] = why
		}
	}
}

// outOfReach is the same for the status.
func (v *view) outOfReach() (all []string) {
	for _, g := range v.groups {
		if g.machine.View().Up {
			for _, why := range g.unreachable {
				all = append(all, fmt.Sprintf("group %s: %s", g.o.Name, why))
			}
		}
	}
	return all
}

// describeNetwork adds to a group's status what in the network keeps clients from it.
func (v *view) describeNetwork(g *group, s *api.Group) {
	s.Rivals = v.rivalsOf(g)
	if !s.Up {
		return
	}
	switch s.Unreachable = g.unreachable; {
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
