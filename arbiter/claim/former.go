package claim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A node whose state directory was lost comes back while the ledger still suspects its former
// daemon. Where the new one can answer for that (see [arbiter.Succeed]) it demotes and releases.
// Where it can't, an operator has to help: a machine that renews is not shot for what a former
// daemon of it may have up.

// WhySpared says why the suspect of a group must not be fenced, and what ends that; it is zero where
// it may be. Silent says that its node does not renew: then it is spared only while it is waited for.
// The remedy is for a reader on the node self.
func WhySpared(r arbiter.Record, group arbiter.Group, self string, silent bool) problem.Problem {
	node := group.Suspect.Node
	switch {
	case group.Protection == arbiter.ProtectLease && node != self:
		return problem.Problem{}
	case r.Awaits(group):
		return problem.Problem{
			Code: problem.NodeAwaited, Node: node, What: node + " has not rejoined since the cluster state was restored or migrated, so solevip can't tell whether it still has the VIP",
			Remedy: "start solevip on " + node + "; if it is powered off", Command: confirm(node),
		}
	case silent || !r.Outlived(group.Suspect):
		return problem.Problem{}
	}
	p := problem.Problem{
		Code: problem.FormerDaemon, Node: node, Remedy: "reboot " + node,
		What: node + " is running, so it is not fenced, but its previous solevip daemon may have left the VIP or services up where the new daemon can't see them",
	}
	if !group.Accept.Takes(arbiter.OperatorAttested) {
		return p
	}
	p.Remedy, p.Command = p.Remedy+", or check that nothing of the previous daemon is left; then", confirm(node, "--former")
	return p
}

// spared is [WhySpared] of our suspect. One that can answer for its former daemon does that within a
// moment, or at the end of that one's lease.
func (f *facts) spared(now time.Duration) reason {
	g := f.group
	if g.Idle() {
		g = f.from // it may be suspected under another name
	}
	s := g.Suspect
	if s.IsZero() || g.Protection == arbiter.ProtectLease && s.Node != f.cfg.Self.Node {
		return reason{}
	}
	silent := f.expired(s.Node, now)
	is, patience := f.rec.Nodes[s.Node].Boot, f.grace(s.Node)
	if is.Space() != s.Space() {
		patience += f.takeover(s.Node)
	}
	if !silent && is.Follows(s) && now < f.suspectAt+patience {
		return becausef(problem.ReasonSuspectMayRelease, "solevip on %s has restarted, and is stopping what its previous process left running", s.Node)
	}
	return reasonOf(WhySpared(f.rec, g, f.cfg.Self.Node, silent))
}

// succeed notices that this boot has become the suspect in place of a former daemon, which may have
// left the service up.
func (m *Machine) succeed(was, is arbiter.Group) {
	if m.service != demoted || is.Suspect != m.cfg.Self || was.Suspect == m.cfg.Self || was.Holder == m.cfg.Self {
		return
	}
	m.service = unclean
	if is.Holder.IsZero() { // the epoch is that of the former daemon, and the demote hook is told of it
		m.lease.epoch = is.Epoch
	}
}

// Succession is what a node's [Session] knows of former daemons of the node.
type Succession struct {
	// Exclusive says that no former daemon runs in this network namespace any more, and that no
	// program which one of them started is still running.
	Exclusive bool
	// Groups are those that this node may hold by its file, with their addresses.
	Groups map[string]string
}

// mustWatch reports whether this boot may be registered only when its node has stood still for a lease.
// A former boot that it can answer for is certainly over. Then it is registered at once, so that no
// peer takes the machine for dead.
func (s *Session) mustWatch() bool {
	n := s.former()
	if n.Boot != s.self && !(s.Exclusive && s.self.Follows(n.Boot)) {
		return s.rec.Involves(n.Boot)
	}
	// Below, a lease is waited for that may have been as long as the ledger says now.
	return s.ttl < n.TTL() && s.mayBeElsewhere()
}

// mayBeElsewhere reports whether a former boot may have something up in another network namespace,
// until its lease ends.
func (s *Session) mayBeElsewhere() bool {
	for _, g := range s.rec.Groups {
		for _, b := range []arbiter.Boot{g.Holder, g.Suspect} {
			if s.self.Follows(b) && b.Space() != s.self.Space() {
				return true
			}
		}
	}
	return false
}

// left names the groups that this boot has to answer for and doesn't yet. What a former one had up
// in this network namespace is swept. In another one it is silent when the lease is over, which a
// former boot can't have renewed since this one was registered.
func (s *Session) left() []string {
	if !s.Exclusive || !s.registered || s.former().Boot != s.self {
		return nil
	}
	return slices.DeleteFunc(s.rec.LeftTo(s.self, s.Groups), func(name string) bool {
		return s.now < s.silentAt && s.rec.Groups[name].Suspect.Space() != s.self.Space()
	})
}
