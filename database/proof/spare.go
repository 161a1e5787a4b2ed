package proof

import "cmp"

// maxSpareBehind is how many heartbeats a spare's report may trail. Three are normal.
const maxSpareBehind = 5

// WhyNoSpare says why a replica can't replace the synchronous standby now, or "".
func WhyNoSpare(p Pair) string {
	p.Standby.Acknowledges = true // it begins to when it is asked
	switch r := p.Standby; {
	case !r.Reports || !r.Fresh:
		return r.staleReason().Why
	case r.Async:
		return r.Node + " is asynchronous by its own configuration"
	case r.RefusesEverybody():
		return r.failedLogin().What
	case !r.Up:
		return r.notUpReason().Why
	case WhyNotStandby(p) == "" && p.Primary.Applied > r.Received+maxSpareBehind:
		return r.Node + " has not received the latest writes of " + p.Primary.Node
	}
	return WhyNotStandby(p)
}

// WhyNoTakeover says what in a replica's own report speaks against making it the primary, apart from
// the commits that it may lack, or returns "".
func (s Side) WhyNoTakeover() string {
	switch {
	case s.FullDisk != "":
		return FullDisk(s.Node, s.FullDisk).What
	case s.Lagging && s.ReplayBlocked == "": // a promotion ends a reader's query
		return "replay on " + s.Node + " is far behind"
	}
	return cmp.Or(s.Obstacle, s.failedLogin().What, s.judgeRehearsal().Why, s.Loses, s.Slots.whyIncomplete())
}

// ReplaysSlowly reports whether replay would delay a replica's promotion. PostgreSQL also changes its
// connection only after it has replayed what it received.
func (f Facts) ReplaysSlowly() bool { return f.Lagging || f.ReplayBlocked != "" || !f.Applying }
