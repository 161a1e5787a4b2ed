// Package database manages the replicated database behind a group of addresses. Every commit that a
// client saw acknowledged survives any single failure, and two servers never acknowledge commits at
// the same time. Without a power fence, a former primary may still accept a write, but the commit
// waits for a standby that has left. The manual's docs/safety.md lists the assumptions and
// exceptions.
//
// A [Server] is the database server on this node. It performs single steps, and knows nothing of
// leases. The packages mariadb, mysql and postgresql implement it, and so can you. Optional
// interfaces, such as [Prover] and [Meter], enable further checks.
//
// A [Keeper] checks the server, decides on the next step, and performs it. Create one with
// [NewKeeper], keep [Keeper.Run] running, and pass it each change of the ledger with [Keeper.Tell].
// Call [Keeper.Promote] before the addresses come up, and [Keeper.Demote] before you release the
// group. The keeper renews no lease and fences no node.
//
// The ledger records which servers have every acknowledged commit, in [arbiter.Data]. So a standby
// is added on the server first, and removed in the ledger first.
//
// Some exported names use older words: Writer for the primary, Partner for its synchronous standby,
// Open for promote, Close for demote, and Look for check.
package database

import (
	"context"
	"errors"
	"io"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// Server is the database server on this machine. Every method may be repeated, and returns soon after ctx
// ends. Those that change something are never called side by side; Look is, at any time.
//
// It is the least that a [Keeper] works with. The whole contract of a kind that solevip ships is in
// internal/db/dbdriver/contract.go.
type Server interface {
	// Look changes nothing, and answers even when the server hangs or is down: then with Up false, and
	// a problem that says why. It takes a second at most.
	Look(ctx context.Context) dbstate.State
	// Start starts a server that is down. It comes up read-only.
	Start(ctx context.Context, role Role) error
	// Pair makes replication synchronous, and returns when the standby has all earlier commits.
	// While the standby is far behind, it fails and no commit waits. After other errors commits may
	// wait.
	Pair(ctx context.Context, partner dbstate.Peer) error
	// Unpair makes replication asynchronous, and releases waiting commits. The ledger agrees first.
	Unpair(ctx context.Context) error
	// Complete stops receiving, applies all that was received, and leaves the server read-only. It
	// fails rather than skip a transaction, and returns the state and incarnation of that moment.
	Complete(ctx context.Context) (dbstate.State, error)
	// Open promotes the server. With wait, a commit ends only when a replica has it.
	Open(ctx context.Context, wait bool) error
	// Close demotes the server, and ends all sessions that could write. Afterwards no commit is
	// acknowledged. If ctx expires first, Close kills the server, and an error means that it may
	// still run. A cancelled ctx kills nothing. With patient, running writes may finish, nothing is
	// killed, and an error means that the server is not demoted; Reopen then undoes the attempt.
	Close(ctx context.Context, patient bool) error
	// Reopen undoes Close, unless the server has ended since.
	Reopen(ctx context.Context) error
	// Kill ends the server at once, whatever it does.
	Kill(ctx context.Context) error
	// Follow makes it a read-only replica; with partner it acknowledges what it receives. It may
	// save and remove unacknowledged commits. It keeps other errant transactions, and returns an
	// [*Extra].
	Follow(ctx context.Context, writer dbstate.Peer, partner bool) error
	// Send writes a copy of all data, for [Server.Replace] on another machine. The server goes on working.
	Send(ctx context.Context, to io.Writer) error
	// Replace installs a copy, and starts the server read-only. The old data stay until the copy is
	// complete, and come back if it is not.
	Replace(ctx context.Context, from io.Reader) error
	// ReadNote returns what WriteNote has kept with the present data, or nil.
	ReadNote(ctx context.Context) ([]byte, error)
	// WriteNote keeps a text with the data durably, or removes it if it is nil. The note goes and comes
	// back with the data. Both methods may run beside any step, and while the server is down.
	WriteNote(ctx context.Context, text []byte) error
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
