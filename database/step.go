package database

import "context"

// Step is one thing that a setup does. It can be shown before it is done.
type Step struct {
	Text string // one line: what changes, and where
	Do   func(context.Context) error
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
	// ID is the server_id: another one on each node. Zero: the server keeps its own, or gets one made from its machine's id.
	ID uint32
}
