package arbiter

import "strings"

// Space is the cookie of the network namespace that the boot's incarnation was made in, in decimal digits: its addresses can be
// up nowhere else. The kernel gives no two namespaces of its life the same cookie. It is "" where nothing is known: the incarnation
// was made by an older release, or the kernel has no cookies.
//
// An incarnation is 32 hex digits, the cookie and the state directory's id, with points in between. Releases that don't know this see another
// text, and nothing else.
func (b Boot) Space() string { return b.part(1) }

// Directory is the id of the state directory that the incarnation is kept in, or "". A copy of the directory has another one.
func (b Boot) Directory() string { return b.part(2) }

func (b Boot) part(n int) string {
	if parts := strings.Split(b.Incarnation, "."); n < len(parts) {
		return parts[n]
	}
	return ""
}

// Apart reports whether two boots are known to have had different networks: under different kernels, or in different namespaces of one. Then
// neither can speak for the other, and a sign of life of one is none of the other.
func (b Boot) Apart(o Boot) bool {
	return b.Kernel != o.Kernel || b.Space() != "" && o.Space() != "" && b.Space() != o.Space()
}

// withMachines is the version of the ledger that knows machines and network namespaces apart.
const withMachines = 2

// KnowsMachines reports whether the ledger wants to know on which machine a boot runs.
func (r Record) KnowsMachines() bool { return r.AtLeast(withMachines) }

// UnknownMachine is what a boot says of its machine when nothing tells that from others.
const UnknownMachine = "unknown"

// machine is what a command says of one, in a ledger that knows them.
func (r Record) machine(name string) string {
	if !r.KnowsMachines() {
		return ""
	}
	return name
}

// Buried reports whether a boot may not begin any more, because its node's newest one was declared dead: it is that one, or a daemon
// beside it. In a network namespace of its own it is another life (a container that was started anew), and was not meant.
func (r Record) Buried(b Boot) bool {
	was := r.Nodes[b.Node]
	return was.Fenced && was.Boot.Kernel == b.Kernel && (!r.AtLeast(withMachines) || !was.Boot.Apart(b))
}

// ends reports whether a registration proves that a boot of the same node has nothing of a group up any more. A new boot ends the old
// one of the same machine. Elsewhere the old one may run on, cut off from everybody. Then only a lease is known to be over, as the former
// boot stood still for that long; and not even that, if it may renew by promises.
func (r Record) ends(c Register, was Node, g Group, b Boot) bool {
	switch {
	case b.Node != c.Boot.Node || b.Kernel == c.Boot.Kernel:
		return false
	case !r.AtLeast(withMachines), g.Accept.Takes(NewBootAnywhere):
		return g.Accept.Takes(NewBoot)
	case g.Protection == ProtectLease && g.superseded(was).Promise.Successors == "":
		return true
	}
	return (g.Accept.Takes(NewBoot) || g.Protection == ProtectLease) && c.onMachineOf(was) && b.Kernel == was.Boot.Kernel
}

// onMachineOf reports whether a registration comes from the hardware of the node's former boot.
func (c Register) onMachineOf(was Node) bool {
	known := c.Machine != "" && c.Machine != UnknownMachine
	return known && (was.Machine == c.Machine || was.Machine == "") // nobody asked the old boot yet, as in version 1
}
