package failback

import (
	"slices"

	"github.com/solevip/solevip/arbiter"
)

// Accepted names the checks that failed on this node when a forced switchover pinned the group here,
// and that have not passed since. The ledger has only their number. The zero value is ready.
type Accepted struct {
	epoch, serial uint64
	known         bool
	names         []string
}

// Step takes the checks that fail on the holder, which is this node. It returns the command that lowers
// the pin's number, if one of the accepted checks has passed.
func (a *Accepted) Step(self, group string, in arbiter.Group, failed []arbiter.FailedCheck) (arbiter.SetPin, bool) {
	pin := in.Failback.Pin
	if pin.Failing == 0 || pin.Node != self || in.Holder.Node != self {
		*a = Accepted{}
		return arbiter.SetPin{}, false
	}
	var names []string
	isNew := !a.known || a.epoch != in.Epoch || a.serial != in.Failback.Serial
	for _, c := range failed {
		if c.Weighted && (isNew || slices.Contains(a.names, c.Name)) {
			names = append(names, c.Name)
		}
	}
	*a = Accepted{in.Epoch, in.Failback.Serial, true, names}
	lower := arbiter.Pin{Node: self, Failing: len(names)}
	c := arbiter.SetPin{Node: self, Group: group, Epoch: in.Epoch, Seen: in.Failback.Serial, Pin: lower}
	return c, lower.Failing < pin.Failing && in.Next == ""
}
