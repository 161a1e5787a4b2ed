package claim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// AddressConflict is a host outside the cluster that claims one of the group's addresses on the
// link. It may be an old server that was never switched off, or a host that got the address by
// mistake.
type AddressConflict struct {
	Address   string // as a permit calls it
	Interface string // of this node, on which the other host was heard
	MAC       string
}

func (s AddressConflict) String() string {
	return fmt.Sprintf("%s at %s on %s", s.Address, s.MAC, s.Interface)
}

// Ask asks on the link, once, which other machine has the group's addresses. Each answer is an
// [Answered]; usually there is none.
type Ask struct{ Group string }

// Defend announces the addresses once more, because a conflicting host may have misled the
// neighbours (RFC 5227 section 2.4).
type Defend struct{ Group string }

func (Ask) action()    {}
func (Defend) action() {}

func (a Ask) String() string    { return "ask the link who has " + a.Group }
func (a Defend) String() string { return "announce again: another host has " + a.Group }

// Answered says that another host has claimed one of the addresses.
type Answered struct{ AddressConflict }

// Insisted is an operator's decision to claim the group despite an address conflict. It counts
// until an instant.
type Insisted struct{ Until time.Duration }

func (Answered) event() {}
func (Insisted) event() {}

// AskPause is the time between two questions of a holder while no other host answers.
// [Config.Jitter] is added to it.
const AskPause = time.Minute

const (
	listenTime  = time.Second            // for how long the link is asked before a group's first claim ever
	listenPause = 400 * time.Millisecond // between the questions of that time
	// A single answer doesn't count: a router that just gives the address up may have sent it. The
	// conflict is real when the host answers again after this time.
	doubtTime     = time.Second
	conflictPause = 3 * time.Second  // between two questions during a conflict
	conflictTime  = 10 * time.Second // a conflict ends after so long without an answer (three questions)
	defendPause   = 10 * time.Second // DEFEND_INTERVAL of RFC 5227
)

// addressConflicts tracks the other hosts that claim the group's addresses. Anybody can forge an
// answer, so answers never delay a failover and never make a holder yield. They have two effects: a
// group's first claim ever waits, and a holder reports the conflict and announces the addresses
// again.
type addressConflicts struct {
	found    map[string]*sighting // by address
	holding  bool                 // the addresses are up here
	asking   bool                 // the group's first claim ever is due
	began    time.Duration        // when that was first so
	askAt    time.Duration        // when the next question is due
	defendAt time.Duration        // when the addresses may be defended again
	insisted time.Duration        // until when an operator's decision to claim counts
	foreign  time.Duration        // until when adverts say that the addresses may be up outside of the ledger
}

// sighting is one conflict, with the times of its first and last answer.
type sighting struct {
	AddressConflict
	first, last time.Duration
}

func (s sighting) sure() bool { return s.last-s.first >= doubtTime }

// gone is when the conflict counts as over, unless the host answers again.
func (s sighting) gone() time.Duration {
	if s.sure() {
		return s.last + conflictTime
	}
	return s.last + 3*doubtTime
}

// sure lists the conflicts that a second answer has confirmed.
func (s *addressConflicts) sure() []AddressConflict {
	if len(s.found) == 0 {
		return nil
	}
	var out []AddressConflict
	for _, address := range slices.Sorted(maps.Keys(s.found)) {
		if x := s.found[address]; x.sure() {
			out = append(out, x.AddressConflict)
		}
	}
	return out
}

// watch forgets conflicts that are over, and starts afresh when a claim or a lease begins.
func (s *addressConflicts) watch(now time.Duration, holding bool, jitter time.Duration) {
	switch {
	case holding && !s.holding:
		s.holding, s.asking = true, false
		s.askAt = now + listenTime + jitter/(AskPause/listenTime)
	case s.holding && !holding, s.asking && now > s.askAt+listenTime:
		*s = addressConflicts{insisted: s.insisted, foreign: s.foreign}
	}
	maps.DeleteFunc(s.found, func(_ string, x *sighting) bool { return now >= x.gone() })
}

// answered records a conflict, and reports whether to defend the addresses that are bound here.
func (s *addressConflicts) answered(now time.Duration, e AddressConflict, bound string) (defend bool) {
	if !s.asking && !(s.holding && covers(bound, e.Address)) {
		return false
	}
	if s.found == nil {
		s.found = map[string]*sighting{}
	}
	x := s.found[e.Address]
	if x == nil {
		x = &sighting{first: now}
		s.found[e.Address] = x
		s.askAt = min(s.askAt, now+doubtTime)
	}
	x.AddressConflict, x.last = e, now
	if !s.holding || now < s.defendAt {
		return false
	}
	s.defendAt = now + defendPause
	return true
}

// covers reports whether an address is in a set. An empty set stands for all of the group's
// addresses.
func covers(set, address string) bool {
	return set == "" || slices.Contains(strings.Fields(set), address)
}

// ask is a holder's next question when it is due, or nil. It goes out with the step that a holder
// makes at each renewal anyway, so that questions cost no wake-ups.
func (s *addressConflicts) ask(now time.Duration, cfg *Config) Action {
	if !cfg.Asks || !s.holding || now < s.askAt {
		return nil
	}
	s.askAt = now + s.pause(AskPause+cfg.Jitter, doubtTime)
	return Ask{cfg.Group}
}

// pause is the time until the next question. It returns none without a conflict, and doubt when a
// host has answered only once.
func (s *addressConflicts) pause(none, doubt time.Duration) time.Duration {
	pause := none
	for _, x := range s.found {
		if !x.sure() {
			return doubt
		}
		pause = conflictPause
	}
	return pause
}

// alone reports whether the group's first claim ever may go on: the link was asked for long enough,
// and no other host has one of these addresses.
func (s *addressConflicts) alone(now time.Duration, addresses string) bool {
	return now < s.insisted || s.asking && now >= s.began+listenTime && s.inTheWay(addresses) == nil
}

// inTheWay returns a conflict over one of the addresses, or nil.
func (s *addressConflicts) inTheWay(addresses string) *sighting {
	var found *sighting
	for address, x := range s.found {
		if covers(addresses, address) && (found == nil || address < found.Address) {
			found = x
		}
	}
	return found
}

// listen asks on the link before a group's first claim ever. It uses the last second of the time
// for which the node listens for adverts, so that the claim comes no later.
func (s *addressConflicts) listen(now time.Duration, group, addresses string) (Action, reason) {
	if now < s.foreign-listenTime {
		s.asking = false
		return nil, checkingLink
	}
	if !s.asking {
		s.asking, s.began, s.askAt = true, now, now
	}
	if now >= s.askAt {
		s.askAt = now + s.pause(listenPause, listenPause)
		return Ask{group}, checkingLink
	}
	if x := s.inTheWay(addresses); x != nil && x.sure() {
		return nil, becausef(problem.ReasonAddressTaken, "another host already has %s, so the group's first start waits", x.Address)
	}
	return nil, checkingLink
}

// listensAt lists when the questions before a first claim ever go on.
func (s *addressConflicts) listensAt() []time.Duration {
	if s.holding {
		return nil
	}
	at := []time.Duration{s.foreign - listenTime}
	if s.asking {
		at = append(at, s.askAt, s.began+listenTime)
	}
	for _, x := range s.found {
		at = append(at, x.gone())
	}
	return at
}
