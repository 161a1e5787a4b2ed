// Package database keeps the promise of the data behind a group: every write that a client was told
// is committed is there after any single failure, and at no time do two servers accept writes.
//
// A [Server] is the one on this machine; there is a package below for each kind. It does single steps, and
// knows nothing of leases. In which order they come is decided here, and who has every acknowledged
// write is agreed in the ledger (arbiter.Data): to add a partner, the server waits for it first, and then
// the ledger says so; to go on alone, the ledger says so first, and then the server stops waiting.
package database

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/solevip/solevip/internal/db/lag"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/private"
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
	// Start starts a server that is down. It comes up closed.
	Start(ctx context.Context, role Role) error
	// Pair makes commits wait for the partner. It returns when the partner has all that was committed
	// before; with an error the wait may be on or off. While the partner is far behind it fails, and
	// has nobody wait.
	Pair(ctx context.Context, partner Peer) error
	// Unpair lets commits end alone, those that wait, too. The ledger must say so first.
	Unpair(ctx context.Context) error
	// Complete stops receiving, applies everything that was received, and leaves the server closed. It
	// fails rather than leave something out. The state that it returns is as of then, with the life in
	// which all of that happened.
	Complete(ctx context.Context) (State, error)
	// Open accepts writes. With wait they end only when a replica has them.
	Open(ctx context.Context, wait bool) error
	// Close accepts no writes any more, and ends all sessions that could write. After it no write is acknowledged, by nobody.
	// What can't be closed before ctx ends is killed, and an error says that it may still run. A cancelled ctx
	// kills nothing. With patient, writes that have
	// begun may end by themselves, nothing is killed, and an error says that it is not closed: then Reopen takes back what was done.
	Close(ctx context.Context, patient bool) error
	// Reopen takes a Close back, as long as the server wasn't killed.
	Reopen(ctx context.Context) error
	// Kill ends the server at once, whatever it does.
	Kill(ctx context.Context) error
	// Follow makes it a replica of the writer, closed; a partner acknowledges what it receives. If it has
	// what the writer lacks, it changes nothing and returns an [*Extra].
	Follow(ctx context.Context, writer Peer, partner bool) error
	// Send writes a copy of all data, for [Server.Replace] on another machine. The server goes on working.
	Send(ctx context.Context, to io.Writer) error
	// Replace replaces the data by a copy, and starts the server with it, closed. The old data stay until the
	// copy is complete, and come back if it is not.
	Replace(ctx context.Context, from io.Reader) error
}

// Trimmer is a [Server] that can't find out by itself which of its commits were never acknowledged.
type Trimmer interface {
	// Trim is called before a former writer starts, with the position at which its partner took over.
	// It discards what the server has beyond that, as far as it safely can.
	Trim(ctx context.Context, fork string) error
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

// Peer is another node's server.
type Peer struct {
	Node    string
	Address netip.AddrPort
}

// State is how a server stands.
type State struct {
	// Up says that it answers on a connection that solevip keeps. Logins may be slow or refused.
	Up       bool
	Writable bool // by clients
	// Life is a text that changes when the server may have forgotten what it acknowledged as a replica. It holds
	// neither spaces nor control characters.
	Life string
	// Copy identifies this copy of the data: one word that stays through restarts and rewinds, and
	// changes when the files are replaced or restored. It is "" where that isn't known.
	Copy string
	// Position is the end of its log, in the words of the server.
	Position string
	// Received changes whenever a replica receives something, also while it applies nothing.
	Received string
	// Source is whom it follows, or invalid; Connected says that it receives, Applying that it applies.
	Source    netip.AddrPort
	Connected bool
	Applying  bool
	Replay    Replay
	// Acknowledges says that its source may wait for it: see [Server.Follow].
	Acknowledges bool
	// Lag is how far it is behind its source, or negative where that isn't known.
	Lag time.Duration
	// Waits says that commits wait for a replica exactly as solevip set it, Waiting how many do now.
	Waits   bool
	Waiting int
	// Answering are the replicas whose acknowledgement ends a commit, by address. A member that was
	// proved to connect from another address is listed with that of its [Peer].
	Answering []netip.Addr
	// Unsure says why commits may have ended that the partner lacks, until it has confirmed them; which
	// lock the applier waits for; or which part of the state could not be read.
	// The partner stays, and isn't shown as able to take over.
	Unsure   string
	Version  string
	Problems []Problem
	// FullDisk is a directory of the data or the log whose disk has no room left, or "". It is also
	// set while the server is down.
	FullDisk string
	// Backup names a session on a replica whose lock lets the applier work, but would have to be
	// ended for the server to open.
	Backup string
	// Process is set while it isn't up.
	Process Process
	// LockedOut says that it isn't up only because it rejects solevip's login. It may serve clients.
	LockedOut bool
	// Hangs says that the process runs and provably accepts no client, although old sessions may go on.
	Hangs bool
	// Exiting says that the process runs no more of its code, and that the kernel is taking it down.
	// It has crashed as far as clients are concerned, and can't be started yet.
	Exiting bool
	// Stall is set on a writer while a heartbeat is under way.
	Stall Stall
	// Commits changes whenever a write was committed, and never without one. It is "" where that
	// isn't known.
	Commits string
	// Log is the position that db status shows. It is nil unless this look has read it.
	Log *lag.Position
}

// Problem is something about a server that people should know.
type Problem struct {
	Text   string // one line
	Remedy string // what to change, or the words that lead up to Command; may be empty
	// Breaks says that a take-over could lose an acknowledged write, or fail, while it lasts. On the
	// writer or on its partner that ends the partnership.
	Breaks bool
	// Gap says that it breaks the promise by leaving writes out of the writer's log, or out of this
	// replica. A replica that was affected needs a new copy before it is a partner again.
	Gap bool
	// Warns says that it needs a human, although it doesn't break the promise.
	Warns bool
	// Mendable says that [Prover.Mend] corrects it.
	Mendable bool
	// LostByMove says that a move to this server loses something other than writes. A switchover is refused.
	LostByMove bool
	// Kept says that it names what solevip removed from the server, and kept beside the data.
	Kept bool
	// Private is the server's own message, where that may quote rows or statements. Text never does.
	Private private.Text
	// Code names the kind of fault; docs/problems.md lists the codes.
	Code problem.Code
	// Command works when it is pasted into a shell on the server's node; it may be empty.
	Command string
	// Verb is the one of solevip db that is the next step, such as "init". A server doesn't know its
	// group, so the keeper makes Command of it.
	Verb string
}

// Advice is the remedy with its command.
func (p Problem) Advice() string {
	p = p.of("GROUP")

	return problem.Problem{Remedy: p.Remedy, Command: p.Command}.Advice()
}

// of is the problem with its command for a group.
func (p Problem) of(group string) Problem {
	if p.Verb != "" && p.Command == "" {
		p.Command = problem.Solevip("db", p.Verb, group)
	}
	return p
}

// Extra is what this server has committed and the writer lacks.
type Extra struct {
	Positions string // in the words of the server
	Detail    string // how many, and in which tables; everybody may read it
	// Rows are the first of their rows or statements.
	Rows private.Text
	// Unacknowledged says that the former writer sent them all, and that its partner never confirmed one.
	// The keeper sets it for a [Renewer].
	Unacknowledged bool
}

func (e *Extra) Error() string {
	return fmt.Sprintf("the server has errant transactions (%s): %s", e.Positions, e.Detail)
}

// ErrNotSetUp says that a server has no account for replication. It gets one from db init: the
// first server by a statement, the others with their copy.
var ErrNotSetUp = errors.New("the replication account doesn't exist on this server yet; run solevip db init on the primary first, then on each replica")

// ErrNotInForce says that [Server.Pair] has set the wait, and that the server hasn't applied it yet.
// The wait stays set, so that a later Pair finds it in force.
var ErrNotInForce = errors.New("synchronous replication takes effect when the running checkpoint has finished")
