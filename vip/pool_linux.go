package vip

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Many subjects that are renewed together leave the live sets for a pool. Its members have no
// time-outs of their own. They pass while one element lives, the timer, and only that is renewed.
//
// The timer is renewed only when every member is, for the same time. Any other renewal of a member
// first dissolves the pool, so that no subject gains from another one's permit. A release that
// doesn't know pools finds the members not live, and keeps them silent.

// pools reports whether the tables have a pool. They must be ours alone, because the members are
// not read back at each renewal.
func (g *guard) pools() bool { return g.owned && len(g.guarded) >= many }

// poolSets lists the sets of the members, and each table's timer.
func (g *guard) poolSets() []*nftables.Set {
	all := g.timers()
	for _, kind := range g.all() {
		all = append(all, kind.pooled)
	}
	return all
}

func (g *guard) timers() []*nftables.Set { return []*nftables.Set{g.four.timer, g.arpFour.timer} }

// withPool returns the rules that stand for one. A rule about subjects that aren't live becomes two:
// for members without a timer, and for all others. In that order, a packet can't pass both while
// its address is shut.
func (g *guard) withPool(table *nftables.Table, rule []expr.Any) [][]expr.Any {
	in := func(register uint32, set *nftables.Set, invert bool) expr.Any {
		return &expr.Lookup{SourceRegister: register, SetName: set.Name, SetID: set.ID, Invert: invert}
	}
	for _, kind := range g.all() {
		at := slices.IndexFunc(rule, func(e expr.Any) bool {
			l, is := e.(*expr.Lookup)
			return is && l.SetName == kind.live.Name && table == kind.live.Table
		})
		if at < 0 || !g.pools() {
			continue
		}
		lapsed := []expr.Any{
			in(firstRegister, kind.pooled, false),
			// nft has no syntax to look up a constant, so a field is masked out.
			&expr.Meta{Key: expr.MetaKeyMARK, Register: thirdRegister},
			&expr.Bitwise{SourceRegister: thirdRegister, DestRegister: thirdRegister, Len: 4, Mask: make([]byte, 4), Xor: make([]byte, 4)},
			in(thirdRegister, kind.timer, true),
		}
		return [][]expr.Any{
			slices.Concat(rule[:at], lapsed, rule[at+1:]),
			slices.Concat(rule[:at+1], []expr.Any{in(firstRegister, kind.pooled, true)}, rule[at+1:]),
		}
	}
	return [][]expr.Any{rule}
}

// members are the subjects in the pool, each with the number of its sets that lack it. After
// a start or a failure they are read from the kernel. That may miss some, so such a pool is dissolved
// and never renewed.
func (g *guard) members() (map[subject]int, error) {
	if g.pool != nil {
		return g.pool, nil
	}
	pool := map[subject]int{}
	for _, kind := range g.all() {
		err := g.elements(kind.pooled, func(s subject, _ time.Duration) {
			if _, before := pool[s]; !before {
				pool[s] = len(g.of(s))
			}
			pool[s]--
		})
		if err != nil && !errors.Is(err, unix.ENOENT) { // these tables have no pool
			return nil, err
		}
	}
	g.pool, g.poolRead = pool, len(pool) > 0
	return pool, nil
}

// timerLeft reads the timers back. One that has ended counts as 0.
func (g *guard) timerLeft() (span, error) {
	var left [2]time.Duration
	for i, timer := range g.timers() {
		if err := g.elements(timer, func(_ subject, d time.Duration) { left[i] = d }); err != nil {
			return span{}, err
		}
	}
	s := span{first: min(left[0], left[1]), last: max(left[0], left[1])}
	if s.first == 0 {
		s.lacks = 1
	}
	return s, nil
}

// lookAtPool adds the members that are let through to what a look found.
func (g *guard) lookAtPool(seen map[subject]span) error {
	members, err := g.members()
	if err != nil || len(members) == 0 {
		return err
	}
	left, err := g.timerLeft()
	if err != nil || left.last == 0 {
		return err
	}
	for s, lacks := range members {
		seen[s] = span{left.first, left.last, max(left.lacks, lacks)}
	}
	return nil
}

// errDissolved asks for new entries: their lives were counted before the pool was dissolved, which takes time.
var errDissolved = fmt.Errorf("%w: the pool was dissolved", errLapsed)

// armPool returns the messages for the entries that the timer can stand for, and the other entries.
func (g *guard) armPool(entries []entry) (batch []netlink.Message, rest []entry, err error) {
	members, err := g.members()
	if err != nil || !g.pools() || len(entries) == 0 {
		return nil, entries, err
	}
	isMember := func(e entry) bool { _, is := members[e.subject]; return is }
	first := slices.IndexFunc(entries, isMember)
	life := entries[max(first, 0)].life
	var joining []entry
	for _, e := range entries {
		if !e.renew || e.life != life {
			rest = append(rest, e)
		} else if !isMember(e) {
			joining = append(joining, e)
		}
	}
	switch renewed := len(entries) - len(rest) - len(joining); { // no subject has two entries
	case g.poolRead, first >= 0 && renewed != len(members):
		return nil, nil, cmp.Or(g.dissolve(), errDissolved)
	case renewed != len(members) || renewed == 0 && len(joining) < many:
		return nil, entries, nil
	case renewed == 0:
		batch = g.emptying()
	}
	for _, timer := range g.timers() {
		batch = append(batch, rearming(timer, []entry{{subject: timerKey, life: life, renew: len(members) > 0}})...)
	}
	for kind, part := range g.split(joining) {
		batch = slices.Concat(batch, deleting(kind.live, part), adding(kind.pooled, part))
	}
	for _, e := range joining {
		members[e.subject] = 0
	}
	return batch, rest, nil
}

// dissolve gives each member an element of its own again, which ends a little before the timer would have.
func (g *guard) dissolve() error {
	members, err := g.members()
	if err != nil || len(members) == 0 && !g.poolRead {
		return err
	}
	subjects, before := slices.Collect(maps.Keys(members)), g.clock()
	left, err := g.timerLeft()
	if err != nil {
		return err
	}
	end, moved := before+left.first, false
	slack := jitter + time.Duration(len(subjects))*armingTakes
	for try := range armTries {
		life := (end - g.clock() - slack<<try).Truncate(time.Millisecond)
		if life < shortest {
			break
		}
		err := g.change(g.leaving(subjects, life, moved))
		if errors.Is(err, errLapsed) {
			break
		}
		if moved = true; err != nil || g.clock()+life <= end {
			return err
		}
	}
	if moved {
		return g.shut(subjects)
	}
	return g.change(g.emptying()) // what an older release has made live since stays so
}

// emptying removes all members.
func (g *guard) emptying() (batch []netlink.Message) {
	clear(g.pool)
	g.poolRead = false
	for _, kind := range g.all() {
		batch = append(batch, message(nftType(unix.NFT_MSG_DELSETELEM), 0, byte(kind.pooled.Table.Family), 0, nameOf(kind.pooled)))
	}
	return batch
}

// armingTakes is a generous time for each subject of a transaction.
const armingTakes = 20 * time.Microsecond

// leaving moves the members to the live sets, or renews them there if that took too long before.
// Deleting the timers fails the batch if they have ended.
func (g *guard) leaving(subjects []subject, life time.Duration, moved bool) (batch []netlink.Message) {
	batch = g.emptying()
	for kind, part := range g.split(entriesOf(subjects, life, moved)) {
		batch = append(batch, rearming(kind.live, part)...)
	}
	if !moved {
		for _, timer := range g.timers() {
			batch = append(batch, deleting(timer, []entry{{subject: timerKey}})...)
		}
	}
	return batch
}

// timerKey is a timer's one element: four bytes of zero.
var timerKey = subject{addr: netip.IPv4Unspecified()}
