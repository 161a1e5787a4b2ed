package guard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// Many subjects that are renewed together move from the live sets to a pool. Its members have no
// timeouts of their own. They are live as long as one shared element is, the timer, and only the
// timer is renewed. A map from address to timer would be simpler, but nft 1.0.6 aborts when it
// lists such a rule.
//
// The timer is renewed only when every member is, with the same timeout. Any other renewal of a
// member first dissolves the pool, so that no subject gains time from another one's permit. A
// release without pools sees the members as not live, and keeps them silent.

// minPool is the smallest number of subjects that start a pool.
const minPool = 64

// timerKey is a timer's only element: four bytes of zero.
var timerKey = subject.Key{Addr: netip.IPv4Unspecified()}

// errDissolved asks the caller for new entries. Dissolving the pool took time, so timeouts that
// were computed before it are too long.
var errDissolved = fmt.Errorf("%w: the pool was dissolved", ErrGone)

// forgetPool makes the next call of members read the kernel.
func (l *liveSets) forgetPool() { l.pool = nil }

// members returns the subjects in the pool, each with the number of its sets that lack it. After a
// start or a failure they are read from the kernel. That read may miss some, so such a pool is
// dissolved and never renewed.
func (l *liveSets) members() (map[subject.Key]int, error) {
	if l.pool != nil {
		return l.pool, nil
	}
	pool := map[subject.Key]int{}
	for _, kind := range l.layout.all() {
		err := l.conn.elements(kind.pooled, func(s subject.Key, _ time.Duration) {
			if _, before := pool[s]; !before {
				pool[s] = len(l.layout.of(s))
			}
			pool[s]--
		})
		if err != nil && !errors.Is(err, unix.ENOENT) { // tables without a pool lack the set
			return nil, err
		}
	}
	l.pool, l.poolRead = pool, len(pool) > 0
	return pool, nil
}

// timerLeft reads the timers back. A timer that has ended counts as 0.
func (l *liveSets) timerLeft() (Span, error) {
	var left [2]time.Duration
	for i, timer := range l.layout.timers() {
		if err := l.conn.elements(timer, func(_ subject.Key, d time.Duration) { left[i] = d }); err != nil {
			return Span{}, err
		}
	}
	s := Span{First: min(left[0], left[1]), Last: max(left[0], left[1])}
	if s.First == 0 {
		s.missing = 1
	}
	return s, nil
}

// readBackPool adds the pool's members to seen, unless the timers have ended.
func (l *liveSets) readBackPool(seen Live) error {
	members, err := l.members()
	if err != nil || len(members) == 0 {
		return err
	}
	left, err := l.timerLeft()
	if err != nil || left.Last == 0 {
		return err
	}
	for s, missing := range members {
		seen[s] = Span{left.First, left.Last, max(left.missing, missing)}
	}
	return nil
}

// armPool returns the messages for the entries that the timer can cover, and the other entries.
func (l *liveSets) armPool(entries []Entry) (messages []netlink.Message, rest []Entry, err error) {
	members, err := l.members()
	if err != nil || !l.layout.pools() || len(entries) == 0 {
		return nil, entries, err
	}
	isMember := func(e Entry) bool { _, is := members[e.Subject]; return is }
	first := slices.IndexFunc(entries, isMember)
	timeout := entries[max(first, 0)].Timeout
	var joining []Entry
	for _, e := range entries {
		if !e.Renew || e.Timeout != timeout {
			rest = append(rest, e)
		} else if !isMember(e) {
			joining = append(joining, e)
		}
	}
	switch renewed := len(entries) - len(rest) - len(joining); { // no subject has two entries
	case l.poolRead, first >= 0 && renewed != len(members):
		return nil, nil, cmp.Or(l.dissolve(), errDissolved)
	case renewed != len(members) || renewed == 0 && len(joining) < minPool:
		return nil, entries, nil
	case renewed == 0:
		messages = l.emptying()
	}
	for _, timer := range l.layout.timers() {
		messages = append(messages, rearming(timer, []Entry{{Subject: timerKey, Timeout: timeout, Renew: len(members) > 0}})...)
	}
	for kind, part := range l.layout.split(joining) {
		messages = slices.Concat(messages, deleting(kind.live, part), adding(kind.pooled, part))
	}
	for _, e := range joining {
		members[e.Subject] = 0
	}
	return messages, rest, nil
}

// dissolve gives each member its own element again, which ends a little before the timer would
// have.
func (l *liveSets) dissolve() error {
	members, err := l.members()
	if err != nil || len(members) == 0 && !l.poolRead {
		return err
	}
	subjects, before := slices.Collect(maps.Keys(members)), l.clock()
	left, err := l.timerLeft()
	if err != nil {
		return err
	}
	end, moved := before+left.First, false
	slack := Jitter + time.Duration(len(subjects))*ArmCost
	for try := range ArmTries {
		timeout := (end - l.clock() - slack<<try).Truncate(time.Millisecond)
		if timeout < MinTimeout {
			break
		}
		err := l.commit(l.leaving(subjects, timeout, moved))
		if errors.Is(err, ErrGone) {
			break
		}
		if moved = true; err != nil || l.clock()+timeout <= end {
			return err
		}
	}
	if moved {
		return l.shut(subjects)
	}
	return l.commit(l.emptying()) // subjects that an older release has armed since stay live
}

// emptying forgets all members, and returns the messages that remove them from the kernel.
func (l *liveSets) emptying() (messages []netlink.Message) {
	clear(l.pool)
	l.poolRead = false
	for _, kind := range l.layout.all() {
		messages = append(messages, message(nftType(unix.NFT_MSG_DELSETELEM), 0, byte(kind.pooled.Table.Family), 0, setName(kind.pooled)))
	}
	return messages
}

// leaving returns the messages that move the members to the live sets. They also delete the timers,
// which fails the transaction if those have ended. If a slow attempt has already moved the members,
// the messages only correct their timeouts.
func (l *liveSets) leaving(subjects []subject.Key, timeout time.Duration, moved bool) (messages []netlink.Message) {
	messages = l.emptying()
	for kind, part := range l.layout.split(Entries(subjects, timeout, moved)) {
		messages = append(messages, rearming(kind.live, part)...)
	}
	if !moved {
		for _, timer := range l.layout.timers() {
			messages = append(messages, deleting(timer, []Entry{{Subject: timerKey}})...)
		}
	}
	return messages
}
