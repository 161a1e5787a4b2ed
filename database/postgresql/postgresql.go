// Package postgresql drives the PostgreSQL server on this machine, 13 to 18, as a
// [database.Server]. It owns the statements, their order within a step, and their time limits. It
// doesn't decide when a step comes, and knows nothing of leases.
//
// Commits wait for a replica by synchronous_standby_names, which never times out. What differs from
// what one would expect of a server, and shapes this package:
//
//   - A running primary can't be made read-only: any session may set default_transaction_read_only
//     back. So a closed server is a standby, or it is stopped. Every start is one as a standby, and
//     only [Server.Open] promotes it. To close a writer is to stop it, and to open one is to begin
//     a new timeline.
//   - Data can't follow another server past the point where the two logs parted. pg_rewind takes
//     them back to it. That is only done where the commits behind that point waited for the
//     present writer, and after they were kept beside the data.
//   - A rewind that breaks off ruins the data. Then the server doesn't start any more, until it has
//     a new copy.
//   - What a standby acknowledged is on its disk, so its life lasts as long as its data, and not
//     only as long as its process.
//   - The server knows its partner only by a name, which any standby may give itself. So the partner's
//     password is kept out of its copies, and each connection is checked with the members' servers.
//   - A commit whose wait is cancelled is acknowledged, with a warning. No setting prevents that.
//
// This package keeps the steps and their order. The packages below internal have what the steps are
// made of: pgsql the sessions, replstate and standbys the server's state, datadir and autoconf its
// files, install its programs, and wal, localwal and waldump its WAL.
package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/backlog"
	"github.com/solevip/solevip/database/postgresql/internal/commits"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/inquiry"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/database/postgresql/internal/logins"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/tablespace"
	"github.com/solevip/solevip/proc"
)

// Options say where the server is. What is empty is found.
type Options struct {
	Socket string // directory of the unix socket
	Data   string // directory of the data
	Port   uint16
	Unit   string // of systemd; postgresql@15-main on Debian
	// Control is a program that starts and stops the server where there is no systemd: it is called
	// as "start", and starts the server in the background.
	Control string
	// Programs is the directory of pg_rewind and the others.
	Programs string
	// User is the server's own, who needs no password on a unix socket.
	User     string
	Password string
	// Account says who the members are, and how they share the replication password. It may be nil.
	Account *accounts.Options
	Log     *slog.Logger
}

// Server is the PostgreSQL server on this machine.
type Server struct {
	o         Options
	owner     proc.User // as whom its programs run
	uid       int
	ownerName string
	programs  *install.Programs

	// A step or a heartbeat may wait for long, so each has its own connection. So has the meter, which
	// must not wait, unless the server is full.
	steps, beats, watch, polls *pgsql.Pool
	peers                      kept.Peers
	logins                     logins.Probe
	looks                      looks

	meter meter

	accounts  *accounts.Store
	accepting sync.Mutex // one change of the account's rules and files at a time

	tending sync.WaitGroup
	end     context.CancelFunc // of what goes on beside the steps
	ctx     context.Context

	mu     sync.Mutex
	expect database.Expected
	survey survey

	census     inquiry.Inquiry[standbys.Census]
	nameCheck  inquiry.Inquiry[nameCheck]
	logical    inquiry.Inquiry[writersSlots]
	exemptions settings.Exemptions
	doubt      standbys.Doubt

	commits     commits.Watch
	beating     atomic.Uint32                   // the process that commits a heartbeat now, or 0
	ran         atomic.Bool                     // the last look found a postmaster
	endsAtCrash atomic.Pointer[postmaster.Life] // as last seen; nil without restart_after_crash off

	handedOver atomic.Pointer[local.Process] // the postmaster that a planned move has stopped; nil after a start

	onTrial atomic.Bool // see [local.Exchange.OnTrial]
	rewinds atomic.Bool // the data are being rewound, and so only look ruined
	spaces  tablespace.Watch

	releasing releasing
	backlog   backlog.Watch
	torn      replstate.TornWatch
	lowering  atomic.Bool // see [Server.lowerLimits] and [Server.restartWithoutArchive]
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Control != "" {
		if err := proc.Check(o.Control); err != nil {
			return nil, fmt.Errorf("control of PostgreSQL: %w", err)
		}
	}
	if err := o.find(); err != nil {
		return nil, err
	}
	if !filepath.IsAbs(o.Socket) || !filepath.IsAbs(o.Data) {
		return nil, errors.New("socket and data directory of PostgreSQL: write absolute paths")
	}
	s := &Server{o: o, accounts: accounts.Open(o.Account, o.Data)}
	var err error
	if s.uid, _, err = local.Owner(o.Data); err != nil {
		return nil, fmt.Errorf("data directory of PostgreSQL: %w", err)
	}
	owner, err := user.LookupId(strconv.Itoa(s.uid))
	if err != nil {
		return nil, fmt.Errorf("owner of %s: %w", o.Data, err)
	}
	if s.owner, err = proc.LookUpUser(owner.Username); err != nil {
		return nil, err
	}
	s.o.User, s.ownerName = cmp.Or(o.User, owner.Username), owner.Username
	s.makePools()
	s.logins.Server, s.logins.Login = s.kernel(), s.endpoint().TryLogin
	s.programs = install.New(install.Options{Data: s.data(), Dir: o.Programs, Owner: s.owner, Unit: o.Unit, NoSystemd: o.Control != ""})
	s.programs.Dir() // it remembers them, and a copy may come before the first look
	s.ctx, s.end = context.WithCancel(context.Background())
	return s, nil
}

// find fills in where Debian's packages and those of the PostgreSQL project have things.
func (o *Options) find() error {
	if o.Data == "" {
		if o.Data = install.DataOf(o.Unit); o.Data == "" {
			return errors.New("there is no PostgreSQL server in the usual places, or more than one: write its data directory and its unit")
		}
	}
	o.Unit = cmp.Or(o.Unit, install.UnitOf(o.Data))
	o.Socket = cmp.Or(o.Socket, "/run/postgresql")
	o.Port = cmp.Or(o.Port, 5432)
	return nil
}

func (s *Server) data() datadir.Dir        { return datadir.Dir(s.o.Data) }
func (s *Server) autoconf() autoconf.File  { return autoconf.In(s.data()) }
func (s *Server) limits() limits.Overrides { return limits.Of(s.data(), s.programs) }

func (s *Server) access() access.Rules {
	return access.Rules{Data: s.data(), Accounts: s.accounts, Server: s.endpoint()}
}

// Stop closes the connections. The server runs on.
func (s *Server) Stop() {
	s.end()
	s.tending.Wait()
	s.peers.Close()
	for _, l := range s.pools() {
		l.Close()
	}
}

// Environment implements what a server's unit is told before it starts: nothing, as each start is
// one as a standby.
func (*Server) Environment(database.Role) string { return "" }
