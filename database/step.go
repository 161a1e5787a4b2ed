package database

import (
	"context"
	"errors"
	"time"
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
	// RunDir, File and Node are the daemon's. With them the unit can close the server before it
	// stops, even when the daemon doesn't run.
	RunDir, File, Node string
	// Data says that this is the server with the data. The other gets a copy, and with it the accounts.
	Data bool
	// Managed says that the ledger names a writer. Then only the daemon may open this server, and
	// what makes it start closed is never taken back.
	Managed bool
	// Replaced says that a copy follows. Its start brings the settings into force, so no step
	// restarts the server.
	Replaced bool
	// ID is the server_id: another one on each node. Zero: the server keeps its own, or gets one made from its machine's id.
	ID uint32
}
