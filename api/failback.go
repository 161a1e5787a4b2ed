package api

// Failback describes a group that is up, but not on its preferred member.
type Failback struct {
	// Preferred is the member that outranks the holder, or else the configuration's first choice.
	Preferred string        `json:"preferred"`
	State     FailbackState `json:"state"`
	// Failover says that the move leaves a holder whose check with a weight fails.
	Failover bool `json:"failover,omitempty"`
	// Why is what a waiting failback waits for. DelayMS is the delay that follows, with any back-off.
	Why     string `json:"why,omitempty"`
	DelayMS int64  `json:"delay_ms,omitempty"`
	// At is when a scheduled one begins: RFC 3339, by the preferred member's clock. BackOff says that
	// repeated moves have made it later.
	At      string `json:"at,omitempty"`
	BackOff bool   `json:"back_off,omitempty"`
}

// FailbackState says whether a group will move to its preferred member.
type FailbackState string

// The states of a failback.
const (
	FailbackOff           FailbackState = "off"       // the group has no preempt
	FailbackSuspended     FailbackState = "suspended" // by a failed stop
	FailbackPinned        FailbackState = "pinned"    // by an operator's switchover
	FailbackInMaintenance FailbackState = "maintenance"
	FailbackDraining      FailbackState = "draining" // a node has the drain lock, or waits for it
	FailbackAwaitsClients FailbackState = "clients"  // none has come back since the database's last move
	FailbackWaiting       FailbackState = "waiting"
	FailbackScheduled     FailbackState = "scheduled"
)
