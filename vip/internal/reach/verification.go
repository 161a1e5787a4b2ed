// Package reach finds out whether clients can reach an address that is up: whether a route leads
// back to them, and whether the gateway has learnt where the address is. It reports problems and
// repairs nothing.
//
// No host acknowledges an announcement. A router may ignore it, a switch may filter the address,
// and a cloud may not have moved it. So the holder pings the gateway twice: from the virtual
// address, and from its own. The reply to the first ping takes the same path as clients' packets.
// The second shows whether the gateway replies to pings at all.
package reach

import "github.com/solevip/solevip/internal/problem"

// Verification collects the evidence on whether the gateway sends one address's packets to this
// node. The zero value has none yet.
type Verification struct {
	done    bool // the gateway does, or there is no way to find out
	missed  int  // rounds in which only the node's own address got a reply
	ignored int  // rounds without any reply
	why     problem.Problem
}

// enoughRounds is high enough to outlast a lost packet, and the second burst of announcements.
const enoughRounds = 4

// Done reports whether the address needs no more pings.
func (v *Verification) Done() bool { return v.done }

// Failure reports whether the address counts as unreachable, and if so why.
func (v *Verification) Failure() (why problem.Problem, failed bool) { return v.why, v.fails() }

// record takes the result of a round, and reports whether the address has just become unreachable.
func (v *Verification) record(virtualReplied, ownReplied bool) (failsNow bool) {
	switch {
	case virtualReplied:
		*v = Verification{done: true}
	case ownReplied:
		v.missed++
		return v.missed == enoughRounds
	default:
		v.ignored++
		v.done = v.ignored >= enoughRounds && !v.fails()
	}
	return false
}

func (v *Verification) fails() bool { return v.missed >= enoughRounds }
