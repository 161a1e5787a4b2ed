package balance

import (
	"math"
	"net/netip"
	"slices"
	"time"
)

// VirtualServer is one or more services that share their real servers.
type VirtualServer struct {
	Name  string
	Group string // empty: it belongs to the node
	Keys  []Key
	Scheduling
	// The quorum is gained at a live weight of Quorum + Hysteresis, and lost below
	// Quorum - Hysteresis.
	Quorum, Hysteresis int
	Real               []*RealServer
	Sorry              *RealServer   // replaces the real servers without a quorum; may be nil
	Drain              time.Duration // the longest that a removed server keeps its connections

	quorate bool
}

// RealServer is a server behind a virtual server. With port 0 it has the port of each service.
type RealServer struct {
	Destination
	Inhibit bool // while out of service it stays in the table with weight 0
	Checks  []*Check

	up, waiting bool // as of the last Evaluate; waiting is for first answers
}

// Check is the state of one health check. The caller writes it, and then calls
// [VirtualServer.Evaluate].
type Check struct {
	Name     string `json:"Name"`
	Answered bool   `json:"Answered"` // false: Good is only what the check starts with
	Good     bool   `json:"Good"`
	Delta    int    `json:"Delta"` // is added to the server's weight
	Said     string `json:"Said"`  // the last answer if it was bad, even when it did not change Good
}

// Name is the server's address, with its port if it has its own.
func (r *RealServer) Name() string { return nameOf(r.Address) }

func nameOf(a netip.AddrPort) string {
	if a.Port() == 0 {
		return a.Addr().String()
	}
	return a.String()
}

// failure describes the first check that answered and is bad; it is empty when there is none.
func (r *RealServer) failure() string {
	for _, c := range r.Checks {
		if c.Answered && !c.Good {
			return "check " + c.Name + ": " + c.Said
		}
	}
	return ""
}

func (r *RealServer) weight() int {
	w := int64(r.Weight)
	for _, c := range r.Checks {
		w += int64(c.Delta)
	}
	return int(min(max(w, 0), math.MaxInt32))
}

// Event says that a real server went up or down, or that a quorum was gained or lost.
type Event struct {
	Server *VirtualServer
	Real   *RealServer // nil: it is about the quorum
	Up     bool
	Reason string // why a real server is down
	// NeverUp marks a new real server that failed its first check. Nothing changes by that.
	NeverUp bool
}

// Evaluate applies the checks' states, and returns what changed.
func (v *VirtualServer) Evaluate() (events []Event) {
	for _, r := range v.Real {
		up, reason := !slices.ContainsFunc(r.Checks, func(c *Check) bool { return !c.Good }), r.failure()
		if first := r.waiting && reason != ""; first || up != r.up {
			events = append(events, Event{Server: v, Real: r, Up: up, Reason: reason, NeverUp: first})
		}
		r.up, r.waiting = up, !up && reason == ""
	}
	if quorate := v.liveWeight() >= v.needed(); quorate != v.quorate {
		v.quorate = quorate
		events = append(events, Event{Server: v, Up: quorate})
	}
	return events
}

// Stopping returns the events of a daemon that stops: all that is up goes down.
func (v *VirtualServer) Stopping() (events []Event) {
	for _, r := range v.Real {
		if r.up {
			events = append(events, Event{Server: v, Real: r, Reason: "the daemon is stopping"})
		}
	}
	return append(events, Event{Server: v})
}

func (v *VirtualServer) liveWeight() (sum int64) {
	for _, r := range v.Real {
		if r.up {
			sum += int64(r.weight())
		}
	}
	return sum
}

// needed is the live weight that keeps the quorum, or gains it.
func (v *VirtualServer) needed() int64 {
	if v.quorate {
		return max(int64(v.Quorum-v.Hysteresis), 1)
	}
	return int64(v.Quorum) + int64(v.Hysteresis)
}

// servers lists the real servers and the sorry server.
func (v *VirtualServer) servers() []*RealServer {
	if v.Sorry == nil {
		return v.Real
	}
	return append(slices.Clip(v.Real), v.Sorry)
}

// serves reports whether a server gets new connections. Without a sorry server, the servers that
// are up go on serving when the quorum is lost.
func (v *VirtualServer) serves(r *RealServer) bool {
	if r == v.Sorry {
		return !v.quorate
	}
	return r.up && (v.quorate || v.Sorry == nil)
}

// wanted lists what a service should contain. The sorry server may also be a real server: then
// the role in which it serves counts.
func (v *VirtualServer) wanted(k Key) (all []Destination) {
	for _, r := range v.servers() {
		if d := r.in(k); v.serves(r) {
			d.Weight = r.weight()
			all = append(all, d)
		}
	}
	for _, r := range v.servers() {
		if d := r.in(k); r.Inhibit && !contains(all, d.Address) {
			d.Weight = 0
			all = append(all, d)
		}
	}
	return all
}

// lists reports whether the configuration has a server at an address of a service.
func (v *VirtualServer) lists(k Key, address netip.AddrPort) bool {
	return slices.ContainsFunc(v.servers(), func(r *RealServer) bool { return r.in(k).Address == address })
}

func contains(all []Destination, address netip.AddrPort) bool {
	return slices.ContainsFunc(all, func(d Destination) bool { return d.Address == address })
}
