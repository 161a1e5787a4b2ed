package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// An open fence keeps every other node from fencing its target. So one that nobody goes on with has
// to be closed, and its node is the only one that can tell.

// Forgotten returns the reports that close this boot's open fences on which nothing here is
// working. They are orders whose answer was lost, and intents of an epoch that is over, of a former
// process, or for a group that is no longer in the file. A report renews nothing: when it is
// agreed, it is no [Renewed].
func (s *Session) Forgotten(now time.Duration, isFencing func(arbiter.Fence) bool) []arbiter.Report {
	if now < s.closeAt || s.rec.Outdated() || !s.rec.Current(s.self) {
		return nil
	}
	var out []arbiter.Report
	for _, f := range s.rec.Fences {
		if f.State != arbiter.FenceOpen || f.By != s.self || isFencing(f) {
			continue
		}
		why := "fencing was interrupted before it had a result, as when the fencing node restarts or loses the lease"
		if f.Operator != "" {
			why = "the ledger's reply to the fence request was lost; fencing was not attempted"
		} else if f.Group == "" {
			why = "the result of the power cycle could not be recorded in the ledger in time"
		}
		out = append(out, arbiter.Report{Boot: s.self, Target: f.Target, Group: f.Group, Epoch: f.Epoch, Outcome: "unknown", Detail: why})
		s.closeAt = now + RenewInterval(s.ttl) // by then there is an answer, or none will come
	}
	return out
}

// IsFencing reports whether an open fence of this boot is for this machine's group, and the machine
// is still working on it.
func (m *Machine) IsFencing(open arbiter.Fence) bool {
	current := m.mine() && open.Epoch == m.group.Epoch && open.Target == m.group.Suspect
	return current || m.fenceAttempt.running || m.fenceAttempt.proof != nil
}
