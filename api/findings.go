package api

// Findings are what a node has published about itself in the ledger. They are a few seconds old at
// most.
type Findings struct {
	Version string `json:"version"`
	// CanFence says for each other member whether its fence devices answered this node's last check.
	CanFence map[string]bool `json:"can_fence,omitempty"`
	// NoQuorumWithout names the nodes whose loss would leave this one without a quorum.
	NoQuorumWithout []string `json:"no_quorum_without,omitempty"`
	// PoweredOn names the fenced nodes whose devices have reported to this one that the power is on again.
	PoweredOn []string `json:"powered_on,omitempty"`
	// Problems are those that the node found itself, and Warnings their sentences.
	Problems []Problem `json:"problems,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
	// MoreWarnings counts those that did not fit. The node's own status has all.
	MoreWarnings int `json:"more_warnings,omitempty"`
}
