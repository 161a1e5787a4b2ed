package fence

import (
	"errors"
	"fmt"
	"slices"
	"uuid"
)

// Machines are the UUIDs of the nodes' machines, by node, as each node reads its own from its
// firmware. Nodes that can't read one are left out.
type Machines map[string]string

// Owner is the node whose machine a device means by its identity. It is "" when no node has that
// UUID, or when several have it: then it is a vendor's default, or they share a machine.
func (m Machines) Owner(identity string) string {
	owner := ""
	for node, uuid := range m {
		switch {
		case !sameMachine(uuid, identity):
		case owner != "":
			return ""
		default:
			owner = node
		}
	}
	return owner
}

// sameMachine compares what a machine's firmware says with what a device says, whatever the order
// of the bytes. IPMI 2.0 (§20.8) sends all 16 bytes in reverse, and OpenBMC does so. Most other
// BMCs send them as SMBIOS stores them, with the first three fields in reverse, which is how
// package ipmi reads them. Some send them as they are printed. Firmware before SMBIOS 2.6 may have
// the first three fields in either order.
func sameMachine(firmware, identity string) bool {
	own, errOwn := uuid.Parse(firmware)
	says, errSays := uuid.Parse(identity)
	if errOwn != nil || errSays != nil {
		return false
	}
	for _, own := range []uuid.UUID{own, swapFields(own)} {
		backwards := own
		slices.Reverse(backwards[:])
		if says == own || says == swapFields(backwards) {
			return true
		}
	}
	return false
}

// swapFields reverses the bytes of each of the first three fields.
func swapFields(id uuid.UUID) uuid.UUID {
	slices.Reverse(id[:4])
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	return id
}

// otherNode is an [ErrOtherMachine] of a device whose machine is known.
type otherNode struct{ target, owner string }

// Cuts is the node whose machine a device cuts instead of its own, by the error of a [Check]; "" when
// it isn't known to do that.
func Cuts(err error) string {
	if e, ok := errors.AsType[*otherNode](err); ok {
		return e.owner
	}
	return ""
}

func (e *otherNode) what() string {
	return fmt.Sprintf("the fence device controls %s, not %s", e.owner, e.target)
}

func (e *otherNode) Error() string {
	return fmt.Sprintf("%s: correct the address under fencing.%s in the configuration, then: solevip reload", e.what(), e.target)
}

func (e *otherNode) Is(target error) bool { return target == ErrOtherMachine }
