package api

// OutOfServiceRequest takes a node out of service, or with On unset puts it back. A node that is
// out of service hands over its groups, and takes none until it is online again.
type OutOfServiceRequest struct {
	Node     string `json:"node"`
	On       bool   `json:"on"`
	Operator string `json:"operator"`
	Reason   string `json:"reason,omitempty"`
	// Force moves a group even if the next holder's rehearsal of a takeover has failed, or if that
	// loses replication slots.
	Force bool `json:"force,omitempty"`
}
