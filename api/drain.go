package api

import (
	"fmt"
)

// Drain is the lock that lets one node at a time be updated.
type Drain struct {
	Node     string     `json:"node"`
	State    DrainState `json:"state"`
	Since    string     `json:"since"` // RFC 3339: when the state began, by that node's clock
	Operator string     `json:"operator"`
	Reason   string     `json:"reason,omitempty"`
	// Failure says how the command has failed, or why the node or a new holder was found unhealthy.
	Failure string `json:"failure,omitempty"`
	// Awaits is the proof of health that the node still lacks after its command, if any.
	Awaits string `json:"awaits,omitempty"`
	// Stuck says that the lock needs an operator's attention; see the problem drain-stuck.
	Stuck bool `json:"stuck,omitempty"`
}

// DrainState is how far a node's drain has come. Later releases may add states.
type DrainState string

// The states, in their usual order. In all but the first, the node has the lock.
const (
	DrainWaiting    DrainState = "waiting"
	DrainSwitching  DrainState = "switching"
	DrainRunning    DrainState = "running"
	DrainRebooting  DrainState = "rebooting"
	DrainRecovering DrainState = "recovering" // the lock ends when the node is healthy
	DrainUnhealthy  DrainState = "unhealthy"  // the same, but that is overdue
	DrainFailed     DrainState = "failed"     // the lock stays until a new drain there succeeds, or a release
	DrainAborted    DrainState = "aborted"    // the same; a new holder did not serve, so the command was not run
)

// Text says who has the lock, and what happens there.
func (d Drain) Text() string {
	doing, known := map[DrainState]string{
		DrainSwitching:  "is handing over its groups",
		DrainRunning:    "is running its command",
		DrainRebooting:  "is rebooting",
		DrainRecovering: "is not confirmed healthy yet",
		DrainUnhealthy:  "is not healthy since its update: " + d.Failure,
		DrainFailed:     "keeps it, because the command has failed: " + d.Failure,
		DrainAborted:    "keeps it, and has not run its command, because " + d.Failure,
	}[d.State]
	if !known {
		doing = "is " + string(d.State)
	}
	return fmt.Sprintf("%s has the drain lock (%s: %s), and %s", d.Node, d.Operator, d.Reason, doing)
}

// DrainStep is one step of a drain. Only one client on a node may take the first three at a time.
type DrainStep string

// The steps.
const (
	// DrainAcquire makes one attempt to take the lock and hand over. A client that still waits repeats
	// it every few seconds, or its request lapses.
	DrainAcquire DrainStep = "acquire"
	// DrainWithdraw ends the wait.
	DrainWithdraw DrainStep = "withdraw"
	// DrainFinish reports the end of the command.
	DrainFinish DrainStep = "finish"
	// DrainRelease ends the lock, whichever node has it.
	DrainRelease DrainStep = "release"
)

// DrainRequest asks a node for a step of its drain.
type DrainRequest struct {
	Step     DrainStep `json:"step"`
	Operator string    `json:"operator"`
	Reason   string    `json:"reason,omitempty"`
	// Yield makes a node that holds groups wait, because other nodes may yet ask.
	Yield bool `json:"yield,omitempty"`
	// Failure says how the command has failed. Reboots says that it has begun or scheduled a reboot.
	Failure string `json:"failure,omitempty"`
	Reboots bool   `json:"reboots,omitempty"`
	// Force releases the lock of a node whose command may still run. With [DrainAcquire] it lets the
	// switchovers lose replication slots, and waits for no running work.
	Force bool `json:"force,omitempty"`
}

// DrainAnswer is the result of a step.
type DrainAnswer struct {
	// Ready says that the node has the lock, and holds no group. Otherwise Why is what it waits for.
	Ready bool   `json:"ready,omitempty"`
	Why   string `json:"why,omitempty"`
	// AwaitsWork says that this drain, or another node's, waits for running work. That wait has its own limit.
	AwaitsWork bool `json:"awaits_work,omitempty"`
	// Attempted says that Why is the error of a hand-over, which clients may have noticed.
	Attempted bool               `json:"attempted,omitempty"`
	Moves     []SwitchoverAnswer `json:"moves,omitempty"`
	// Refusal says why waiting can't help.
	Refusal *Error `json:"refusal,omitempty"`
	// Released is the lock that a release has ended; null if there was none.
	Released *Drain `json:"released,omitempty"`
}
