// Package route installs and removes the routes and policy rules that move with a group. It marks
// them with a protocol number, and touches no others. It does not know whether a group may be up:
// the caller says which groups get their routes.
package route

import "net/netip"

// Route is a valid route to install. A zero field means none, or the kernel's default.
type Route struct {
	Name          string // for messages
	To            netip.Prefix
	Via, Source   netip.Addr
	Interface     string
	Hops          []Hop
	Table, Metric uint32
	Kind          uint8 // RTN_*; 0 means unicast
	Optional      bool  // a refusal by the kernel is no error; see Manager.Waiting
}

func (r Route) String() string { return r.Name }

// Hop is one of several next hops.
type Hop struct {
	Via       netip.Addr
	Interface string
	Weight    int // 1 to 256
}

// Rule is a valid policy rule to install. A zero selector matches all packets.
type Rule struct {
	Name            string // for messages
	Six             bool   // IPv6
	Table, Priority uint32

	From, To netip.Prefix
	Mark     uint32
	In, Out  string // interfaces
}

func (r Rule) String() string { return r.Name }
