package postgresql

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"strconv"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/internal/host/proc"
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

// Server is the PostgreSQL server on this machine, as a [database.Driver].
type Server struct {
	*probe
	*process
	*role
	*replication
	*seeder
	*installer
	*rehearser

	pg    *instance
	conns *connections
	lanes []*runner.Lane // all background work
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	at, err := locate.PostgreSQL.Complete(locate.Place{Unit: o.Unit, Data: o.Data, Socket: o.Socket, Port: o.Port}, o.Control)
	if err != nil {
		return nil, err
	}
	o.Unit, o.Data, o.Socket, o.Port = at.Unit, at.Data, at.Socket, at.Port
	pg := &instance{o: o, editing: make(chan struct{}, 1)}
	if _, err := os.Stat(o.Data); err != nil {
		return nil, fmt.Errorf("data directory of PostgreSQL: %w", err)
	}
	if pg.uid, _, err = confine.To(o.Data).IDs(); err != nil {
		return nil, fmt.Errorf("data directory of PostgreSQL: %w", err)
	} else if pg.uid == 0 { // files in it name the programs that run as its owner
		return nil, fmt.Errorf("the data directory %s belongs to root: give it to PostgreSQL's user", o.Data)
	}
	owner, err := user.LookupId(strconv.Itoa(pg.uid))
	if err != nil {
		return nil, fmt.Errorf("owner of %s: %w", o.Data, err)
	}
	if pg.owner, err = proc.LookUpUser(owner.Username); err != nil {
		return nil, err
	}
	pg.o.User, pg.ownerName = cmp.Or(o.User, owner.Username), owner.Username
	pg.programs = install.New(install.Options{Data: pg.data(), Dir: o.Programs, Owner: pg.owner, Unit: o.Unit, NoSystemd: o.Control != ""})
	pg.programs.Dir() // caches the directory, since a rebuild may come before the first check
	return assemble(pg), nil
}

// assemble builds the parts. Each uses only those before it.
func assemble(pg *instance) *Server {
	store, reads := accounts.Open(pg.o.Account, pg.o.Data), new(runner.Lane)
	conns := newConnections(pg, store)
	lifecycle := &lifecycle{pg: pg}
	replicas := &replicas{conns: conns, reads: reads}
	userSlots := conns.newSlotSyncer(reads)
	names := &syncConfig{pg: pg, conns: conns}
	archive := &archive{pg: pg, conns: conns}
	account := &account{pg: pg, conns: conns, accounts: store}
	tls := &encryption{pg: pg, conns: conns, accounts: store, reads: reads}

	s := &Server{pg: pg, conns: conns, rehearser: newRehearser(pg, conns)}
	s.probe = &probe{
		pg: pg, conns: conns, lifecycle: lifecycle, replicas: replicas, archive: archive, slots: userSlots,
		account: account, reads: reads,
	}
	s.probe.logins.Server, s.probe.logins.Login = pg.kernel(), s.probe.tryLogin
	s.process = &process{pg: pg, conns: conns, lifecycle: lifecycle}
	s.role = &role{pg: pg, conns: conns, lifecycle: lifecycle, sync: names, archive: archive, process: s.process}
	s.role.replicas, s.role.slots = replicas, userSlots
	rewinder := &rewinder{pg: pg, conns: conns, lifecycle: lifecycle, replicas: replicas, archive: archive, process: s.process}
	rewinder.slots = userSlots
	s.replication = &replication{
		pg: pg, conns: conns, replicas: replicas, sync: names, archive: archive, slots: userSlots,
		account: account, role: s.role, rewinder: rewinder, accounts: store,
	}
	s.seeder = &seeder{pg: pg, conns: conns, probe: s.probe, process: s.process}
	s.installer = &installer{pg: pg, conns: conns, account: account, probe: s.probe, process: s.process, role: s.role, accounts: store}
	s.installer.server = struct {
		*probe
		*rehearser
		*process
		*role
	}{s.probe, s.rehearser, s.process, s.role}
	s.probe.tls, s.replication.tls, s.installer.tls = tls, tls, tls
	s.lanes = []*runner.Lane{&names.releases, reads, &archive.retries, &s.role.checkpoints}
	return s
}

// Stop ends the background work, and closes the connections. The server keeps running.
func (s *Server) Stop() {
	for _, lane := range s.lanes {
		lane.Close()
	}
	s.probe.slots.Close()
	s.conns.peers.Close()
	for _, pool := range s.conns.pools() {
		pool.Close()
	}
}

// PID is the number of the postmaster's process, or 0 if none runs. It needs no connection.
func (s *Server) PID() int { return s.pg.postmaster().ID }

// Abilities are none. Follow rewinds a former primary, a demotion shuts the server down, and the log
// can't be switched off.
func (*Server) Abilities() database.Abilities { return database.Abilities{} }
