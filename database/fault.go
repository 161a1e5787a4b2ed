package database

import "time"

// defaultDownAfter stands in for an [Options.DownAfter] of zero.
const defaultDownAfter = 10 * time.Second

// endLimit takes the place of down_after while the server ends in order, which takes a large one
// minutes. A move would kill it, and its unit has tried one already.
const endLimit = 5 * time.Minute

// Fault says why this node should not have the group, or "".
func (k *Keeper) Fault() string {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	r, serves := k.report, k.serves != 0
	partner, paired := k.standing.member(k.standing.Data.Partner)
	limit := k.o.DownAfter
	if r.Stop.Ordered {
		limit = max(limit, endLimit)
	}
	// Only a claim starts this server, and only a start shows whether the right data were put back.
	mustStart := !r.Up && !serves && k.standing.undecided() && now-k.memory.down >= limit
	switch {
	case r.At == 0 || k.standing.Data.Writer == "" || k.standing.Data.IsDetached():
		return ""
	case k.lacking.why != "" && !mustStart:
		return k.lacking.why
	case r.Stop.Ordered && serves && partner.Life != k.standing.Data.Life: // nobody could take over
		return ""
	case r.Stop.Ordered && (!serves || r.Stop.Done && paired && partner.Alive):
		return "its database server was stopped"
	case r.Up || !serves && k.standing.undecided():
		return ""
	case serves && (!paired || !partner.Alive || now-k.memory.down < limit):
		return ""
	}
	return "its database server is down"
}
