// Package doctor judges whether a machine is as its node needs it, before an address depends on that.
//
// It is given what was seen: values, what other programs print, and the machine's files as an fs.FS. It hands back
// findings, each with its remedy. It looks at nothing by itself, so it changes nothing and a test of it is a table; the
// command does the looking. What is wrong with the configuration file is package config's to say.
package doctor

import (
	"io/fs"
	"net/netip"
	"slices"
)

// Node is what the file asks of the machine.
type Node struct {
	Name    string
	Address netip.Addr // at which the others reach it; not valid when nobody has to
	Port    uint16     // at which they do; 0: none
	Virtual []Virtual  // that it may hold
	Rules   bool       // rules move with them
	Fenced  bool       // others may cut its power by a device that may be a BMC
	Member  bool       // it is known to be no arbiter

	Tracked   []string // links whose loss is a fault, also those that carry no address
	Untracked []string // links of Virtual whose loss moves nothing
	NodePorts []NodePort
	Databases []uint16 // the ports at which other members reach its database servers
}

// NodePort is a TCP port that the guard translates to a server's port.
type NodePort struct{ Port, Server uint16 }

// Virtual is an address that moves.
type Virtual struct {
	Address    netip.Addr
	Link       string
	KeepPrefix bool // it is bound with its subnet
	Above      bool // it is on a link of its own above that one, with a MAC address of its own
}

// links are the interfaces that the node can't do without, in order.
func (n Node) links() []string {
	var out []string
	for _, v := range n.Virtual {
		out = append(out, v.Link)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Machine is what was seen of one.
type Machine struct {
	Files fs.FS // /proc, /run and /etc, from the root
	Links []Link
	// Daemon says that the node's daemon answers.
	Daemon bool
	Tried  Tried
	// LacksRealTime reports whether a process surely has no real-time priority. It may be nil.
	LacksRealTime func(pid int) bool
}

// Link is a network interface.
type Link struct {
	Name       string
	Index      int
	Addresses  []netip.Prefix
	Fault      error // why nobody is reached by it
	InfiniBand bool
}

func (m Machine) link(name string) Link {
	for _, l := range m.Links {
		if l.Name == name {
			return l
		}
	}
	return Link{Name: name}
}
