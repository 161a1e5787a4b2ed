package problem

import "slices"

// Identity is equal for the reports of one cause, whichever node and group they come from.
type Identity struct {
	code                        Code
	node, device, what, command string
}

// Identity applies the code's [Scope].
func (p Problem) Identity() Identity {
	switch p.Code.Row().Scope {
	case PerCluster:
		return Identity{code: p.Code}
	case PerNode:
		return Identity{code: p.Code, node: p.Node}
	case PerDevice:
		return Identity{code: p.Code, node: p.Node, device: p.Device}
	case PerNodeAndText:
		return Identity{code: p.Code, node: p.Node, what: p.What}
	}
	return Identity{code: p.Code, device: p.Device, what: p.What, command: p.Command}
}

// Supersedes reports whether another problem only follows from this one.
func (p Problem) Supersedes(other Problem) bool {
	row := p.Code.Row()
	sameGroup := p.Group == other.Group || p.Group == "" || other.Group == ""
	return slices.Contains(row.SupersedesAll, other.Code) ||
		slices.Contains(row.Supersedes, other.Code) && p.Node == other.Node && sameGroup
}

// WithoutSuperseded removes the problems that only follow from another one in the list.
func WithoutSuperseded(all []Problem) []Problem {
	causes := slices.DeleteFunc(slices.Clone(all), func(p Problem) bool {
		return len(p.Code.Row().Supersedes)+len(p.Code.Row().SupersedesAll) == 0
	})
	return slices.DeleteFunc(all, func(p Problem) bool {
		return slices.ContainsFunc(causes, func(cause Problem) bool { return cause.Supersedes(p) })
	})
}

// BarsTakeoverBy reports whether a node's own report means that it couldn't take a group over.
func (p Problem) BarsTakeoverBy(node string) bool {
	return p.Node == node && p.Code.Row().Severity == BarsTakeover
}
