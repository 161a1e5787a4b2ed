package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// When is a replica's delay no fault?
//
// On a member that is never promoted: one that its own configuration lists as asynchronous, and that
// the ledger doesn't name. Such a member differs from other replicas in three ways:
//
//   - Its data are never those of the primary, so it compares neither its rows nor its tables and accounts.
//   - Its lag counts only beyond the delay.
//   - PostgreSQL connects to a source only after it has replayed all of its WAL. So after a restart or
//     a move it is disconnected for as long as the delay. That is no fault while [Follow] still reaches
//     the primary, which keeps the WAL meanwhile.

func (g ledgerView) isAsync() bool {
	self, _ := g.findMember(g.Self)
	return self.Async
}

// acceptedDelay is a server's delay if that is no fault, and otherwise 0.
func (g ledgerView) acceptedDelay(s dbstate.State) time.Duration {
	if !g.isAsync() || g.isStandby() || g.isPrimary() || s.Writable {
		return 0
	}
	return s.Delay
}

func (m *Machine) isDelayed() bool { return m.ledger.acceptedDelay(m.server.State) > 0 }

// withoutAcceptedDelay returns a server's problems, except for that of a delay which is no fault.
func (g ledgerView) withoutAcceptedDelay(s dbstate.State) []dbstate.Problem {
	if g.acceptedDelay(s) == 0 {
		return s.Problems
	}
	return slices.DeleteFunc(slices.Clone(s.Problems), func(p dbstate.Problem) bool { return p.Code == problem.Behind })
}

// recordDelayedFollow takes the end of a [Follow], and reports whether only an accepted delay keeps
// the server from connecting.
func (m *Machine) recordDelayedFollow(o Outcome) (waits bool) {
	if waits = o.Cause == AwaitsDelay && m.isDelayed(); waits {
		m.replica.awaitsDelayIn = m.replica.comparison.runningEpoch
	} else if o.Cause != Cancelled {
		m.replica.awaitsDelayIn = 0
	}
	return waits
}

// awaitsDelay reports whether the server will connect to the primary when its delay has passed.
func (m *Machine) awaitsDelay() bool {
	s, epoch := m.server, m.replica.awaitsDelayIn
	return m.isDelayed() && epoch != 0 && epoch == m.ledger.Data.Epoch && s.Source == m.Primary().Address &&
		(!s.Connected || m.awaitsComparison())
}
