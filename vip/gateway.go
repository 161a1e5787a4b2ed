package vip

import "github.com/solevip/solevip/internal/problem"

// Nobody acknowledges an announcement. A router may ignore it, a switch may filter the address, and
// a cloud may not have moved it. So the holder pings the gateway twice: from the virtual address,
// and from its own. The reply to the first takes the way that clients' packets take. The second
// shows whether the gateway answers pings at all.

// verification is what is known of whether the gateway sends an address's packets here.
type verification struct {
	over    bool // it does, or there is no way to find out
	missed  int  // rounds in which only the machine's own address got a reply
	ignored int  // rounds without any reply
	why     problem.Problem
}

// enoughRounds outlast a lost packet, and the second burst of announcements.
const enoughRounds = 4

// note takes the result of a round, and reports whether the address counts as unreachable from now on.
func (v *verification) note(virtualReplied, ownReplied bool) (failsNow bool) {
	switch {
	case virtualReplied:
		*v = verification{over: true}
	case ownReplied:
		v.missed++
		return v.missed == enoughRounds
	default:
		v.ignored++
		v.over = v.ignored >= enoughRounds && !v.fails()
	}
	return false
}

func (v *verification) fails() bool { return v.missed >= enoughRounds }
