package daemon

import (
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/proof"
)

// Who is the holder by the ledger need not have the addresses up: it may still fence, or promote. So each node's beats tell what
// it holds and hasn't up, and a group is held for people only when none of that is in the way. They
// also say which groups the node can't take, so that nobody moves one there.

// tell hands the session what this node holds without having it up, and what it can't take. It
// reports whether that is new. The session must know before it sees a record with a group that was
// taken just now, or its next beat would say that this group is up.
func (v *view) tell(s *claim.Session) (news bool) {
	var down []string
	for name, in := range v.record.Groups {
		if in.Holder != v.o.Boot {
			continue
		}
		if g := v.byName[name]; g == nil || !g.machine.Serves(v.now) {
			down = append(down, name)
		}
	}
	unfit := map[string]string{}
	for _, g := range v.groups {
		if g.o.Member && g.unfit != "" {
			unfit[g.o.Name] = g.unfit
		}
	}
	news = s.TellDown(arbiter.Down(down...))
	servers := v.tellServers()
	if servers != "" {
		s.ReportEvery(proof.Every)
	}
	news = s.TellServers(servers) || news
	return s.TellUnfit(arbiter.Unfit(unfit)) || news
}

// held reports whether a node has the group up for certain, as far as this one can know.
func (v *view) held(g *group, holder string, quorum bool) bool {
	name := g.nameIn(v.record)
	switch {
	case holder == "":
		return false
	case g.o.Protection == arbiter.ProtectVRRP:
		return holder != v.o.Node || g.machine.Serves(v.now)
	case !quorum || !v.record.Groups[name].Suspect.IsZero():
		return false
	case holder == v.o.Node:
		return g.machine.Serves(v.now)
	case v.record.Groups[name].Holder.Kernel != v.record.Nodes[holder].Boot.Kernel: // the beats are a new boot's
		return false
	default:
		return v.record.Up(name) && v.now < v.silentAt(holder)
	}
}
