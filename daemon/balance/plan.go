package balance

import (
	"net/netip"
	"slices"
	"time"
)

// Planner compares the virtual servers with the kernel's table. It changes only services that are
// configured, or were before a reload: those of other programs stay as they are.
type Planner struct {
	servers []*VirtualServer
	retired []Owned                  // no longer configured, and still in the kernel
	drains  map[string]time.Duration // when each began, by drainName
}

// Owned is a service that this node put into the kernel.
type Owned struct {
	Key   Key           `json:"Key"`
	Drain time.Duration `json:"Drain"`
}

func (p *Planner) owned() (all []Owned) {
	for _, v := range p.servers {
		for _, k := range v.Keys {
			o := Owned{k, v.Drain}
			if k.Mark != 0 && v.Group != "" { // once it has left the file, the guard no longer stops it
				o.Drain = 0
			}
			all = append(all, o)
		}
	}
	return append(all, p.retired...)
}

// Keys lists the services that [Planner.Plan] needs to see.
func (p *Planner) Keys() (keys []Key) {
	for _, o := range p.owned() {
		keys = append(keys, o.Key)
	}
	return keys
}

// Plan returns the changes that the table needs now. Servers are added before others are removed,
// so that a service is never empty in between.
func (p *Planner) Plan(now time.Duration, table Table) []Change {
	r := round{now: now, before: p.drains, drains: map[string]time.Duration{}}
	for _, v := range p.servers {
		for _, k := range v.Keys {
			r.configure(v, k, table)
		}
	}
	p.retired = slices.DeleteFunc(p.retired, func(o Owned) bool { _, exists := table[o.Key]; return !exists })
	for _, o := range p.retired {
		for _, e := range table[o.Key].Entries {
			r.drain(o, e)
		}
		if len(table[o.Key].Entries) == 0 {
			r.add(Change{Verb: RemoveService, Key: o.Key})
		}
	}
	p.drains = r.drains
	return r.changes
}

// round collects the result of one [Planner.Plan].
type round struct {
	now            time.Duration
	before, drains map[string]time.Duration
	changes        []Change
}

func (r *round) add(c Change) { r.changes = append(r.changes, c) }

func (r *round) configure(v *VirtualServer, k Key, table Table) {
	service, exists := table[k]
	switch {
	case !exists:
		r.add(Change{Verb: AddService, Key: k, Scheduling: v.Scheduling})
	case service.Scheduling != v.Scheduling:
		r.add(Change{Verb: UpdateService, Key: k, Scheduling: v.Scheduling})
	}
	wanted := v.wanted(k)
	for _, d := range wanted {
		switch e, exists := service.entry(d.Address); {
		case !exists:
			r.add(Change{Verb: AddServer, Key: k, Destination: d})
		case e.Destination != d:
			r.add(Change{Verb: UpdateServer, Key: k, Destination: d})
		}
	}
	for _, e := range service.Entries {
		switch {
		case contains(wanted, e.Address):
		case v.lists(k, e.Address):
			r.add(Change{Verb: RemoveServer, Key: k, Destination: e.Destination})
		default:
			r.drain(Owned{k, v.Drain}, e)
		}
	}
}

// drain takes a server out that is no longer configured. Its count of connections can be trusted
// only once its weight is 0. Inactive ones count, because UDP and half-closed TCP are among them.
func (r *round) drain(o Owned, e Entry) {
	name := drainName(o.Key, e.Address)
	began, known := r.before[name]
	if !known {
		began = r.now
	}
	r.drains[name] = began
	switch {
	case r.now >= began+o.Drain, e.Weight == 0 && e.Active+e.Inactive == 0:
		r.add(Change{Verb: RemoveServer, Key: o.Key, Destination: e.Destination})
	case e.Weight != 0:
		e.Weight = 0
		r.add(Change{Verb: UpdateServer, Key: o.Key, Destination: e.Destination})
	}
}

func drainName(k Key, server netip.AddrPort) string { return k.String() + " " + server.String() }
