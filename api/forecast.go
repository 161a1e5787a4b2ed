package api

import "slices"

// Candidate is the forecast for one member of a group. The verdict, the tables, the dry runs and the
// warnings of all commands come from the same forecast.
type Candidate struct {
	Node string `json:"node"`
	// CanTakeOver says that the member would take over if the holder failed now. It is false for the
	// holder.
	CanTakeOver bool `json:"can_take_over"`
	// Obstacle is why it would not. It is zero for the holder.
	Obstacle Problem `json:"obstacle,omitzero"`
	// Handover says whether the member would get the group if the holder released it, as it does for
	// a switchover or when it is taken out of service. That needs no fence and no spare vote.
	Handover Handover `json:"handover"`
	// HandoverObstacle is the reason, unless Handover is [HandoverPossible].
	HandoverObstacle Problem `json:"handover_obstacle,omitzero"`
	// HandoverCost is why the group would lose its failover by a planned move to the member, or zero.
	HandoverCost Problem `json:"handover_cost,omitzero"`
	// Priority is the member's present one in a protected group with weights, and otherwise 0.
	Priority uint8 `json:"priority,omitempty"`
}

// CanTakeOver reports whether the forecast is that a member would take over if the holder failed.
func (g Group) CanTakeOver(node string) bool {
	return slices.ContainsFunc(g.Candidates, func(c Candidate) bool { return c.Node == node && c.CanTakeOver })
}

// IsLeftOutOfReaders reports whether g is a readers' group, and the asked node is an asynchronous
// member of its database. That node is never fit for g, which is no fault.
func (s Status) IsLeftOutOfReaders(g Group) bool {
	return slices.ContainsFunc(s.Groups, func(of Group) bool {
		return of.Name == g.Reads && of.Database != nil &&
			slices.ContainsFunc(of.Database.Nodes, func(n DatabaseNode) bool { return n.Node == s.Node && n.Async })
	})
}

// Handover is the forecast for a planned move of a group to a member.
type Handover string

// The forecasts for a planned move.
const (
	HandoverPossible Handover = "possible"
	// HandoverDoubtful means that the member may fail to serve the group, for example because its
	// last start failed. Commands warn and continue, since a switchover is how a repair is tested.
	HandoverDoubtful Handover = "doubtful"
	// HandoverDelayed means that the primary keeps the group until its synchronous standby is ready.
	HandoverDelayed    Handover = "delayed"
	HandoverImpossible Handover = "impossible"
)
