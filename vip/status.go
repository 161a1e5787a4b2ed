package vip

import (
	"net/netip"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// These are the kinds of [Change].
const (
	Restored       = "restored"        // an address that its permit allows was missing
	Removed        = "removed"         // an address had no permit, or the wrong link or prefix
	Lapsed         = "lapsed"          // a permit ran out: the group is down and cleaned up
	GuardClosed    = "guard closed"    // the guard let an address through without a permit
	GuardOpened    = "guard opened"    // the guard kept out an address that its permit allows
	GuardReinstall = "guard reinstall" // the tables were missing or altered
)

// Change is one difference between the kernel and the permits that Reconcile has repaired.
type Change struct {
	What      string // one of the constants above
	Group     string
	Address   netip.Addr // not set when the change concerns a whole group or the guard
	Interface string     // the link that the address was on
	Way       string     // the route or rule that it is about
}

func (c Change) String() string {
	s := c.What
	if c.Group != "" {
		s += " " + c.Group
	}
	if c.Address.IsValid() {
		s += " " + c.Address.String()
	}
	if c.Interface != "" {
		s += " on " + c.Interface
	}
	if c.Way != "" {
		s += " " + c.Way
	}
	return s
}

// Status shows the kernel's state next to the permits.
type Status struct {
	Table string // the guard's table name, in the families inet and arp
	Owned bool   // no other process can flush or change the guard while this one runs
	// Lateness is the worst time so far from a permit's end until its guard closes. A negative
	// value means that the guard closes first.
	Lateness time.Duration
	Groups   []GroupStatus // ordered by name
}

// GroupStatus is the kernel's state of one group.
type GroupStatus struct {
	Group     string
	Epoch     uint64        // of the last permit; 0 when there is none
	Until     time.Duration // the node's clock by which the group is down; 0 when it is down
	Up        bool          // every address is on its link and let through
	Addresses []AddressStatus
}

// AddressStatus is the kernel's state of one address.
type AddressStatus struct {
	Address Address
	Present bool          // on its link
	Open    time.Duration // for how long the guard still lets it through; 0: closed
}

// Survey describes the network around the addresses that are up.
type Survey struct {
	// Moved lists the groups that must be announced again. An address was gone for a moment, its
	// link was recreated or got another MAC, its carrier is back, or the gateway has not learnt it.
	Moved []string
	// Problems say, by group, which addresses clients can't reach, and why.
	Problems map[string][]problem.Problem
}
