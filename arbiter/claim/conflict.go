package claim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// AddressConflict is a machine outside of the cluster that says on the link that it has one of the group's
// addresses. It may be the old server that was never switched off, or one that got the address by
// mistake.
type AddressConflict struct {
	Address   string // as a permit calls it
	Interface string // of this machine, by which the stranger was heard
	MAC       string
}

func (s AddressConflict) String() string {
	return fmt.Sprintf("%s at %s on %s", s.Address, s.MAC, s.Interface)
}

// Ask asks on the link, once, which other machine has the group's addresses. Each answer is an
// [Answered]; usually there is none.
type Ask struct{ Group string }

// Defend announces the addresses once more, because a stranger may have led neighbours astray (RFC
// 5227 section 2.4).
type Defend struct{ Group string }

func (Ask) action()    {}
func (Defend) action() {}

func (a Ask) String() string    { return "ask the link who has " + a.Group }
func (a Defend) String() string { return "announce again: another host has " + a.Group }

// Answered says that a stranger was heard.
type Answered struct{ AddressConflict }

// Insisted is an operator's decision to claim the group although a stranger has its addresses. It
// counts until an instant.
type Insisted struct{ Until time.Duration }

func (Answered) event() {}
func (Insisted) event() {}

// AskPause is the time between two questions of a holder while no stranger answers. [Config.Jitter]
// is added to it.
const AskPause = time.Minute

const (
	listenTime  = time.Second            // for how long the link is asked before a group's first claim ever
	listenPause = 400 * time.Millisecond // between the questions of that time
	// A single answer doesn't count: a router that just gives the address up may have sent it. The
	// stranger is real when it answers again after this time.
	doubtTime    = time.Second
	strangePause = 3 * time.Second  // between two questions while a stranger has the address
	strangeTime  = 10 * time.Second // a stranger that gives no answer for so long, to three questions, is gone
	defendPause  = 10 * time.Second // DEFEND_INTERVAL of RFC 5227
)

// addressConflicts is what was heard on the link about the group's addresses. Anybody can forge an answer,
// so answers never delay a failover and never make a holder yield. They have two effects: a group's
// first claim ever waits, and a holder reports the stranger and announces the addresses again.
type addressConflicts struct {
	found    map[string]*sighting // by address
	holding  bool                 // the addresses are up here
	asking   bool                 // the group's first claim ever is due
	began    time.Duration        // when that was first so
	askAt    time.Duration        // when the next question is due
	defendAt time.Duration        // when the addresses may be announced against a stranger again
	insisted time.Duration        // until when an operator's decision to claim counts
	foreign  time.Duration        // until when adverts say that the addresses may be up outside of the ledger
}

// sighting is one stranger.
type sighting struct {
	AddressConflict
	first, last time.Duration
}

func (s sighting) sure() bool { return s.last-s.first >= doubtTime }

// gone is when the stranger counts as gone, unless it answers again.
func (s sighting) gone() time.Duration {
	if s.sure() {
		return s.last + strangeTime
	}
	return s.last + 3*doubtTime
}

// sure lists those that are real.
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

// watch forgets strangers that are gone, and begins anew when a claim or a tenure does.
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

// answered takes note of a stranger, and reports whether to defend the addresses that are bound
// here.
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
// makes at each beat anyway, so that questions cost no wake-ups.
func (s *addressConflicts) ask(now time.Duration, cfg *Config) Action {
	if !cfg.Asks || !s.holding || now < s.askAt {
		return nil
	}
	s.askAt = now + s.pause(AskPause+cfg.Jitter, doubtTime)
	return Ask{cfg.Group}
}

// pause is the time until the next question: none when there is no stranger, doubt when one has
// answered once.
func (s *addressConflicts) pause(none, doubt time.Duration) time.Duration {
	pause := none
	for _, x := range s.found {
		if !x.sure() {
			return doubt
		}
		pause = strangePause
	}
	return pause
}

// alone reports whether the group's first claim ever may go on: the link was asked for long enough,
// and no stranger has one of these addresses.
func (s *addressConflicts) alone(now time.Duration, addresses string) bool {
	return now < s.insisted || s.asking && now >= s.began+listenTime && s.inTheWay(addresses) == nil
}

// inTheWay is a stranger that has one of the addresses.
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
