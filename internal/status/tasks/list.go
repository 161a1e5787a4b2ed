package tasks

import (
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// identity is equal for problems that have one cause.
type identity struct {
	code                        api.Code
	node, device, what, command string
}

// identityOf leaves out whatever differs between the nodes and groups that report one cause.
func identityOf(p api.Problem) identity {
	switch p.Code {
	case problem.NoQuorum, problem.LedgerSealed, problem.Maintenance:
		return identity{code: p.Code}
	case problem.NoSpareVote, problem.NodeSilent, problem.NodeFenced, problem.NodeBarred, problem.NodeOnStandby, problem.OtherFile,
		problem.NoFenceDevice, problem.FencePathBroken, problem.NotProvedOff, problem.NodeAwaited, problem.FormerDaemon, problem.WriterStranded,
		problem.HeirAwaited:
		return identity{code: p.Code, node: p.Node}
	case problem.ServiceStray: // it is an alarm, too
		return identity{code: p.Code, node: p.Node, device: p.Device}
	case problem.UnderWay, problem.NodeUnfit: // their command only shows a group's status
		return identity{code: p.Code, node: p.Node, what: p.What}
	}
	return identity{code: p.Code, device: p.Device, what: p.What, command: p.Command}
}

// list has each cause once, in the order in which they were added.
type list struct {
	entries []*entry
	index   map[identity]*entry
}

type entry struct {
	api.Problem
	groups map[string]bool // for which it was added
	// namesGroup says that the words are those of one group, and others have other words.
	namesGroup bool
}

func (l *list) add(p api.Problem) {
	e := l.index[identityOf(p)]
	if e == nil {
		if l.index == nil {
			l.index = map[identity]*entry{}
		}
		e = &entry{Problem: p, groups: map[string]bool{}}
		l.entries, l.index[identityOf(p)] = append(l.entries, e), e
	}
	if e.Advice() == "" {
		e.Remedy, e.Command, e.RunOn = p.Remedy, p.Command, p.RunOn
	}
	if p.Group != "" {
		e.groups[p.Group] = true
		e.namesGroup = e.namesGroup || e.Group != "" && p.Group != e.Group && p.What != e.What
	} else if e.namesGroup {
		e.Problem, e.namesGroup = p, false
	}
}

// problems are the entries. One that several groups have is of no single group.
func (l *list) problems() []api.Problem {
	out := make([]api.Problem, len(l.entries))
	for i, e := range l.entries {
		out[i] = e.Problem
		if len(e.groups) > 1 {
			out[i].Group = ""
		}
		if e.namesGroup {
			out[i].What += fmt.Sprintf(" (%d groups have this problem)", len(e.groups))
		}
	}
	return out
}
