package vip

import (
	"errors"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/reach"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
)

// surveyState is what surveys remember about a group that is up. The zero value means that the
// group has just come up.
type surveyState struct {
	locations map[subject.Key]addressOnLink // at the last survey
	verified  map[subject.Key]*reach.Verification
}

// addressOnLink is where neighbours find an address.
type addressOnLink struct {
	index   int // of its link
	mac     string
	running bool
}

// moved records the addresses' locations, and reports whether one has changed. The first call
// reports no change, because a group that has just come up is announced anyway.
func (s *surveyState) moved(addrs []Address, links rtnl.Links) (moved bool) {
	first := s.locations == nil
	if first {
		s.locations = map[subject.Key]addressOnLink{}
	}
	for _, a := range addrs {
		on := links[a.Interface]
		was, is := s.locations[a.subject()], addressOnLink{on.Index, string(on.MAC), on.Running}
		moved = moved || !first && is.running && is != was
		if is != was {
			s.locations[a.subject()] = is
		}
	}
	return moved
}

// forgetLocation records that an address was missing, so that it counts as moved when it is back.
func (s *surveyState) forgetLocation(a Address) { delete(s.locations, a.subject()) }

// verification returns the state of an address's gateway pings, or nil if the address gets none.
func (s *surveyState) verification(a Address) *reach.Verification {
	if !a.Verify || a.Deaf || a.Scope != 0 || subject.PerLink(a.IP()) {
		return nil
	}
	if s.verified == nil {
		s.verified = map[subject.Key]*reach.Verification{}
	}
	if s.verified[a.subject()] == nil {
		s.verified[a.subject()] = &reach.Verification{}
	}
	return s.verified[a.subject()]
}

// surveyor performs one survey.
type surveyor struct {
	conn   *rtnl.Conn
	prober *reach.Prober
	links  rtnl.Links
	routes *reach.Routes
}

func (s surveyor) survey(up []*group, now time.Duration) (Survey, error) {
	out := Survey{Problems: map[string][]problem.Problem{}}
	if len(up) > 0 && s.prober.Due(now) {
		out.Moved = s.prober.Round(now, s.unverified(up), s.routes)
	}
	var errs []error
	for _, g := range up {
		if g.survey.moved(g.allowed, s.links) {
			out.Moved, g.survey.verified = append(out.Moved, g.name), nil
		}
		for _, a := range g.allowed {
			why, err := s.whyUnreachable(g, a)
			if !why.IsZero() {
				out.add(g.name, why)
			}
			errs = append(errs, err)
		}
	}
	return out, errors.Join(errs...)
}

func (s Survey) add(group string, why problem.Problem) {
	s.Problems[group] = append(s.Problems[group], why)
}

// unverified lists the addresses that still need gateway pings.
func (s surveyor) unverified(up []*group) (targets []reach.Target) {
	for _, g := range up {
		for _, a := range g.allowed {
			if v := g.survey.verification(a); v != nil && !v.Done() {
				targets = append(targets, reach.Target{
					Group: g.name, Addr: a.IP(), Via: g.egress(a.Interface), Running: s.links[a.Interface].Running, State: v,
				})
			}
		}
	}
	return targets
}

// whyUnreachable returns the reason why clients can't reach an address that is up, or the zero
// problem.
func (s surveyor) whyUnreachable(g *group, a Address) (problem.Problem, error) {
	on := s.links[a.Interface]
	if !on.Running {
		return problem.Problem{}, nil
	}
	if v := g.survey.verified[a.subject()]; v != nil {
		if why, failed := v.Failure(); failed {
			return why, nil
		}
	}
	name, indices := g.egress(a.Interface), []int{on.Index}
	if name != a.Interface {
		parent, err := s.conn.Find(name)
		if err != nil {
			return problem.Problem{}, err
		}
		indices = append(indices, parent[name].Index)
	}
	return s.routes.ToClients(a.Prefix, "is up", name, indices...)
}
