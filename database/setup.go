package database

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/host/sleep"
)

// ErrStays is returned by an Undo that finds no reason to take its step back.
var ErrStays = errors.New("the step was not undone")

// Step is one thing that a setup does. It can be shown before it is done.
type Step struct {
	Text string // one line: what changes, and where
	Do   func(context.Context) error
	// Undo takes the step back when the setup fails, also when Do ended half-way. It may be called
	// twice. Steps without it are harmless if they stay.
	Undo func(context.Context) error
	// Settles says that no step up to this one is taken back once this one is done.
	Settles bool
	// Whole says that the step restarts the server. An interrupt waits for it, because half of it
	// leaves the server down.
	Whole bool
	// Within limits Do, and Undo likewise. Zero is a minute.
	Within time.Duration
	// Progress says how the step stands. With it, Within counts from the last change of done.
	Progress func() (done uint64, text string)
}

// Plan is what a setup prepares a server for.
type Plan struct {
	Group string
	// Program is solevip's path; the unit asks it for the role before the server starts.
	Program string
	// RunDir, File and Node are the daemon's. With them the unit can demote the server before it
	// stops, even when the daemon doesn't run.
	RunDir, File, Node string
	// Data says that this is the server with the data. The other gets a copy, and with it the accounts.
	Data bool
	// Managed says that the ledger names a primary. Then only the daemon may promote this server, and
	// what makes it start read-only is never taken back.
	Managed bool
	// Replaced says that a copy follows. Its start brings the settings into force, so no step
	// restarts the server.
	Replaced bool
	// Kept says that this replica is to keep its data. The setup refuses one that lacks the
	// replication account, and can't receive it.
	Kept bool
	// Widen says that the server must listen on all addresses, behind solevip's filter. That also
	// applies to a server that listens only on loopback.
	Widen bool
	// ID is the server_id: another one on each node. Zero: the server keeps its own, or gets one made from its machine's id.
	ID uint32
}

// Content is one database of a server.
type Content struct {
	Name  string `json:"name"`
	Bytes uint64 `json:"bytes"` // as the server estimates it
}

// ErrStillWaits refuses to detach a replica while the primary's commits would wait for it for ever.
var ErrStillWaits = errors.New("the primary's commits still wait for this server: run solevip db detach on the primary first")

// PromoteStep makes the primary writable for [Installer.Detach]. The server is read-only if no node
// held the group, or if it was started by hand since.
func PromoteStep(s Lifecycle) Step {
	return Step{Text: "make the server writable", Do: func(ctx context.Context) error {
		switch state := AwaitAnswer(ctx, s); {
		case !state.Up:
			return errors.New("the database server is not responding")
		case state.Writable: // the keeper promoted it since the plan was made; CatchUp would demote it
			return nil
		}
		if _, err := s.CatchUp(ctx); err != nil {
			return err
		}
		return s.Promote(ctx, false)
	}}
}

// answerWithin is how long a busy server may take to respond.
const answerWithin = 10 * time.Second

// AwaitAnswer checks a server until it responds, for 10 s at most, and returns the last check. It is for
// steps that would harm a primary: a single check gives up after a second, and then shows a busy
// server as not writable.
func AwaitAnswer(ctx context.Context, s Probe) dbstate.State {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	for {
		if state := s.Check(ctx); state.Up || !sleep.For(ctx, control.CheckEvery/10) {
			return state
		}
	}
}
