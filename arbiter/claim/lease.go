package claim

import "time"

// lease is the newest epoch at which this node held the group, and how far it has come.
type lease struct {
	epoch   uint64
	until   time.Duration // the lease's deadline; counts only while the group is ours
	leaving uint64        // the epoch that we have begun to give up
	dropped uint64        // the epoch whose addresses we took down or that we offered back; it has no permit
	ended   uint64        // the epoch whose permit was lost or that we offered back; it is never resumed
	why     string        // it was dropped
	refused string        // the node that it doesn't move to after all; "" none
	moving  uint64        // the epoch that is given up for a planned move, and for nothing else
	next    string        // the node that it moves to

	byPromises bool // the newest renewal came from the heirs, and not from the ledger
}

// move begins to give the epoch up for a planned move, unless it is being given up already.
func (t *lease) move(next string) {
	if t.leaving != t.epoch || t.moving == t.epoch {
		t.leaving, t.moving, t.next = t.epoch, t.epoch, next
	}
}

// movedTo is the node for which an epoch was given up, or "".
func (t *lease) movedTo(epoch uint64) string {
	if t.moving != epoch {
		return ""
	}
	return t.next
}

// stay takes back that the epoch is given up for a move to a node.
func (t *lease) stay(next string) { t.leaving, t.moving, t.refused = 0, 0, next }

// drop takes the epoch's permit away. Only [Machine.resume] gives it back.
func (t *lease) drop(why string) {
	t.leaving, t.dropped, t.why = t.epoch, t.epoch, why
}

// abandon ends the epoch: it is given back and never gets a permit again.
func (t *lease) abandon(why string) {
	t.drop(why)
	t.ended = t.epoch
}
