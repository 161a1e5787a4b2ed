package api

import (
	"fmt"
	"slices"
)

// DetachRequest says that the server of the node that is asked is to be an ordinary one.
type DetachRequest struct {
	Group    string `json:"group"`
	Operator string `json:"operator"`
	// Primary is the primary that the operator was shown. The request is refused if it has changed
	// since.
	Primary string `json:"writer,omitempty"`
	// Undo says that the server is set up for solevip again.
	Undo bool `json:"undo,omitempty"`
	// Forget erases a detached database from the ledger: then every member may take the group.
	Forget bool `json:"forget,omitempty"`
	// DryRun only asks whether the ledger would refuse.
	DryRun bool `json:"dry_run,omitempty"`
}

// detached says how a detached database stands, and what to do next.
func (g Group) detached() string {
	return fmt.Sprintf("detached by %s: only %s may hold the group; run solevip db detach %s on every member; "+
		"then, unless this is a major upgrade, remove database: from the configuration, and run solevip apply",
		g.Database.DetachedBy, g.Database.Primary, g.Name)
}

// IsDetached reports whether db detach ran on a node, and db init did not since.
func (d Database) IsDetached(node string) bool {
	return slices.ContainsFunc(d.Nodes, func(n DatabaseNode) bool { return n.Node == node && n.Detached })
}
