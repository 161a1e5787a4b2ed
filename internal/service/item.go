package service

import (
	"context"
	"log/slog"
)

// Item is a unit, a mount or an agent's resource on this node. Its methods are called one at a time.
// Each gets a context with the deadline of its [Timing], and returns within about a second of the
// context's end, even on a dead disk.
//
// Only Inspect proves a state. Start and Stop run their programs by proc.Run with the given
// context, so that proc.Stuck finds a killed program whose system call may still take effect.
//
// Errors and reasons are one line for people, without the item's name and without secrets.
type Item interface {
	// Start starts the item, and waits for that. It adopts an item that runs, without disturbing it.
	Start(ctx context.Context) error
	// Stop stops the item, and waits for that. It also undoes a start that failed or was cancelled,
	// and does no harm to an item that is stopped.
	Stop(ctx context.Context) error
	// Inspect finds the item's state, and changes nothing. expected is Running or Stopped.
	Inspect(ctx context.Context, expected State) Result
}

// State is what [Item.Inspect] finds. The values are shown in the status.
type State string

// The states of an item. The zero value means that nobody has looked yet.
const (
	// Stopped is proof: nothing of the item is left, and nothing is under way that would start it.
	Stopped State = "stopped"
	Running State = "running"
	// Changing says that a start or a stop is under way, such as systemctl restart.
	Changing State = "changing"
	// Failed says that the item doesn't work, and that parts of it may be left.
	Failed State = "failed"
	// Invalid says that the item can't run on this node: it is not installed, or its settings are
	// wrong. Nothing of it was found to run. A restart would not help.
	Invalid State = "invalid"
	// Unknown says that the look failed. That never restarts an item, and never proves a stop.
	Unknown State = "unknown"
)

// Result is the answer of [Item.Inspect].
type Result struct {
	State State
	// Why explains the state. For Stopped it says how the item died, if that is known.
	Why string
	// NoDevice says of a stopped mount that its device does not exist. An item above may make it.
	NoDevice bool
	// Own are a unit's own time-outs. An infinite one is 0.
	Own Limits
}

// Env is what an item gets from the daemon.
type Env struct {
	Group string
	Log   *slog.Logger // with the group and the item's name
	// Note logs something that the item did and that people should know, such as the processes that
	// it ended. The status shows the newest note. It is called only while a method of the item runs.
	Note func(text string)
}

// Factory makes the item of a spec, also of one that only a former file listed. It does no I/O, and
// can't fail: an item that can't run is [Invalid].
type Factory func(Env, Spec) Item
