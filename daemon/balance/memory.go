package balance

import (
	"maps"
	"slices"
	"time"
)

// Memory is what the next process of the same boot needs, so that a reload or a crash changes
// nothing in the table by itself.
type Memory struct {
	Owned  []Owned                  `json:"Owned"`
	Drains map[string]time.Duration `json:"Drains"`
	// Services is by key, because a virtual server may be renamed.
	Services map[string]ServiceMemory `json:"Services"`
}

// ServiceMemory is the state of a service's virtual server.
type ServiceMemory struct {
	Quorate bool                    `json:"Quorate"`
	Servers map[string]ServerMemory `json:"Servers"` // by address in the service
}

// ServerMemory is the state of a real server.
type ServerMemory struct {
	Up     bool    `json:"Up"`
	Checks []Check `json:"Checks"`
}

// NewPlanner continues from a memory, which may be empty. The events are those that a changed
// configuration causes, and for a new virtual server the start of its sorry server.
func NewPlanner(servers []*VirtualServer, m Memory) (*Planner, []Event) {
	p := &Planner{servers: servers, drains: m.Drains}
	keys := p.Keys()
	p.retired = slices.DeleteFunc(slices.Clone(m.Owned), func(o Owned) bool { return slices.Contains(keys, o.Key) })
	var events []Event
	for _, v := range servers {
		known := v.restore(m)
		switch changed := v.Evaluate(); {
		case known:
			events = append(events, changed...)
		case !v.quorate && v.Sorry != nil:
			events = append(events, Event{Server: v})
		}
	}
	return p, events
}

func (v *VirtualServer) restore(m Memory) bool {
	for _, k := range v.Keys {
		service, known := m.Services[k.String()]
		if !known {
			continue
		}
		v.quorate = service.Quorate
		for _, r := range v.Real {
			if was, known := service.Servers[r.in(k).Address.String()]; known {
				r.restore(was)
			}
		}
		return true
	}
	return false
}

// restore gives checks their former state. A new check leaves its server as it is until it answers.
func (r *RealServer) restore(was ServerMemory) {
	r.up = was.Up
	for _, c := range r.Checks {
		c.Good = was.Up
		if i := slices.IndexFunc(was.Checks, func(old Check) bool { return old.Name == c.Name }); i >= 0 {
			*c = was.Checks[i]
		}
	}
}

// Memory returns a copy of the state.
func (p *Planner) Memory() Memory {
	m := Memory{Owned: p.owned(), Drains: maps.Clone(p.drains), Services: map[string]ServiceMemory{}}
	for _, v := range p.servers {
		for _, k := range v.Keys {
			service := ServiceMemory{Quorate: v.quorate, Servers: map[string]ServerMemory{}}
			for _, r := range v.Real {
				server := ServerMemory{Up: r.up}
				for _, c := range r.Checks {
					server.Checks = append(server.Checks, *c)
				}
				service.Servers[r.in(k).Address.String()] = server
			}
			m.Services[k.String()] = service
		}
	}
	return m
}
