package claim

import (
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A fence may switch off a machine whose vote the quorum needs. The ledger can't record the proof then,
// until that machine runs again. The proof stays true meanwhile: it is about a boot, which never returns.

// needsVote reports whether the ledger has no quorum without a node's machine.
func (s *Shared) needsVote(node string) bool {
	return s != nil && !arbiter.QuorumWithout(s.Seats, node)
}

// mayOnlyRead reports whether a running fence goes on without commands. It has lost nothing but the
// lease, perhaps through its own power-off, and the readings need no right.
func (m *Machine) mayOnlyRead() bool {
	p := &m.fenceAttempt
	keepsEpoch := m.want && m.mine() && m.lease.leaving != m.group.Epoch
	return p.may(m.now, &m.facts, keepsEpoch) && (p.onlyReads || m.cfg.Shared.needsVote(p.target.Node))
}

// HasProof reports whether this machine has verified that a boot is off, and the ledger lacks that.
func (m *Machine) HasProof(target arbiter.Boot) bool {
	proof := m.fenceAttempt.proof
	return proof != nil && proof.Off && proof.Suspect == target
}

// maxVainCuts is how many fences of one suspect may cost the quorum without bringing a proof.
const maxVainCuts = 2

// noteVainCut counts such a fence. All groups of the node share the count.
func (s *Shared) noteVainCut(suspect arbiter.Boot) {
	if s.vainCuts == nil {
		s.vainCuts = map[arbiter.Boot]int{}
	}
	s.vainCuts[suspect]++
}

// sparesVoter says why the suspect's power is not cut once more, if so. The machine would be switched on
// for the quorum, and fenced again, for ever.
func (f *facts) sparesVoter() reason {
	suspect := f.group.Suspect
	if !f.cfg.Shared.needsVote(suspect.Node) || f.cfg.Shared.vainCuts[suspect] < maxVainCuts {
		return reason{}
	}
	return becausef(problem.NotProvedOff,
		"fencing %s has cost the quorum twice without a result, so it waits until another voter is back", suspect.Node,
	).ifFormerOff(suspect.Node)
}

// quorumNeeds reports whether the ledger stands still, and lacks a quorum without a node's machine.
func (c *Cycler) quorumNeeds(s Situation, node string) bool {
	return !c.MayCut(s) && !arbiter.QuorumWithout(s.Seats, node)
}

// keepsProof reports whether this process has verified the open fence of a node, and can't record that
// before the machine runs again.
func (c *Cycler) keepsProof(s Situation, node string) bool {
	f, open := s.Record.OpenFence(node)
	return open && slices.Contains(s.Verified, f.Target) && c.quorumNeeds(s, node)
}

// hurries reports whether a machine is switched on at once for the quorum. Its fence must be verified,
// or have lost its node, because a switch-on would spoil the readings.
func (c *Cycler) hurries(s Situation, node string) bool {
	cut := s.Record.Nodes[node].Cycle.Cut
	f, open := s.Record.OpenFence(node)
	switch {
	case !c.quorumNeeds(s, node), s.Record.Maintenance.On && cut.Then == arbiter.ThenOn:
		return false
	case !open:
		return cut.Confirmed
	}
	return c.keepsProof(s, node) || f.Group != "" && c.isGone(s, f.By.Node)
}

// isGone reports whether a voter doesn't answer this node. Without a quorum, its silence says nothing.
func (c *Cycler) isGone(s Situation, node string) bool {
	return c.silent(s, node) && slices.ContainsFunc(s.Seats, func(seat arbiter.Seat) bool {
		return seat.Node == node && !seat.Reached
	})
}
