// Package links knows how the machine's network interfaces stand. [Kernel] asks each time, and
// [Follower] asks once and then reads the kernel's events.
//
// It reports only what the kernel said: an error means that nothing was found out. It has no time
// limits, and doesn't decide what counts as down.
package links

import (
	"net"
	"slices"
)

// Link is a network interface. The zero value is one that doesn't exist.
type Link struct {
	Name     string
	AltNames []string // the kernel finds it by these, too
	Index    int
	Hardware net.HardwareAddr
	Kind     string // of a virtual one, as in "ip link add type KIND"
	Loopback bool
	Up       bool // it is switched on
	// Running is IFF_RUNNING: the state of RFC 2863 is "up", or "unknown" for a driver that has none.
	// A link that is dormant, has no carrier, or lies on one without a carrier doesn't run.
	Running bool
	Dormant bool // it has a carrier and waits, as for 802.1X
	master  int  // the index of its bridge or bond
}

// Exists reports whether the kernel has the link.
func (l Link) Exists() bool { return l.Index != 0 }

// HasName reports whether the link has a name, also as an alternative one.
func (l Link) HasName(name string) bool { return l.Name == name || slices.Contains(l.AltNames, name) }

// Kernel asks the kernel at each call, in the network namespace of the calling thread.
type Kernel struct{}
