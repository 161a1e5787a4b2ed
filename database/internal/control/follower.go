package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// When do commits wait although the ledger names no standby?
//
// The ledger forgets the standby with each promotion. If a healthy member can follow the new primary,
// its commits wait from the start, so that none is acknowledged on one machine. A restarted daemon that
// finds commits waiting keeps that up. The wait ends when a follower has become the standby, when no
// follower is left, or after alone_after.
//
// A primary that has failed is no follower at first, so a pair's failover doesn't wait. It may be back
// within a second, but may need a rewind, or fail again. So the third member gets the first turn.

const (
	// followRetryPause replaces the back-off of a replica for which commits wait.
	followRetryPause = CheckEvery / 4
	// followerTurn is how long only the first follower may become the standby, at most.
	followerTurn = 4 * time.Second
)

// FollowerWait is a primary's wait for its first standby. It lasts for alone_after even if a standby
// comes sooner, because that one may leave again before another member has connected.
type FollowerWait struct {
	Began time.Duration `json:"began"`
	// Followers were healthy at some time since. They stay, because a server may restart in order to
	// follow, and its first attempts may fail.
	Followers []string `json:"followers"`
	// First is the follower at the promotion, if there was only one.
	First string `json:"first,omitempty"`

	// settingIsLate says that a follower acknowledges, and the server has yet to apply the setting
	// for it. A drop would begin that delay again.
	settingIsLate bool
}

// Followers returns the members for which commits must wait after a promotion. It is called before the
// ledger records that promotion.
func (m *Machine) Followers() []string {
	g := m.ledger
	switch {
	case m.Adopts() || g.Sealed:
		return nil
	case g.isPrimary():
		return g.healthyReplicas()
	}
	nodes := slices.DeleteFunc(g.healthyReplicas(), func(node string) bool { return node == g.Data.Primary })
	if previous, _ := g.findMember(g.Data.Primary); g.HandedOver && !g.cannotFollow(previous) {
		nodes = append(nodes, previous.Node) // PostgreSQL is down now, because a demotion stops it
	}
	return nodes
}

// healthyReplicas doesn't ask for a recent report or a working connection. Reports are late on a busy
// machine, and a replica fails to connect for as long as the last primary is down.
func (g ledgerView) healthyReplicas() (nodes []string) {
	for _, member := range g.Members {
		s := g.serverOf(member.Node)
		runs := s.Up || member.RunID != "" || !s.Reports // the last is a daemon that has just started
		healthy := s.Breaks == "" && s.FullDisk == "" && !s.LockedOut && !s.RefusesEverybody()
		if member.Node != g.Self && runs && healthy && !g.cannotFollow(member) {
			nodes = append(nodes, member.Node)
		}
	}
	return nodes
}

// cannotFollow reports whether something that doesn't pass by itself keeps a member from becoming the
// standby.
func (g ledgerView) cannotFollow(member dbstate.Member) bool {
	s := g.serverOf(member.Node)
	needsCopy := !s.Trusted || s.Diverged() || s.DeadEnd != "" || s.NotSetUp || g.Data.IsOrdinary(member.Node)
	// After an outage of the ledger, every member seems dead until its next renewal arrives.
	dead := !member.Alive && !(member.Outdated && s.Up)
	return dead || member.Async || s.Async || s.Leaves() || needsCopy
}

func (e AwaitsFollowers) apply(m *Machine, now time.Duration) {
	if m.Never {
		return
	}
	if m.followerWait = (FollowerWait{Began: now, Followers: e.Nodes}); len(e.Nodes) == 1 {
		m.followerWait.First = e.Nodes[0]
	}
	m.emit(Notify{})
}

func (e WaitResumed) apply(m *Machine, _ time.Duration) { m.followerWait = e.Wait }

// FollowerWait returns the wait, or zero if there is none.
func (m *Machine) FollowerWait() FollowerWait { return m.followerWait }

// updateFollowerWait begins or ends the wait after a check of the primary, and adds the replicas
// that have become healthy.
func (m *Machine) updateFollowerWait(now time.Duration) {
	g, w := m.ledger, &m.followerWait
	waits := g.Data.Standby == "" && m.server.Waits
	setByEarlierProcess := w.Began == 0 && waits && !m.replacement.oldProposalsAreStale
	if setByEarlierProcess && !m.Never {
		w.Began = now
	}
	if !waits && now-w.Began >= m.AloneAfter {
		*w = FollowerWait{}
	}
	if g.Data.Standby != "" {
		w.First = ""
	}
	if w.Began != 0 { // copies of the machine share the old slice
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.Followers, g.healthyReplicas()))))
		w.Followers = slices.DeleteFunc(all, func(node string) bool { return node == g.Data.Standby })
	}
}

// remainingFollowerWait returns for how much longer commits wait for a follower, or 0.
func (m *Machine) remainingFollowerWait(now time.Duration) time.Duration {
	g, w := m.ledger, m.followerWait
	remains := slices.ContainsFunc(w.Followers, func(node string) bool {
		member, _ := g.findMember(node)
		return !g.cannotFollow(member)
	})
	// Such a primary gets no standby, whoever follows it.
	broken := slices.ContainsFunc(m.server.Problems, func(p dbstate.Problem) bool { return p.Breaks && !p.Fixable })
	waitIsPointless := m.server.Writable && (broken || !m.server.Waits)
	if !remains || g.Sealed || waitIsPointless {
		return 0
	}
	return max(w.Began+m.AloneAfter-now, 0)
}

// nominateFirstFollower reports whether it is that member's turn. The turn leaves a fifth of alone_after
// for another member.
func (m *Machine) nominateFirstFollower(now time.Duration) bool {
	w, r := m.followerWait, &m.replacement
	first, known := m.ledger.findMember(w.First)
	left := w.Began + min(followerTurn, m.AloneAfter-m.AloneAfter/5) - now
	if !known || left <= 0 || m.ledger.cannotFollow(first) || r.passedOver.namesWithin(w.First, now, passOverTime) {
		return false
	}
	r.nominee = timedNode{w.First, w.Began}
	m.emit(SetTimer{FollowerTimer, left + time.Millisecond})
	return true
}

// WaitsForStandby returns for how much longer commits wait for a follower or a nominee, or 0.
func (m *Machine) WaitsForStandby(now time.Duration) time.Duration {
	return max(m.remainingFollowerWait(now), m.WaitsForNominee(now))
}

// isSeekingStandby reports whether commits wait for a follower or a nominee. It stays true when
// their time is up, until commits stop waiting.
func (m *Machine) isSeekingStandby() bool {
	waitsForFollower := m.followerWait.Began != 0 && m.server.Waits
	return m.ledger.Data.Standby == "" && (m.replacement.beganAt != 0 || waitsForFollower)
}

// mayStopWaitingWithoutQuorum reports whether the ledger can't have named a standby since the
// promotion: this process has recorded that promotion, and has proposed no standby.
func (m *Machine) mayStopWaitingWithoutQuorum() bool {
	return m.replacement.oldProposalsAreStale && m.replacement.proposedSerial == 0 && m.followerWait.Began != 0
}

// shortenFollowBackoff shortens the pause after a failed [Follow] while the primary's commits wait
// for this replica.
func (m *Machine) shortenFollowBackoff(now time.Duration) {
	g, s := m.ledger, &m.steps
	awaited := g.Data.Standby == "" && g.serverOf(g.Data.Primary).Waits && !m.Never && m.ShouldAcknowledge()
	followHasFailed := s.last == Follow && s.failures != 0
	retryIsPointless := m.Errant() != nil || m.whyNeedsRebuild() != ""
	switch left := s.endedAt + followRetryPause - now; {
	case !awaited || !followHasFailed || retryIsPointless:
	case left > 0:
		m.emit(SetTimer{FollowerTimer, left + time.Millisecond})
	default:
		s.last, s.failures = noStep, 0
	}
}
