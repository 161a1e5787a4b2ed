package problem

import (
	"cmp"
	"fmt"

	"github.com/solevip/solevip/internal/text/printable"
)

// newFencePathBroken is what the three findings of a broken fence path have in common.
func newFencePathBroken(target, what, remedy, runOn string) Problem {
	return Problem{
		Code: FencePathBroken, Node: target, What: what,
		Remedy: remedy, Command: Solevip("fence", "test", target), RunOn: runOn,
	}
}

// NewCannotFence is a member's broken fence path, as the other nodes know it. The reason may be "".
func NewCannotFence(node, target, why string) Problem {
	what := printable.WithReason(node+" can't fence "+target, why)
	return newFencePathBroken(target, what, "repair the fence device of "+target+", then", node)
}

// NewFenceDevicesFail is a member's broken fence path, with the causes that its own check found.
func NewFenceDevicesFail(node, target string, causes FenceCauses) Problem {
	first, what := causes.First(), fmt.Sprintf("no fence device of %s works (%v)", target, causes)
	p := newFencePathBroken(target, what, cmp.Or(first.Remedy(target), "repair the device")+", then", node)
	p.Device = first.Device
	return p
}

// NewFenceLevelsFail is a broken fence path, with what the devices answered to solevip doctor.
func NewFenceLevelsFail(target, answers string) Problem {
	const remedy = "no failover from that node is possible: fix a fence device, and then"
	return newFencePathBroken(target, "no fencing level works: "+answers, remedy, "")
}

// NewServerNotProvedOff is the problem of a silent node whose database server may still do harm.
// The risk follows "may still": "accept writes".
func NewServerNotProvedOff(node, risk string) Problem {
	return Problem{
		Code: NotProvedOff, Node: node, What: "the database server on " + node + " may still " + risk,
		Remedy:  "start solevip on " + node + "; or power off that machine, and then",
		Command: Solevip("fence", "confirm", node),
	}
}

// NewBootNotProvedOff is the problem of a rebooted node whose previous boot held a group.
func NewBootNotProvedOff(node string) Problem {
	return Problem{
		Code: NotProvedOff, Node: node,
		What: node + " has rebooted; the group stays down until its previous boot is confirmed stopped, " +
			"because a second copy of that virtual machine could still be running",
		Remedy: "another member does that automatically, so start one if none is running; " +
			"or, if no other instance of " + node + " is running",
		Command: Solevip("fence", "confirm", node),
	}
}
