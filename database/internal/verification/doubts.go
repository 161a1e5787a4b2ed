package verification

import (
	"cmp"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// Each member keeps the doubts about its own data. A replica's end when it is found equal to the
// primary. The primary's end when each replica was found equal to it.

// Doubts returns those about this node's data.
func (s *State) Doubts() dbstate.Doubts {
	d := s.saved.Own
	d.Loader = s.loader
	return d
}

// RecordSignals takes a reading of this node's server.
func (s *State) RecordSignals(signals dbstate.Signals, isPrimary bool) {
	own := &s.saved.Own
	s.saved.Token, s.clock, s.since, s.loader = signals.Token, signals.Now, signals.Since, signals.Loader
	if signals.Restarted {
		s.raise(&own.Restart)
		s.saved.Pass.DueAt = min(s.saved.Pass.DueAt, s.seconds()+leastRest)
	}
	if signals.Altered {
		s.raise(&own.Alter)
	}
	if signals.Bypassed || signals.Proved {
		s.raise(&own.Bypass)
	}
	if signals.Proved {
		own.Proved = own.Bypass.Serial
	}
	if isPrimary != s.saved.IsPrimary {
		s.changeRole(isPrimary)
	}
}

// raise gives a doubt a new serial. That follows the clock, so it also grows after a note was lost.
func (s *State) raise(d *dbstate.Doubt) {
	s.saved.Serial = max(s.saved.Serial+1, uint64(max(s.clock, 0)))
	if d.Serial == 0 {
		d.Since = s.since / 1000
	}
	d.Serial = s.saved.Serial
}

// changeRole keeps a cause from explaining a difference that would be the primary's fault.
func (s *State) changeRole(isPrimary bool) {
	own := &s.saved.Own
	if *own = own.After(s.saved.Shared); isPrimary {
		// Clients never saw what this server did as a replica, so the others may be right.
		if own.Bypass.Serial != 0 || own.Alter.Serial != 0 {
			s.raise(&own.Missed)
		}
		own.Bypass, own.Alter = dbstate.Doubt{}, dbstate.Doubt{}
		s.forgetDifference()
	} else if own.Alter.Serial != 0 || own.Missed.Serial != 0 { // clients saw rows that no other server may have
		s.raise(&own.Bypass)
	}
	s.saved.IsPrimary, s.saved.Shared = isPrimary, 0
}

// RecordGap takes the news that this node's log, or its replay, leaves writes out.
func (s *State) RecordGap(isPrimary bool) {
	if isPrimary {
		s.raise(&s.saved.Own.Bypass)
	} else {
		s.raise(&s.saved.Own.Missed)
	}
}

// noPromotion is [Saved.Promotion] for a ledger that listed none.
const noPromotion = "-"

// RecordPromotions is called while the server has the primary's log, with the positions of the ledger's
// last promotions, newest first. Beyond that list, nothing shows that a position was used twice.
func (s *State) RecordPromotions(positions []string) {
	switch seen := s.saved.Promotion; {
	case seen == "" || len(positions) == 0 || s.saved.IsPrimary:
	case seen == noPromotion && len(positions) < arbiter.MaxPromotions:
	case !slices.Contains(positions, seen):
		s.raise(&s.saved.Own.Missed)
	}
	s.saved.Promotion = cmp.Or(append(slices.Clip(positions), noPromotion)...)
}

// RecordDelay says that this replica is delayed. The primary ends its doubts without such a replica,
// so that compares everything once it can.
func (s *State) RecordDelay() {
	if s.saved.Own.Missed.Serial == 0 {
		s.raise(&s.saved.Own.Missed)
	}
}

// Replica is another member, as it last reported.
type Replica struct {
	Reports bool
	dbstate.Verification
}

// Settle ends the primary's doubts that no replica needs any more. One that can't compare waits only
// for a proved write, which its rebuild clears.
func (s *State) Settle(self string, replicas []Replica) {
	own, byAll := &s.saved.Own, s.saved.Serial
	for _, r := range replicas {
		cleared := r.ClearedFor(self)
		if own.Newest() != 0 {
			s.saved.Shared = max(s.saved.Shared, cleared)
		}
		if !r.Reports || r.Able || own.Proved > cleared {
			byAll = min(byAll, cleared)
		}
	}
	*own = own.After(byAll)
}
