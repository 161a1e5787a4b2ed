package claim

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// The last node of a cluster that shuts down has no quorum for its releases. It saves them, and its
// next boot sends them before it registers. For the ledger they are messages that arrive late.

// Unreleased returns the clean release that the ledger lacks, if any. Call it only after the
// machine's last step, because the epoch must never get a permit again.
func (m *Machine) Unreleased() (arbiter.Release, bool) {
	owed := m.cfg.Protection != arbiter.ProtectVRRP && (m.mine() || m.group.Suspect == m.cfg.Self)
	clean := m.Stopped() && !m.leavesOpen() && m.stopReported()
	return arbiter.Release{Group: m.cfg.Group, Boot: m.cfg.Self, Epoch: m.group.Epoch}, owed && clean
}

// lateRelease returns the first of [Session.Unreleased] that is still true. The previous boot may
// have taken the group again after it saved the release, so the epoch must rule that out.
func (s *Session) lateRelease() (arbiter.Release, bool) {
	for _, r := range s.Unreleased {
		g := s.rec.Groups[r.Group]
		unchanged := g.Epoch == r.Epoch && (g.Holder == r.Boot || g.Suspect == r.Boot)
		takenOver := g.Epoch == r.Epoch+1 && g.Suspect == r.Boot && cmp.Or(g.Holder.Node, g.Previous) != s.self.Node
		if r.Boot != s.former().Boot || r.Boot.Kernel == s.self.Kernel || !unchanged && !takenOver {
			continue
		}
		r.Epoch, r.Why = g.Epoch, s.self.Node+" was shut down"
		return r, true
	}
	return arbiter.Release{}, false
}

// releasedLate takes the answer to a late release. One that is refused for good is not sent again.
func (s *Session) releasedLate(now time.Duration, sent arbiter.Release, err error) {
	switch next, _ := s.lateRelease(); {
	case err != nil && arbiter.RefusedAs(err) == "":
		s.renewalAt = now + retryPause
	case next == sent:
		s.Unreleased = slices.DeleteFunc(s.Unreleased, func(r arbiter.Release) bool { return r.Group == sent.Group })
	}
}
