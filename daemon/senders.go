package daemon

import (
	"net/netip"
	"slices"
	"time"
)

// senders are the addresses that a virtual router heard last, oldest first. The last advert alone
// would not do for fence confirm: a stranger's adverts would hide those of a living node.
type senders []sender

type sender struct {
	from netip.Addr
	at   time.Duration
}

// maxIgnored is how many senders an operator may have ignored. More than that are remembered, so
// ignored senders cannot push all others out.
const (
	maxIgnored = 8
	maxSenders = 2 * maxIgnored
)

func (s *senders) note(from netip.Addr, at time.Duration) {
	*s = slices.DeleteFunc(*s, func(old sender) bool { return old.from == from })
	if len(*s) == maxSenders {
		*s = slices.Delete(*s, 0, 1)
	}
	*s = append(*s, sender{from, at})
}
