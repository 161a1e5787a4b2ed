package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"os/user"
	"strconv"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/keycopy"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/internal/db/confine"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/locate"
	"github.com/solevip/solevip/internal/db/logincheck"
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
	probe       *probe
	process     *process
	role        *role
	replication *replication
	seeder      *seeder
	installer   *installer
	rehearser   *rehearser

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
	logical := &logicalSlots{conns: conns, reads: reads}
	names := &syncConfig{pg: pg, conns: conns}
	archive := &archive{pg: pg, conns: conns}
	account := &account{pg: pg, conns: conns, accounts: store}
	tls := &encryption{pg: pg, conns: conns, accounts: store, reads: reads}

	s := &Server{pg: pg, conns: conns, rehearser: &rehearser{pg: pg, conns: conns}}
	s.probe = &probe{pg: pg, conns: conns, lifecycle: lifecycle, replicas: replicas, archive: archive, logical: logical, account: account, reads: reads}
	s.probe.logins.Server, s.probe.logins.Login = pg.kernel(), s.probe.tryLogin
	s.process = &process{pg: pg, conns: conns, lifecycle: lifecycle}
	s.role = &role{pg: pg, conns: conns, lifecycle: lifecycle, sync: names, archive: archive, process: s.process}
	s.role.replicas = replicas
	rewinder := &rewinder{pg: pg, conns: conns, lifecycle: lifecycle, replicas: replicas, archive: archive, process: s.process}
	s.replication = &replication{pg: pg, conns: conns, replicas: replicas, sync: names, archive: archive, logical: logical, account: account, role: s.role, rewinder: rewinder, accounts: store}
	s.seeder = &seeder{pg: pg, conns: conns, probe: s.probe, process: s.process}
	s.installer = &installer{pg: pg, conns: conns, account: account, probe: s.probe, process: s.process, role: s.role, accounts: store}
	s.probe.tls, s.replication.tls, s.installer.tls = tls, tls, tls
	s.lanes = []*runner.Lane{&names.releases, reads, &archive.retries, &s.role.checkpoints}
	return s
}

// Stop ends the background work, and closes the connections. The server keeps running.
func (s *Server) Stop() {
	for _, lane := range s.lanes {
		lane.Close()
	}
	s.conns.peers.Close()
	for _, pool := range s.conns.pools() {
		pool.Close()
	}
}

// PID is the number of the postmaster's process, or 0 if none runs. It needs no connection.
func (s *Server) PID() int { return s.pg.postmaster().ID }

// Look implements [database.Server].
func (s *Server) Look(ctx context.Context) dbstate.State { return s.probe.observe(ctx) }

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() dbstate.Stop { return s.probe.stopped() }

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return s.probe.awaitExit(ctx) }

// Rehearse implements [database.Rehearser].
func (s *Server) Rehearse(ctx context.Context) ([]dbstate.Finding, error) {
	return s.rehearser.run(ctx)
}

// Progress implements [database.Meter].
func (s *Server) Progress(ctx context.Context) (database.Progress, error) {
	return s.probe.progress(ctx)
}

// Sessions implements [database.Meter].
func (s *Server) Sessions(ctx context.Context) ([]dbstate.Session, error) {
	return s.probe.sessions(ctx)
}

// Backlog implements [database.BacklogMeter].
func (s *Server) Backlog(ctx context.Context) (dbstate.Backlog, error) { return s.probe.backlog(ctx) }

// Unfinished implements [database.Mover].
func (s *Server) Unfinished(ctx context.Context) ([]database.Work, error) {
	return s.probe.unfinished(ctx)
}

// FeedsRewind implements [database.RewindSource].
func (s *Server) FeedsRewind(ctx context.Context) (bool, error) { return s.probe.feedsRewind(ctx) }

// LastHeartbeat implements [database.Prover].
func (s *Server) LastHeartbeat(ctx context.Context) (h dbstate.Heartbeat, err error) {
	return s.probe.lastHeartbeat(ctx)
}

// HasReceived implements [database.Prover].
func (s *Server) HasReceived(ctx context.Context, position string) (has bool, err error) {
	return s.probe.hasReceived(ctx, position)
}

// Start implements [database.Server].
func (s *Server) Start(ctx context.Context, role database.Role) error {
	return s.process.start(ctx, role)
}

// Shutdown stops the server in order.
func (s *Server) Shutdown(ctx context.Context) error { return s.process.stop(ctx) }

// Kill implements [database.Server].
func (s *Server) Kill(ctx context.Context) error { return s.process.kill(ctx) }

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.process.killCommand() }

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error { return s.process.testDisks(ctx) }

// Environment returns the unit's environment file, which is empty in every role.
func (s *Server) Environment(role database.Role) string { return s.process.environment(role) }

// OverrideLimits makes the next start use at least the limits that a standby needs.
func (s *Server) OverrideLimits(ctx context.Context) error { return s.process.overrideLimits(ctx) }

// RestoreLimits undoes [Server.OverrideLimits] after the server has read its files.
func (s *Server) RestoreLimits(ctx context.Context) error { return s.process.restoreLimits(ctx) }

// Complete implements [database.Server].
func (s *Server) Complete(ctx context.Context) (dbstate.State, error) { return s.role.catchUp(ctx) }

// Open implements [database.Server].
func (s *Server) Open(ctx context.Context, wait bool) error { return s.role.promote(ctx, wait) }

// Close implements [database.Server].
func (s *Server) Close(ctx context.Context, patient bool) error { return s.role.demote(ctx, patient) }

// Reopen implements [database.Server].
func (s *Server) Reopen(ctx context.Context) error { return s.role.undoDemote(ctx) }

// Flush implements [database.Flusher].
func (s *Server) Flush(ctx context.Context) error { return s.role.flush(ctx) }

// Drain implements [database.Mover].
func (s *Server) Drain(ctx context.Context) error { return s.role.drain(ctx) }

// WatchPartner implements [database.Mover].
func (s *Server) WatchPartner(ctx context.Context, standby dbstate.Peer) (database.PartnerWatch, error) {
	return s.role.watchStandby(ctx, standby)
}

// CommitHeartbeat implements [database.Prover].
func (s *Server) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (position string, err error) {
	return s.role.commitHeartbeat(ctx, h)
}

// Unpair implements [database.Server].
func (s *Server) Unpair(ctx context.Context) error { return s.replication.disableSync(ctx) }

// Admit implements [accounts.Admitter].
func (s *Server) Admit(ctx context.Context, node string, seen netip.Addr, m accounts.Message) (accounts.Message, error) {
	return s.replication.admit(ctx, node, seen, m)
}

// Mend implements [database.Prover].
func (s *Server) Mend(ctx context.Context) error { return s.replication.fix(ctx) }

// Follow implements [database.Server].
func (s *Server) Follow(ctx context.Context, primary dbstate.Peer, synchronous bool) error {
	return s.replication.follow(ctx, primary, synchronous)
}

// Pair implements [database.Server].
func (s *Server) Pair(ctx context.Context, standby dbstate.Peer) error {
	return s.replication.enableSync(ctx, standby)
}

// Expect implements [database.Prover].
func (s *Server) Expect(e dbstate.Expected) { s.replication.expect(e) }

// Upkeep performs one task of the keeper's upkeep lane. It may run beside a step.
func (s *Server) Upkeep(ctx context.Context, task dbstate.Task) error {
	return s.replication.upkeep(ctx, task)
}

// Send implements [database.Server].
func (s *Server) Send(ctx context.Context, to io.Writer) error { return s.seeder.send(ctx, to) }

// CheckReplace implements [database.ReplaceChecker].
func (s *Server) CheckReplace(ctx context.Context) (string, error) { return s.seeder.checkReplace(ctx) }

// ReadNote implements [database.Server].
func (s *Server) ReadNote(context.Context) ([]byte, error) { return local.ReadFindings(s.pg.o.Data) }

// WriteNote implements [database.Server].
func (s *Server) WriteNote(_ context.Context, text []byte) error {
	return local.WriteFindings(s.pg.o.Data, text)
}

// Received implements [database.Inspector].
func (s *Server) Received() uint64 { return s.seeder.received() }

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	return s.seeder.replace(ctx, from)
}

// Describe implements [database.Restorer].
func (s *Server) Describe(ctx context.Context) (any, error) { return s.seeder.describe(ctx) }

// Restore implements [database.Restorer].
func (s *Server) Restore(ctx context.Context, b database.Backup) error {
	return s.seeder.restore(ctx, b)
}

// Settings implements [database.Configurable].
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	return s.installer.conns.readSettings(ctx)
}

// Contents implements [database.Inspector].
func (s *Server) Contents(ctx context.Context) ([]database.Content, error) {
	return s.installer.contents(ctx)
}

// Cautions implements [database.Inspector].
func (s *Server) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	return s.installer.cautions(ctx, p)
}

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself.
func (s *Server) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	return s.installer.setup(ctx, p)
}

// Logins returns what clients rely on to log in, for db init and doctor.
func (s *Server) Logins(ctx context.Context) (logincheck.Facts, error) {
	return s.installer.logins(ctx)
}

// LoadKeys implements [keycopy.Server].
func (s *Server) LoadKeys(ctx context.Context, l keycopy.Load) error {
	return s.installer.loadKeys(ctx, l)
}

// PlanAdoption implements [database.Configurable].
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	return s.installer.planAdoption(ctx, wanted)
}

// Detach implements [database.Detacher].
func (s *Server) Detach(ctx context.Context, primary bool) ([]database.Step, error) {
	return s.installer.detach(ctx, primary, database.OpenStep(s))
}

// Listening implements [database.Listener].
func (s *Server) Listening(ctx context.Context) (database.Listening, error) {
	return s.installer.listening(ctx)
}

// PlanListening implements [database.Listener].
func (s *Server) PlanListening(ctx context.Context, addresses []string) ([]database.Step, error) {
	return s.installer.planListening(ctx, addresses)
}
