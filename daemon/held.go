package daemon

import (
	"cmp"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/internal/findings"
	"github.com/solevip/solevip/internal/lasterror"
	"github.com/solevip/solevip/internal/problem"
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

// lastErrors keeps the members' failed starts and stops in the forms that are costly to make.
type lastErrors struct {
	own    map[string]lasterror.Last // by group
	packed *lasterror.Packed         // of own; nil if that has changed since
	others map[string]unpacked       // by node
}

// unpacked is what a boot has published.
type unpacked struct {
	findings string
	boot     arbiter.Boot
	groups   map[string]lasterror.Last
}

func newLastErrors() *lastErrors {
	return &lastErrors{own: map[string]lasterror.Last{}, others: map[string]unpacked{}}
}

// note looks at a group after a step of its machine, and reports whether its failures have changed.
func (l *lastErrors) note(g *group) (news bool) {
	var last lasterror.Last
	last.Start, last.Stop = g.machine.Failures()
	switch {
	case last == l.own[g.o.Name]:
		return false
	case last == lasterror.Last{}:
		delete(l.own, g.o.Name)
	default:
		l.own[g.o.Name] = last
	}
	l.packed = nil
	return true
}

// packedFailures are this node's, for its findings; nil for none.
func (v *view) packedFailures() *lasterror.Packed {
	l := v.lastErrors
	if l.packed == nil {
		l.packed = lasterror.Pack(v.inFile, l.own)
	}
	return l.packed
}

// failuresOn are a node's last errors by group. Nothing is known of a silent or fenced node.
func (v *view) failuresOn(node string) map[string]lasterror.Last {
	switch n := v.record.Nodes[node]; {
	case v.lastErrors == nil:
		return nil
	case node == v.o.Node:
		return v.lastErrors.own
	case n.Fenced || v.now >= v.silentAt(node):
		return nil
	default:
		return v.publishedFailures(n.Boot)
	}
}

// publishedFailures are the last errors of a boot by group, whatever has become of it since.
func (v *view) publishedFailures(b arbiter.Boot) map[string]lasterror.Last {
	known := v.lastErrors.others[b.Node]
	if text := v.record.Findings[b.Node]; text != known.findings || b != known.boot {
		known = unpacked{text, b, findings.Failures(text, b).Unpack(v.inFile)}
		v.lastErrors.others[b.Node] = known
	}
	return known.groups
}

// whyUnclean says what failed when a group's suspect stopped it, or is "". A node that has lost the
// group already, or can't remove its addresses, makes no release: only its findings tell.
func (v *view) whyUnclean(group string, suspect arbiter.Boot) string {
	return cmp.Or(v.record.Groups[group].Unclean.Of(suspect.Node), v.publishedFailures(suspect)[group].Stop.Past())
}

// explained is a command with what the ledger should keep for people: why a fence is needed.
func (v *view) explained(c arbiter.Command) arbiter.Command {
	if intent, is := c.(arbiter.Intent); is && v.record.KnowsUnclean() {
		intent.Why = arbiter.Brief(v.whyUnclean(intent.Group, intent.Suspect))
		return intent
	}
	return c
}

// failureProblems are a node's last errors. Groups that fail alike share a problem.
func (v *view) failureProblems(node string) []problem.Problem {
	out := lasterror.Problems(node, v.failuresOn(node))
	for i := range out {
		out[i].ReportedBy = node
	}
	return out
}

// failedStep is the step of a group's last start, or else of its last stop, that failed on a node.
func (v *view) failedStep(group, node string) problem.Failure {
	return v.failuresOn(node)[group].First()
}
