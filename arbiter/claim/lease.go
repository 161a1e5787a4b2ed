package claim

import "time"

// lease is this node's newest lease of the group: its epoch, its deadline, and how far the node has
// come in giving it up.
type lease struct {
	epoch   uint64
	until   time.Duration // the lease's deadline; counts only while the group is ours
	leaving uint64        // the epoch that we have begun to give up
	dropped uint64        // the epoch whose addresses we took down or that we offered back; it has no permit
	ended   uint64        // the epoch whose permit was lost or that we offered back; it is never resumed
	why     string        // why the epoch was dropped
	refused string        // the node that it doesn't move to after all; "" none
	moving  uint64        // the epoch that is given up for a planned move, and for nothing else
	next    string        // the node that it moves to

	byPromises bool // the newest extension came from the successors, not from the ledger
}

// move begins to give the epoch up for a planned move, unless it is being given up already.
func (l *lease) move(next string) {
	if l.leaving != l.epoch || l.moving == l.epoch {
		l.leaving, l.moving, l.next = l.epoch, l.epoch, next
	}
}

// movedTo is the node for which an epoch was given up, or "".
func (l *lease) movedTo(epoch uint64) string {
	if l.moving != epoch {
		return ""
	}
	return l.next
}

// stay takes back that the epoch is given up for a move to a node.
func (l *lease) stay(next string) { l.leaving, l.moving, l.refused = 0, 0, next }

// drop takes the epoch's permit away. Only [Machine.resume] gives it back.
func (l *lease) drop(why string) {
	l.leaving, l.dropped, l.why = l.epoch, l.epoch, why
}

// abandon ends the epoch: it is given back and never gets a permit again.
func (l *lease) abandon(why string) {
	l.drop(why)
	l.ended = l.epoch
}
