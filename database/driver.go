package database

import (
	"context"
	"io"
	"net/netip"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/verify"
)

// Driver controls the database server on this node. Every method may be repeated, and returns soon
// after ctx ends, unless stopping half-way would do harm, as in a rewind or a shutdown.
//
// Every driver embeds a [Verifier], and a type of its own for each of the other six parts. A method that
// a kind of server doesn't need does nothing. Where the caller must then act differently,
// [Abilities] says so.
// A step is a method that changes the server's role or data. The daemon runs one step at a time.
// But commands such as db init and db leave run beside it, each with a driver of its own.
//
// Errors, problems and log lines must contain no password, and no row or statement of a client.
// Such quotes belong in [dbstate.Problem.Private] and [Errant.Rows].
type Driver interface {
	Probe
	Verifier
	Process
	RoleChanger
	Replication
	Seeder
	Installer
	// Abilities says what this kind of server can do. The result never changes.
	Abilities() Abilities
	// Stop closes the driver's connections and ends its goroutines. The server keeps running.
	Stop()
}

// Abilities are what only some kinds of server can do.
type Abilities struct {
	// Trims says that [Seeder.Trim] removes unacknowledged commits. Otherwise Follow must remove
	// them, as PostgreSQL does by a rewind, or report them as errant.
	Trims bool
	// PreparesStop says that an orderly shutdown would acknowledge waiting commits, so the unit must
	// call [RoleChanger.PrepareStop] first.
	PreparesStop bool
	// Swaps says that a former primary can follow its successor without a restart. After a switchover
	// the two then swap their roles before clients come, so no commit is asynchronous.
	Swaps bool
	// MarksGaps says that the log can leave writes out. A backup from before such a gap would follow
	// the log without an error, so [Seeder.MarkGap] records the last gap in the data.
	MarksGaps bool
	// MayDiffer says that a replica can have other data than the primary at the same position in the
	// log. The keeper then reads [Verifier.Signals], and compares the two by itself.
	MayDiffer bool
}

// Lifecycle has the parts with which a seeder or an installer restarts its own server.
type Lifecycle interface {
	Probe
	Process
	RoleChanger
}

// Probe only reads. Its methods may run at any time, beside any step.
// Only a connection pool may briefly raise max_connections for it, to log in on a full server.
type Probe interface {
	// Check returns the server's role, replication state and problems within a second. For a server
	// that hangs or is down it returns Up false, with a problem that says why. On a primary it
	// also reports who acknowledges commits, and which tasks are due.
	Check(ctx context.Context) dbstate.State
	// Progress reports cheaply whether commits wait for the synchronous standby. It is called
	// several times a second on the primary, and never beside itself.
	Progress(ctx context.Context) (Progress, error)
	// Sessions lists the TCP connections that have logged in, each before its client can learn of
	// that. It is called just before some calls of Progress, and when a planned move begins.
	Sessions(ctx context.Context) ([]dbstate.Session, error)
	// Places returns how many TCP connections the server can have in all: its limit for ordinary accounts,
	// less the sessions on its Unix socket. It is called while clients wait for a planned move.
	Places(ctx context.Context) (int, error)
	// Census shows the server's clients. The primary calls it every few seconds while clients come and
	// go. Without counters it is called in quick succession, to see a session of milliseconds.
	Census(ctx context.Context, withCounters bool) (dbstate.Census, error)
	// Backlog lists the sessions that wait for the standby, and the members' replication
	// connections. It is called just before Progress while the standby is behind.
	Backlog(ctx context.Context) (dbstate.Backlog, error)
	// AwaitExit returns nil when the running server process has ended. It fails if it sees none.
	AwaitExit(ctx context.Context) error
	// Stopped reports at once whether an operator stopped the service. Such a server stays down.
	Stopped() dbstate.Stop
	// LastHeartbeat reads the heartbeat row. Without one it returns zero and no error.
	LastHeartbeat(ctx context.Context) (dbstate.Heartbeat, error)
	// HasReceived reports whether this replica has the log up to such a position, applied or not.
	HasReceived(ctx context.Context, position string) (bool, error)
	// Unfinished lists the clients' work that a switchover waits for, never from a cache: each
	// transaction that has written or locked a row, a long statement that writes, and a backup. It
	// leaves out transactions that have only read, prepared ones, and solevip's own.
	Unfinished(ctx context.Context) ([]Work, error)
	// Jobs lists the backups, dumps and schema changes that run now, in any role, and never from a
	// cache. It leaves out endless streams of the log, and whatever a dead tool has left behind. It is
	// called only while a step is planned, and never beside itself.
	Jobs(ctx context.Context) ([]dbstate.Job, error)
	// Greet connects to another member's server at a VIP or node port, as a client does. On default
	// settings a success leaves no trace in that server's log or error counters.
	Greet(ctx context.Context, server dbstate.Peer, at netip.AddrPort) dbstate.Greeting
	// FeedsRewind reports whether another member's rewind is reading from this server now. A
	// switchover would interrupt it.
	FeedsRewind(ctx context.Context) (bool, error)
	// Rehearse tries out what a promotion and then the clients will use, and returns what would fail.
	// It changes no data and no setting, logs nothing for replicas, reads no table's rows, and gives
	// up on a lock. It is called every few seconds in any role, and never beside itself, so it repeats
	// costly parts only after a start or a change. Check sets [dbstate.State.Started] for it.
	// The clients are the primary's, in a stable order. Whatever would refuse one of them here is a
	// finding whose Needs is the same on every member, so that the primary's own cancels it.
	// Where that can't compare two servers' rules, the primary sets each [dbstate.Client.Terms].
	Rehearse(ctx context.Context, clients []dbstate.Client) ([]dbstate.Finding, error)
}

// Verifier serves the comparison of the members' data. Like a [Probe], it only reads, at any time.
type Verifier interface {
	// Signals reports the events since its last successful call, never from a cache. Its first call
	// reports those since the reading that returned token, and none if token is "". It is called every
	// second in any role, and twice within a switchover's pause, but never beside itself.
	Signals(ctx context.Context, token string) (dbstate.Signals, error)
	// Source returns the reader with which this server's data are compared with another member's.
	Source() verify.Source
}

// Process starts and kills the server.
type Process interface {
	// Start starts a server that is down, and waits until it answers. It must come up read-only,
	// whatever its role.
	Start(ctx context.Context, role Role) error
	// Environment returns the environment file with which systemd starts the server in a role.
	// It is "" for a server that starts alike in every role.
	Environment(role Role) string
	// OverrideLimits raises limits such as max_connections for the next start, if the server would
	// otherwise refuse to start as a standby.
	OverrideLimits(ctx context.Context) error
	// RestoreLimits undoes that after the server has read its settings.
	RestoreLimits(ctx context.Context) error
	// Shutdown stops the server in order, and returns when it has ended. It needs no new login, and
	// acknowledges no commit that waits for the standby. Stopped doesn't report that stop.
	Shutdown(ctx context.Context) error
	// Kill ends the server at once, so that it acknowledges no further commit.
	Kill(ctx context.Context) error
	// KillCommand returns the shell command with which an operator does the same, or "".
	KillCommand() string
	// TestDisks writes and syncs a block on each disk of the data and the log, and removes it. An
	// error proves that a disk is full, refuses writes, or took none before ctx ended.
	TestDisks(ctx context.Context) error
}

// RoleChanger promotes and demotes. A failover calls CatchUp, and then Promote. A switchover calls
// OpenStandbyWatch, which is no step, then Drain, and then Demote with patient. UndoDemote takes
// the last two back. CommitHeartbeat may run beside any step except CatchUp, Drain, Demote and
// Replace.
type RoleChanger interface {
	// CatchUp stops receiving and applies all of the log that was received, also before a restart
	// of the server. It fails rather than skip a transaction. It first demotes a writable server.
	// Afterwards the server is up and read-only, and the result is its state at that moment. It
	// acknowledges nothing until the next Follow, even after a restart. A source that still writes,
	// or hangs, must not keep it waiting.
	CatchUp(ctx context.Context) (dbstate.State, error)
	// Promote makes the server a writable primary. With wait, a commit ends only when a replica has it.
	Promote(ctx context.Context, wait bool) error
	// OpenStandbyWatch connects to the standby, so that the caller can wait until it has caught up.
	OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (StandbyWatch, error)
	// Flush writes dirty pages before a switchover, so that Demote takes less time. It may take
	// minutes, beside any step. The switchover goes on if it fails.
	Flush(ctx context.Context) error
	// Drain makes new transactions read-only, and waits for those that have written. It aborts
	// none. The caller keeps new connections away meanwhile. A client may be able to override it, so
	// only Demote ends all writes. If ctx ends first, the error is that of [Work.Holds].
	Drain(ctx context.Context) error
	// Demote sets the server read-only or shuts it down, and ends all sessions that could write.
	// Afterwards no commit is acknowledged, not even one that waited for the standby.
	//
	// If that fails before ctx expires, Demote kills the server; an error then means that it may
	// still run. A cancelled ctx kills nothing. With patient, running writes may finish, nothing is
	// killed, and an error means that the server is not demoted.
	Demote(ctx context.Context, patient bool) error
	// UndoDemote undoes Drain and Demote, unless the server has ended since.
	UndoDemote(ctx context.Context) error
	// StepDown is called on the former primary once its demotion can no longer be undone. It may
	// start work that shortens the next Follow, and doesn't wait for it.
	StepDown(ctx context.Context)
	// PrepareSwap is called on the successor after CatchUp, so that a replica with all of its log
	// can connect at once. The switchover goes on if it fails.
	PrepareSwap(ctx context.Context) error
	// PrepareStop demotes or kills the server before systemd stops it, through db leave.
	PrepareStop(ctx context.Context) error
	// CommitHeartbeat commits the heartbeat row like a client's write, and returns its position in
	// the log. It creates the table if needed, and writes nothing on a read-only server. It fails
	// with [ErrNotLogged] or [ErrUnconfirmed] if the standby may lack the commit.
	CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (position string, err error)
}

// Replication connects the members, and controls who acknowledges commits.
type Replication interface {
	// Expect passes on the members and the synchronous standby that the ledger names. The daemon
	// calls it soon after its start and after each change, so a Check may come first. Commands never
	// call it. It returns at once.
	Expect(dbstate.Expected)
	// Follow makes the server a read-only replica of the primary. With standby it acknowledges what
	// it receives. Follow first demotes a writable server. It may remove commits that the
	// primary lacks only if they provably waited in vain for the standby, and must save them first.
	// With any other errant transaction it keeps the data, and returns a [*Errant].
	// Only if none is left, or all are saved, does it return [dbstate.LogMissing].
	// A crash of the server during Follow must not make it skip a commit that the primary has.
	//
	// Follow also compares a replica that is connected already, and leaves a healthy one as it is.
	// With an Errant it stops the receiver, unless that is acknowledging to this primary and standby
	// is set.
	Follow(ctx context.Context, primary dbstate.Peer, standby bool) error
	// EnableSync makes replication to one standby synchronous, without a timeout. It returns when
	// that standby has all earlier commits. While the standby is far behind, EnableSync fails and
	// no commit waits. After any other error, commits may or may not wait. [ErrNotInForce] asks the
	// keeper to leave the setting in place, and to try again. [ErrNotLogged] says that the test
	// write is missing from the log, after which no replica is trusted.
	EnableSync(ctx context.Context, standby dbstate.Peer) error
	// DisableSync makes replication asynchronous, which also releases the commits that wait now.
	DisableSync(ctx context.Context) error
	// Admit lets another member log in to the replication account from the address seen. It may be
	// called at any time; [account.Store.Admit] does most of the work.
	Admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error)
	// Fix corrects the problems that Check marked as Fixable. It loses nothing, and doesn't
	// restart the server. While replication is synchronous, it releases no waiting commit.
	Fix(ctx context.Context) error
	// Upkeep performs one task, beside other tasks, heartbeats and steps. It checks the task's
	// condition again. The keeper ends all tasks before CatchUp and Demote.
	Upkeep(ctx context.Context, task dbstate.Task) error
}

// Seeder fills a replica, from the primary or from the operator's backup, and trims a former primary.
type Seeder interface {
	// Send streams a hot backup of all data, for Replace on another node.
	Send(ctx context.Context, to io.Writer) error
	// Replace installs such a stream, and starts the server read-only. The old data stay until the
	// copy is complete, and come back if it is not. Afterwards they are kept beside the new data.
	Replace(ctx context.Context, from io.Reader) error
	// Trim is called before a former primary starts. It discards the log after fork, the position at
	// which the standby took over, as far as it safely can, or saves what the server cuts by itself.
	// The server must never give the discarded positions to other commits.
	Trim(ctx context.Context, fork string) error
	// IsTail reports whether all errant transactions continue the old primary's log after fork. A
	// third member has such a tail after it applied commits that the standby never received. IsTail
	// is false where Follow removes them.
	IsTail(errant Errant, fork string) bool
	// Renew is Replace for a server with such a tail. It also saves the tail beside the data.
	Renew(ctx context.Context, from io.Reader, errant Errant, fork string) error
	// CheckReplace returns the data directory, or the setting of this server for which Replace and
	// Restore would refuse. It is no step.
	CheckReplace(ctx context.Context) (dataDir string, err error)
	// Received returns how many bytes of a copy under way are on this node's disk.
	Received() uint64
	// Describe returns, on the primary, what a backup must match. Restore gets it as JSON. It may
	// contain the replication password, so it is never shown.
	Describe(ctx context.Context) (any, error)
	// Restore is Replace with the data of rebuild_command. The old data also come back unless the
	// backup's Identify and CatchUp succeed.
	Restore(ctx context.Context, b Backup) error
	// MarkGap records in the data that the named gap lasts until now. It may run beside any step, and
	// waits for no replica.
	MarkGap(ctx context.Context, name string) error
	// ReadRemovals lists the positions of the transactions that Trim, Follow and rebuilds have removed,
	// with the time. The list outlasts the data. It is no step.
	ReadRemovals() ([]string, error)
	// AddRemoval adds a rebuild's entry to that list. It is no step.
	AddRemoval(positions string)
	// ReadNote returns what WriteNote has kept with the present data, or nil. It is no step.
	ReadNote(ctx context.Context) ([]byte, error)
	// WriteNote keeps the keeper's findings in the data directory durably, or removes them if the text
	// is nil. Replace and Restore put the note aside with the old data. It is no step.
	WriteNote(ctx context.Context, text []byte) error
}

// Installer serves db init and db detach. Its methods change nothing. The command shows each
// [Step] that they return to the operator before it runs it.
type Installer interface {
	// Contents lists the users' databases by name.
	Contents(ctx context.Context) ([]Content, error)
	// Cautions lists what Setup can't correct, and what the server loses under solevip.
	Cautions(ctx context.Context, p Plan) ([]dbstate.Problem, error)
	// Setup lists what is still missing: settings, the replication account, the systemd drop-in.
	Setup(ctx context.Context, p Plan) ([]Step, error)
	// Settings returns the settings that the members should share. The daemon also calls it, at any
	// time, to report drift.
	Settings(ctx context.Context) ([]Setting, error)
	// Logins returns what clients rely on to log in, such as the certificate that the server serves.
	// Other members ask for it too, through the daemon.
	Logins(ctx context.Context) (logincheck.Facts, error)
	// LoadKeys puts the files into force that package keycopy has given a replica. Unlike the other
	// methods it acts at once, and the daemon calls it too, after a rebuild or a rewind.
	LoadKeys(ctx context.Context, l KeyLoad) error
	// PlanAdoption lists the steps that give this server the primary's settings, without a restart.
	PlanAdoption(ctx context.Context, wanted []Setting) (Adoption, error)
	// Listening reads the server's addresses. The daemon also calls it, at any time.
	Listening(ctx context.Context) (Listening, error)
	// PlanListening lists the steps after which the server's next start listens on these addresses
	// only. They don't restart it. It may fail with [ErrNoList].
	PlanListening(ctx context.Context, addresses []string) ([]Step, error)
	// Detach lists the steps that make the server independent of solevip, without a restart.
	// Afterwards only the primary accepts writes, also after a restart, and no commit waits.
	Detach(ctx context.Context, primary bool) ([]Step, error)
}
