// Package database protects the data behind a group: every write that a client saw committed
// survives any single failure, and at no time do two servers accept writes.
//
// A [Server] is the one on this node; there is a driver below for each kind. It performs single steps,
// and knows nothing of leases. A [Keeper] checks the server, passes what it finds to the state machine
// in internal/control, and performs the machine's actions.
//
// The ledger records who has every acknowledged write (arbiter.Data). So a standby is added on the
// server first, and dropped in the ledger first.
//
// Released names say Writer for the primary, Partner for its synchronous standby, Open for promote,
// Close demotes the server, and ends all sessions that could write. Afterwards no commit is
// acknowledged. If ctx expires first, Close kills the server, and an error means that it may still
// run. A cancelled ctx kills nothing. With patient, running writes may finish, nothing is killed,
// and an error means that the server is not demoted.
package database

import (
	"context"
	"errors"
	"io"
)

// Server is the database server on this machine. Every method may be repeated, and returns soon after ctx
// ends. Those that change something are never called side by side; Look is, at any time.
//
// It is the least that a [Keeper] works with. The whole contract of a kind that solevip ships is in
// internal/db/dbdriver/contract.go.
type Server interface {
	// Look changes nothing, and answers even when the server hangs or is down: then with Up false, and
	// a problem that says why. It takes a second at most.
	Look(ctx context.Context) State
	// Start starts a server that is down. It comes up read-only.
	Start(ctx context.Context, role Role) error
	// Pair makes replication synchronous, and returns when the standby has all earlier commits.
	// While the standby is far behind, it fails and no commit waits. After other errors commits may
	// wait.
	Pair(ctx context.Context, partner Peer) error
	// Unpair makes replication asynchronous, and releases waiting commits. The ledger agrees first.
	Unpair(ctx context.Context) error
	// Complete stops receiving, applies all that was received, and leaves the server read-only. It
	// fails rather than skip a transaction, and returns the state and incarnation of that moment.
	Complete(ctx context.Context) (State, error)
	// Open promotes the server. With wait, a commit ends only when a replica has it.
	Open(ctx context.Context, wait bool) error
	// Close accepts no writes any more, and ends all sessions that could write. After it no write is acknowledged, by nobody.
	// What can't be closed before ctx ends is killed, and an error says that it may still run. A cancelled ctx
	// kills nothing. With patient, writes that have
	// begun may end by themselves, nothing is killed, and an error says that it is not closed: then Reopen takes back what was done.
	Close(ctx context.Context, patient bool) error
	// Reopen undoes Close, unless the server has ended since.
	Reopen(ctx context.Context) error
	// Kill ends the server at once, whatever it does.
	Kill(ctx context.Context) error
	// Follow makes it a read-only replica; with partner it acknowledges what it receives. It may
	// save and remove unacknowledged commits. It keeps other errant transactions, and returns an
	// [*Extra].
	Follow(ctx context.Context, writer Peer, partner bool) error
	// Send writes a copy of all data, for [Server.Replace] on another machine. The server goes on working.
	Send(ctx context.Context, to io.Writer) error
	// Replace installs a copy, and starts the server read-only. The old data stay until the copy is
	// complete, and come back if it is not.
	Replace(ctx context.Context, from io.Reader) error
}

// Role is what a server that starts will be, as far as the ledger knows.
type Role int

// The roles. As a Replica the server gives up by itself what it has committed and no replica
// acknowledged, as far as it can; as a Writer it keeps that.
const (
	Unknown Role = iota
	Writer
	Replica
)

// ErrNotSetUp says that a server has no account for replication. It gets one from db init: the
// first server by a statement, the others with their copy.
var ErrNotSetUp = errors.New("the replication account doesn't exist on this server yet; run solevip db init on the primary first, then on each replica")

// ErrNotInForce says that [Server.Pair] has set the wait, and that the server hasn't applied it yet.
// The wait stays set, so that a later Pair finds it in force.
var ErrNotInForce = errors.New("synchronous replication takes effect when the running checkpoint has finished")
