// Package mysqlbase has what the adapters of MariaDB and MySQL share: connections, the server's
// process and unit, solevip's own schema, scheduled events, and the replacement of the data. It
// knows nothing of GTIDs or of how commits wait: the two servers differ there.
package mysqlbase

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlclients"
	"github.com/solevip/solevip/database/internal/mysqldelay"
	"github.com/solevip/solevip/database/internal/mysqlverify"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/signals"
	"github.com/solevip/solevip/database/internal/trust"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
)

// Options say where the server is. What is empty is found.
type Options struct {
	Socket string // unix socket
	Data   string // directory of the data
	Port   uint16 // on which the partner's replica connects
	Unit   string // of systemd
	// Control is a program that starts and stops the server where there is no systemd. It is called
	// as "start OPTION..." and starts the server in the background, with these options added to its
	// command line, or as "stop".
	Control string
	// User is root, and needs no password on a unix socket.
	User     string
	Password string
	// RoleFile is the environment file that MariaDB's unit reads before it starts the server.
	RoleFile string
	// Settings is the file that the setup writes, in a directory that the server reads. With a
	// Control there may be none.
	Settings string
	// HasBackup says that rebuilds use a rebuild_command, so they need no base backup of this server.
	HasBackup  bool
	Unfenced   bool // a former primary may still run after a failover
	VerifyPort bool // refuse a server that doesn't listen on Port; otherwise Port may be a proxy's
	// Account says who the members are, and how they share the replication password. It may be nil.
	Account *account.Options
	Log     *slog.Logger
}

// Kind is what differs between the two servers here.
type Kind struct {
	Name      string
	Locator   locate.Kind
	TimeLimit string   // the session variable that limits the time of a statement
	Sections  []string // the arguments with which my_print_defaults prints the server's options
	// Member is the user that exists for the members' addresses alone, with its Privileges.
	Member, Privileges string
	TakesHashes        bool // an account can be made from the hash of mysql_native_password
	// LoginSettings selects init_connect as "statement", and offline_mode as "offline". InitUnsaved
	// returns a row if the value of init_connect was set by SQL, and not persisted.
	LoginSettings, InitUnsaved string
	// OffersTLS returns a row if the server does. UnblockHosts lifts its blocks.
	OffersTLS, UnblockHosts string
	Dialect                 mysqlclients.Dialect
	// VerifiesOnlyByAddress says that a replica requires TLS only if it checks the certificate's address.
	VerifiesOnlyByAddress bool
}

// Host is the process of a server on this machine, and the connections to it.
type Host struct {
	roster
	Rebuilder *Rebuilder
	Trust     *trust.Peers
	Delay     *mysqldelay.Memory

	kind    Kind
	o       *Options
	kept    *kept
	lanes   lanes
	room    room
	remotes remotes
	meter   meter
	stalls  stalls
	tables  runner.Cache[tableCount]
	login   loginCheck
	source  *mysqlverify.Source
	watcher signals.Watcher

	accounts  *account.Store
	accepting sync.Mutex // one change of the accounts at a time

	asksSource   atomic.Bool // for its certificate, which the replica has refused
	reconnection reconnection
	unfinished   atomic.Int64                       // probes whose login the other server may have counted as a failure
	stopLifting  atomic.Pointer[context.CancelFunc] // ends the last [Host.LiftBlocks]

	mu             sync.Mutex
	process        local.Process            // the server, as it answered last
	activated      bool                     // systemd made the socket that answered last
	known          local.Process            // the last one that was met or killed
	own            map[string]local.Process // our sessions, by number, and in which life of the server
	fullAt, slowAt time.Time                // when a look last found the connections used up, and logins slow
}

// New finds the server, and completes the options. The server needn't run.
func New(kind Kind, o *Options) (*Host, error) {
	o.User = cmp.Or(o.User, "root")
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	at, err := kind.Locator.Complete(locate.Place{Unit: o.Unit, Data: o.Data, Socket: o.Socket, Port: o.Port}, o.Control)
	if err != nil {
		return nil, err
	}
	o.Unit, o.Data, o.Socket, o.Port = at.Unit, at.Data, at.Socket, at.Port
	if err := confine.To(o.Data).Check(); err != nil {
		return nil, err
	}
	h := &Host{kind: kind, o: o, accounts: account.Open(o.Account, o.Data), own: map[string]local.Process{}}
	h.kept, h.lanes, h.remotes.parked = newKept(h.logIn, h.exited), newLanes(), map[string]*link{}
	h.watcher.IsMariaDB = kind.Name == "MariaDB"
	h.Rebuilder, h.Trust = &Rebuilder{host: h}, trust.Open(o.Account, h.accounts, o.Data, o.Log)
	h.source, h.Delay = h.newSource(), mysqldelay.Open(o.Data)
	return h, nil
}

// Disconnect closes the connections. The server runs on.
func (h *Host) Disconnect() {
	h.source.Close()
	h.stalls.lane.Close()
	h.putBack(context.Background())
	h.leavePlaces()
	h.kept.close()
	h.remotes.closeIdle(0)
}

// RecordDelay remembers the delay that a complete check has found.
func (h *Host) RecordDelay(s dbstate.State) {
	if err := h.Delay.Record(s); err != nil {
		h.o.Log.Warn("the replica's delay was not saved; set it again if a rebuild loses it", "err", err)
	}
}
