package api

// FencePath is the last check of one fence device.
type FencePath struct {
	Level      int    `json:"level"` // 1 is tried first
	Device     string `json:"device"`
	OK         bool   `json:"ok"`
	Power      string `json:"power"`              // on, off, unknown
	Identity   string `json:"identity,omitempty"` // whose power it said it cuts
	Recorded   string `json:"recorded,omitempty"` // what it said at the fence test
	Cuts       string `json:"cuts,omitempty"`     // the node whose machine that is, if it is another's
	Error      string `json:"error,omitempty"`
	CheckAgeMS int64  `json:"check_age_ms"`
	// Code is why the check failed, Why the same in a few words, and Remedy the next step.
	Code   Code   `json:"code,omitempty"`
	Why    string `json:"why,omitempty"`
	Remedy string `json:"remedy,omitempty"`
}

// FenceTestRequest asks for a node's fence devices to be read.
type FenceTestRequest struct {
	Node     string `json:"node"`
	Operator string `json:"operator"`
	// Replaced says that the machine or its device is another one now: what the devices say is
	// recorded instead of what was.
	Replaced bool `json:"replaced,omitempty"`
}

// FenceOffRequest orders that a node's power be cut.
type FenceOffRequest struct {
	Node     string `json:"node"`
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	// Force says that a node which holds a group and is well is to be shot nevertheless.
	Force bool `json:"force,omitempty"`
	// ThenOn says that the machine is to get its power back afterwards, whatever the outcome.
	ThenOn bool `json:"then_on,omitempty"`
	// Level is the only level to use, from 1. With 0 the levels are tried in order.
	Level int `json:"level,omitempty"`
	// DryRun only checks whether the order would be accepted. The answer then has no outcome.
	DryRun bool `json:"dry_run,omitempty"`
}

// FenceOffAnswer is what came of it.
type FenceOffAnswer struct {
	Node    string `json:"node"`
	Outcome string `json:"outcome"` // off, not-off, unknown
	Method  string `json:"method"`
	Detail  string `json:"detail"`
	TookMS  int64  `json:"took_ms"`
	// Then is on, where that was asked for.
	Then       string `json:"then,omitempty"`
	ThenDetail string `json:"then_detail,omitempty"`
}

// UnfenceRequest lets a node hold groups again.
type UnfenceRequest struct {
	Node     string `json:"node"`
	Operator string `json:"operator"`
}

// Maintenance is a time in which nobody is fenced automatically.
type Maintenance struct {
	Operator string `json:"operator"`
	Reason   string `json:"reason"`
	By       string `json:"by"`      // node whose daemon was asked
	LeftMS   int64  `json:"left_ms"` // by this node's clock
	At       string `json:"at"`      // RFC 3339, the wall clock of By
}

// MaintenanceAnswer is what came of a request.
type MaintenanceAnswer struct {
	Changed bool `json:"changed"` // false: there was none to end
	// Warning names a node whose groups stay down until the maintenance that was just begun ends.
	Warning Problem `json:"warning,omitzero"`
}

// MaintenanceRequest begins or ends a maintenance.
type MaintenanceRequest struct {
	On       bool   `json:"on"`
	ForMS    int64  `json:"for_ms,omitempty"`
	Operator string `json:"operator"`
	Reason   string `json:"reason,omitempty"`
}
