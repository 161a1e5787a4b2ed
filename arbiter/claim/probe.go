package claim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// The fence covers what a former holder started. It does not cover a service that a hand or a boot
// started on another member. So a holder starts nothing until the other members have seen the
// services stopped. Such a member is no suspect, and is never fenced for this (G3).

// awaitsProbe says which member may run the group's services, if any.
func (f *facts) awaitsProbe(now time.Duration) reason {
	for _, name := range f.cfg.Peers {
		n := f.rec.Nodes[name]
		report, silent := n.Probe(f.cfg.Group), f.still(name, now)
		switch pulse := f.pulses[name]; {
		case n.Fenced:
		case report == arbiter.Stray && !silent:
			return becausef(problem.ReasonAwaitingProbe, "waiting until %s has stopped the services that run there", name)
		case report == arbiter.Stray && f.cfg.Protection == arbiter.ProtectFence:
			return becausef(problem.ReasonAwaitingProbe, "the group's services were running on %s when that node stopped responding", name).ifOff(name)
		case report == arbiter.Probing && !silent,
			f.cfg.Services && pulse.At == pulse.Began && f.expected(name, now): // its report may be of any age
			return becausef(problem.ReasonAwaitingProbe, "waiting for %s to confirm that the services are stopped there", name)
		}
	}
	return reason{}
}

// servicesReported reports whether another member, silent or not, has not seen the services stopped.
func (f *facts) servicesReported() bool {
	return slices.ContainsFunc(f.cfg.Peers, func(name string) bool {
		report := f.rec.Nodes[name].Probe(f.cfg.Group)
		return report == arbiter.Stray || report == arbiter.Probing
	})
}

// WhyNoStart says why another member keeps the holder from starting a service, or "".
func (m *Machine) WhyNoStart(now time.Duration) string { return m.awaitsProbe(now).String() }

// TellProbes says which groups' services this node has not seen stopped, as [arbiter.Probes] writes
// them, and reports whether that is new.
func (s *Session) TellProbes(probes string) bool {
	changed := s.probes != probes
	s.probes = probes
	return changed
}
