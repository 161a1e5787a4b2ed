package db_test

import (
	"context"
	"database/sql"
	"net"

	"github.com/solevip/solevip/test/kit/lab"
)

// engine is a kind of database server, as the bed uses and judges it. To put another kind to the
// same scenarios, write one more.
type engine interface {
	// missing says why it can't run here, or nil.
	missing() error
	// install makes the data of a new server, which all servers of a bed begin with, in a
	// directory.
	install(dir string) error
	// furnish writes what a machine has beside the data: settings, and the program that starts and
	// stops the server.
	furnish(dir string, n lab.Node) error
	// promise are the settings that the promise rests on, as docs/databases.md has them.
	promise() string
	// optional are the further settings that the options of a bed ask for.
	optional(options) string
	// mapping is the group's database in solevip's file, without who starts it.
	mapping() string
	// open makes connections of a user by a function that dials.
	open(user string, dial dialer) *sql.DB
	// port is where it listens for others.
	port() string
	// socket is where the server of a machine listens for local clients, below the machine's own
	// directory.
	socket() string
	// pidFile has its process, in the same place.
	pidFile() string
	// logFile is what it tells administrators, in the same place.
	logFile() string
	// aloneOptions start it open to a local administrator alone.
	aloneOptions() []string
	// say is what somebody types to have something happen.
	say(what phrase) []string
	// readLog is the command of a backup tool that keeps reading the log of a server into a directory.
	readLog(b *bed, primary, dir string) []string
	// followAndAnswer has a started copy of the data replicate from the primary by hand, with an
	// identity of its own, and acknowledge what it receives.
	followAndAnswer(b *bed, primary string) []string
	// backupTools are those of one bed in the production profile.
	backupTools() backupTools
	// refuses reports whether an error is the answer of a server that takes no writes, or that
	// doesn't run.
	refuses(err error) bool
}

type dialer func(context.Context) (net.Conn, error)

// phrase is something that is said to a server, in other words to each kind.
type phrase int

const (
	accounts          phrase = iota // users for the clients, and what they write to
	promoteByHand                   // clients may write, before anybody manages the server
	answer                          // a replica acknowledges what it receives
	waitAndOpen                     // commits wait for that, and clients may write
	whoAreYou                       // the name of the server's node
	closed                          // 1 when clients can't write
	holdApplier                     // what is received isn't applied any more
	freeApplier                     // it is again
	bounceCopy                      // replication stops and starts
	spoilReplica                    // a row that the writer will insert, too
	spoilPrimary                    // that row
	fixReplica                      // the row is gone, and the applier works again
	waitOff                         // commits don't wait for the partner any more
	waitBriefly                     // they wait for a second
	slowWrite                       // a write that takes long
	slowRead                        // a read that does
	backup                          // the lock of a backup, for long
	prepare                         // a transaction that is prepared, and left so
	settle                          // it is committed
	secretWrite                     // a write by an administrator, past what closes the server to clients
	purgeLogs                       // the log no longer reaches back
	copyByHand                      // the second member replicates from the first, as somebody once set it up
	resumeCopy                      // a started backup of a replica goes on replicating, and acknowledges
	stopAnswering                   // a replica receives, and acknowledges nothing
	delayApplier                    // what is received is applied an hour later
	blockApplier                    // a lock that the applier waits for, for long
	meetBlock                       // a write that needs that lock
	filterOn                        // a replica leaves out the clients' table
	filterOff                       // it doesn't any more
	syncOff                         // commits aren't synced to the disk
	syncOn                          // they are again
	synced                          // 1 when they are
	clientsDontWait                 // all accounts are set not to wait for the partner
	tolerateLogErrors               // the server goes on when it can't write its log
	rotateLog                       // the log goes on in a new file
	lockHeartbeat                   // a lock that the heartbeat waits for, for long
	heartbeatNumber                 // of the newest one that the server has
)
