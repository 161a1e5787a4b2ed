// Package exposure decides at which of a node's addresses its database server accepts connections.
//
// A server must answer at VIPs that its node doesn't hold yet, and a reload may add more. So db init
// makes it listen on all addresses, and a filter admits only those of a [Policy]. This package reads
// no file and no socket, and installs no filter.
package exposure

import (
	"net/netip"
	"slices"
)

// Policy is stored on a node while solevip is responsible for its server's wildcard.
type Policy struct {
	Ports []uint16 `json:"ports"`
	// Own are the addresses in the operator's configuration file of the server.
	Own Set `json:"own,omitempty"`
	// Kept are further addresses at which the server listened before solevip changed the setting.
	Kept Set `json:"kept,omitempty"`
	// Cluster are the addresses at which solevip's configuration sends connections to the server.
	Cluster Set `json:"cluster"`
	// Detached says that db detach has replaced the wildcard with a list. No filter is installed then.
	Detached bool `json:"detached,omitempty"`
}

// Allowed returns the addresses that the filter admits.
func (p Policy) Allowed() Set { return Union(loopback, p.Own, p.Kept, p.Cluster) }

// Equal reports whether two policies are the same.
func (p Policy) Equal(q Policy) bool {
	return slices.Equal(p.Ports, q.Ports) && slices.Equal(p.Own, q.Own) && slices.Equal(p.Kept, q.Kept) &&
		slices.Equal(p.Cluster, q.Cluster) && p.Detached == q.Detached
}

// List returns the allowed addresses as a server can bind them without a filter. It leaves out
// link-local addresses, which need an interface, and IPv6 if the kernel lacks it.
func (p Policy) List(hasIPv6 bool) Set {
	all := Union(Of(netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()), p.Own, p.Kept, p.Cluster)
	return slices.DeleteFunc(all, func(p netip.Prefix) bool {
		return p.Addr().Is6() && (!hasIPv6 || p.Addr().IsLinkLocalUnicast())
	})
}

// Source says who has set a server's wildcard, as far as its files show.
type Source int

// The sources.
const (
	// Operator means that solevip's file doesn't have the setting.
	Operator Source = iota
	// Solevip means that solevip's file has it.
	Solevip
	// Either means that it is in a file that both write, on a server that solevip has not set up.
	Either
)

// Facts describe a running server.
type Facts struct {
	Ports    []uint16
	Bound    Set  // where it listens
	Wildcard bool // its setting is "*"
	Source   Source
	Own      Set     // see Policy
	InUse    Set     // the addresses at which clients are connected
	Cluster  Set     // see Policy
	Required Set     // the part of Cluster without which the group doesn't work
	Stored   *Policy // nil if there is none
}

// Missing returns the required addresses at which the server doesn't listen.
func (f Facts) Missing() Set { return f.Required.Without(f.Bound) }

// LacksFilter reports whether solevip has opened the server on all addresses, as releases up to
// 0.5.0 did, and the operator hasn't asked for that.
func (f Facts) LacksFilter() bool {
	return f.Wildcard && f.Source == Solevip && f.Stored == nil && !f.Own.HasWildcard()
}

// Decision is what db init does.
type Decision struct {
	// Policy is to be stored and enforced. It is nil if the server stays as it is.
	Policy *Policy
	// Widen says that solevip's file must get the wildcard.
	Widen bool
	// InTheWay are addresses with connected clients that a filter would shut out. None is installed.
	InTheWay Set
}

// Decide opens no address that the cluster doesn't need, and closes none that a client is known to
// use or that the operator has chosen.
func Decide(f Facts) Decision {
	p := Policy{Ports: f.Ports, Own: f.Own, Cluster: f.Cluster}
	var earlier Policy
	if f.Stored != nil {
		earlier, p.Kept = *f.Stored, f.Stored.Kept
	}
	switch {
	case !f.Wildcard && !f.Bound.IsLoopback() && len(f.Missing()) == 0:
		return Decision{}
	case !f.Wildcard:
		// A list that db detach wrote has the cluster's addresses of that time, which are not kept.
		p.Kept = Union(p.Kept, f.Bound.Without(Union(loopback, f.Own, earlier.Own, earlier.Cluster)))
		if earlier.Kept.IsEverywhere() { // the operator has given up the wildcard
			p.Kept = f.Bound.Without(Union(loopback, f.Own))
		}
		// Clients elsewhere have come through mariadb.socket, which listens on all addresses.
		p.Kept = Union(p.Kept, f.InUse.Without(p.Allowed()))
		return Decision{Policy: &p, Widen: true}
	case f.Stored != nil:
		return Decision{Policy: &p, Widen: earlier.Detached}
	case f.LacksFilter():
		if others := f.InUse.Without(p.Allowed()); len(others) > 0 {
			return Decision{InTheWay: others}
		}
		return Decision{Policy: &p}
	case f.Source == Either && !f.Own.HasWildcard(): // later it would look like solevip's
		p.Kept = Everywhere()
		return Decision{Policy: &p}
	}
	return Decision{}
}
