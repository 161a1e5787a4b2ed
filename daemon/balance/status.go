package balance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// Status describes the virtual servers. Weights and counters are those of the table.
func (p *Planner) Status(table Table, held map[string]bool) (all []api.VirtualServer) {
	for _, v := range p.servers {
		s := api.VirtualServer{
			Name: v.Name, Group: v.Group, Active: v.Group == "" || held[v.Group], Scheduler: v.Scheduler,
			Quorum: v.quorate, LiveWeight: v.liveWeight(), NeededWeight: v.needed(),
		}
		for _, k := range v.Keys {
			s.Services = append(s.Services, k.String())
		}
		for _, r := range v.servers() {
			s.RealServers = append(s.RealServers, v.statusOf(r, table))
		}
		s.RealServers = append(s.RealServers, v.draining(table)...)
		all = append(all, s)
	}
	return all
}

func (v *VirtualServer) statusOf(r *RealServer, table Table) api.RealServer {
	s := api.RealServer{Address: r.Name(), Sorry: r == v.Sorry, Forwarding: r.Forwarding.Method, ConfiguredWeight: r.Weight}
	switch {
	case v.serves(r):
		s.State = api.ServerUp
	case r.up || s.Sorry:
		s.State = api.ServerStandby
	case r.waiting:
		s.State = api.ServerUnknown
	default:
		s.State = api.ServerDown
	}
	for _, k := range v.Keys {
		if e, exists := table[k].entry(r.in(k).Address); exists {
			e.addTo(&s)
		}
	}
	for _, c := range r.Checks {
		s.Checks = append(s.Checks, api.ServerCheck{Name: c.Name, State: c.state(), Said: c.Said})
	}
	return s
}

func (c *Check) state() string {
	switch {
	case !c.Answered:
		return "unknown"
	case c.Good:
		return "good"
	}
	return "bad"
}

func (v *VirtualServer) draining(table Table) (all []api.RealServer) {
	for _, k := range v.Keys {
		for _, e := range table[k].Entries {
			if v.lists(k, e.Address) {
				continue
			}
			i := slices.IndexFunc(all, func(s api.RealServer) bool { return s.Address == nameOf(e.Address) })
			if i < 0 {
				i = len(all)
				all = append(all, api.RealServer{Address: nameOf(e.Address), State: api.ServerDraining, Forwarding: e.Forwarding.Method})
			}
			e.addTo(&all[i])
		}
	}
	return all
}

func (e Entry) addTo(s *api.RealServer) {
	s.Weight = e.Weight
	s.ActiveConnections += e.Active
	s.InactiveConnections += e.Inactive
	s.Connections += e.Connections
	s.BytesIn += e.BytesIn
	s.BytesOut += e.BytesOut
}

// Problems names lost quorums, failed real servers, and removed services that still drain.
func (p *Planner) Problems() (all []problem.Problem) {
	for _, v := range p.servers {
		if !v.quorate && !v.Starting() {
			all = append(all, problem.Problem{Code: problem.VirtualServerNoQuorum, Device: v.Name, What: Event{Server: v}.String(), Remedy: "repair its real servers"})
		}
		if down := v.down(); len(down) > 0 {
			all = append(all, problem.Problem{
				Code: problem.RealServerDown, Device: v.Name, Remedy: "repair them",
				What: fmt.Sprintf("virtual server %s has real servers that are down: %s", v.Name, strings.Join(down, ", ")),
			})
		}
	}
	for _, o := range p.retired {
		all = append(all, problem.Problem{
			Code: problem.ServiceDraining, Device: fmt.Sprint(o.Key),
			What: fmt.Sprintf("service %v is no longer configured; its connections drain for at most %v", o.Key, o.Drain),
		})
	}
	return all
}

func (v *VirtualServer) down() (names []string) {
	for _, r := range v.Real {
		if !r.up && !r.waiting {
			names = append(names, r.Name())
		}
	}
	return names
}

// Starting reports whether a real server still waits for the first answer of a check.
func (v *VirtualServer) Starting() bool {
	return slices.ContainsFunc(v.Real, func(r *RealServer) bool { return r.waiting })
}

func (e Event) String() string {
	v := e.Server
	switch {
	case e.Real != nil && e.Up:
		return fmt.Sprintf("real server %s of %s is up", e.Real.Name(), v.Name)
	case e.Real != nil:
		return fmt.Sprintf("real server %s of %s is down: %s", e.Real.Name(), v.Name, e.Reason)
	case e.Up:
		return fmt.Sprintf("virtual server %s has its quorum", v.Name)
	}
	text := fmt.Sprintf("virtual server %s has no quorum: its live real servers have weight %d, and it needs %d", v.Name, v.liveWeight(), v.needed())
	if v.Sorry != nil {
		text += "; the sorry server answers"
	}
	return text
}
