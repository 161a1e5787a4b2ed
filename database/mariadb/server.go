package mariadb

import (
	"cmp"
	"context"
	"io"
	"net/netip"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/keycopy"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/locate"
	"github.com/solevip/solevip/internal/db/logincheck"
)

// Options say where the server is. What is empty is found; the unit is mariadb.service.
type Options = mysqlbase.Options

// Server is the MariaDB server on this machine.
type Server struct {
	o     *Options
	host  *mysqlbase.Host
	tasks *primaryTasks

	probe       *probe
	process     *process
	role        *role
	replication *replication
	seeder      *seeder
	installer   *installer
	rehearsal   *mysqlbase.Rehearsal
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	host, err := mysqlbase.New(mysqlbase.Kind{Name: "MariaDB", Locator: locate.MariaDB, TimeLimit: "max_statement_time", Sections: []string{"--mysqld"},
		Member: memberAccount, Privileges: privileges, TakesHashes: true,
		LoginSettings: "SELECT @@global.init_connect AS statement",
		InitUnsaved:   "SELECT 1 FROM information_schema.system_variables WHERE variable_name = 'INIT_CONNECT' AND global_value_origin = 'SQL'",

		OffersTLS: "SELECT 1 FROM DUAL WHERE @@have_ssl = 'YES'", UnblockHosts: "FLUSH LOCAL HOSTS",
		VerifiesOnlyByAddress: true,
	}, &o)
	if err != nil {
		return nil, err
	}
	o.RoleFile = cmp.Or(o.RoleFile, "/run/solevip/"+strings.TrimSuffix(o.Unit, ".service")+".env")
	db, data, file := &connections{o: &o, host: host}, &dataDir{o: &o, host: host}, &optionFile{o: &o}
	replicas := &replicaSet{db: db, turn: make(chan struct{}, 1), logins: map[string]login{}}
	thread, tasks := &sqlThread{o: &o}, &primaryTasks{}
	s := &Server{o: &o, host: host, tasks: tasks}
	s.probe = &probe{o: &o, host: host, db: db, data: data, optionFile: file, replicas: replicas, sqlThread: thread, tasks: tasks}
	s.process = &process{o: &o, host: host, db: db, data: data, probe: s.probe}
	s.role = &role{o: &o, host: host, db: db, data: data, probe: s.probe, replicas: replicas, sqlThread: thread, tasks: tasks}
	s.role.replayer = &replayer{o: &o, host: host, db: db, probe: s.probe, process: s.process, sqlThread: thread}
	s.replication = &replication{o: &o, host: host, db: db, data: data, optionFile: file, replicas: replicas, role: s.role, sqlThread: thread, tasks: tasks}
	s.seeder = &seeder{o: &o, host: host, db: db, data: data, probe: s.probe}
	s.installer = &installer{o: &o, host: host, db: db, optionFile: file, replication: s.replication}
	s.rehearsal = newRehearsal(host)
	return s, nil
}

// Stop closes the connections. The server keeps running.
func (s *Server) Stop() {
	s.tasks.lane.Close()
	s.probe.reads.Close()
	s.role.replayer.whole.stop()
	s.role.replayer.end.stop()
	s.host.Disconnect()
}

// Port is where replicas connect.
func (s *Server) Port() uint16 { return s.o.Port }

// Look implements [database.Server].
func (s *Server) Look(ctx context.Context) dbstate.State {
	return s.host.Observe(func() dbstate.State { return s.probe.observe(ctx) })
}

// Rehearse implements [database.Rehearser].
func (s *Server) Rehearse(ctx context.Context) ([]dbstate.Finding, error) {
	return s.rehearsal.Run(ctx)
}

// Progress implements [database.Meter].
func (s *Server) Progress(ctx context.Context) (database.Progress, error) {
	return s.probe.progress(ctx)
}

// Sessions implements [database.Meter].
func (s *Server) Sessions(ctx context.Context) ([]dbstate.Session, error) {
	return s.probe.host.Sessions(ctx)
}

// Backlog implements [database.BacklogMeter].
func (s *Server) Backlog(ctx context.Context) (dbstate.Backlog, error) {
	return s.probe.host.Backlog(ctx)
}

// HasReceived implements [database.Prover].
func (s *Server) HasReceived(ctx context.Context, at string) (bool, error) {
	return s.probe.hasReceived(ctx, at)
}

// LastHeartbeat implements [database.Prover].
func (s *Server) LastHeartbeat(ctx context.Context) (dbstate.Heartbeat, error) {
	return s.host.LastHeartbeat(ctx)
}

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() dbstate.Stop { return s.host.Unit().Stopped() }

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return s.host.Find().AwaitExiting(ctx) }

// Unfinished implements [database.Mover].
func (s *Server) Unfinished(ctx context.Context) ([]database.Work, error) {
	return s.probe.db.mover().Unfinished(ctx)
}

// Start implements [database.Server].
func (s *Server) Start(ctx context.Context, role database.Role) error {
	return s.process.start(ctx, role)
}

// Shutdown stops the server in order.
func (s *Server) Shutdown(ctx context.Context) error { return s.process.host.Shutdown(ctx, s.Close) }

// Kill implements [database.Server].
func (s *Server) Kill(ctx context.Context) error { return s.host.Kill(ctx) }

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.host.KillCommand() }

// Environment is the line of the environment file with which the server's unit starts it in a role.
func (s *Server) Environment(role database.Role) string { return s.process.environment(role) }

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error { return s.process.testDisks(ctx) }

// Trim implements [database.Trimmer].
func (s *Server) Trim(ctx context.Context, fork string) error { return s.process.trim(ctx, fork) }

// Complete implements [database.Server].
func (s *Server) Complete(ctx context.Context) (dbstate.State, error) {
	state, err := s.role.catchUp(ctx)
	state.Life = s.host.Life(state.Life)
	return state, err
}

// Open implements [database.Server].
func (s *Server) Open(ctx context.Context, wait bool) error { return s.role.promote(ctx, wait) }

// Close implements [database.Server].
func (s *Server) Close(ctx context.Context, patient bool) error { return s.role.demote(ctx, patient) }

// Reopen implements [database.Server].
func (s *Server) Reopen(ctx context.Context) error { return s.role.undoDemote(ctx) }

// Drain implements [database.Mover].
func (s *Server) Drain(ctx context.Context) error { return s.role.drain(ctx) }

// WatchPartner implements [database.Mover].
func (s *Server) WatchPartner(ctx context.Context, standby dbstate.Peer) (database.PartnerWatch, error) {
	return s.role.watchStandby(ctx, standby)
}

// StepDown implements [database.Swapper]. It has nothing to do: this server can follow at once.
func (s *Server) StepDown(ctx context.Context) {}

// PrepareSwap implements [database.Swapper].
func (s *Server) PrepareSwap(ctx context.Context) error { return s.role.prepareSwap(ctx) }

// CommitHeartbeat implements [database.Prover].
func (s *Server) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	return s.role.commitHeartbeat(ctx, h)
}

// Follow implements [database.Server].
func (s *Server) Follow(ctx context.Context, primary dbstate.Peer, standby bool) error {
	return s.replication.follow(ctx, primary, standby)
}

// Pair implements [database.Server].
func (s *Server) Pair(ctx context.Context, standby dbstate.Peer) error {
	return s.replication.db.withSession(ctx, func(c *session) error {
		return s.host.Pair(standby, func() error { return s.replication.enableSync(ctx, c, standby) })
	})
}

// Unpair implements [database.Server].
func (s *Server) Unpair(ctx context.Context) error { return s.replication.disableSync(ctx) }

// Expect implements [database.Prover].
func (s *Server) Expect(e dbstate.Expected) { s.replication.replicas.expect(e) }

// Admit implements [account.Admitter].
func (s *Server) Admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	return s.host.Admit(ctx, node, seen, m)
}

// Mend implements [database.Prover].
func (s *Server) Mend(ctx context.Context) error { return s.replication.fix(ctx) }

// Upkeep performs one task on a primary. It returns [errors.ErrUnsupported] for a task that MariaDB
// doesn't need.
func (s *Server) Upkeep(ctx context.Context, task dbstate.Task) error {
	return s.replication.upkeep(ctx, task)
}

// MarkGap implements [database.GapMarker].
func (s *Server) MarkGap(ctx context.Context, name string) error {
	return s.host.Rebuilder.MarkGap(ctx, name)
}

// Send implements [database.Server].
func (s *Server) Send(ctx context.Context, to io.Writer) error { return s.seeder.send(ctx, to) }

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	return s.seeder.replace(ctx, s, from)
}

// CheckReplace implements [database.ReplaceChecker].
func (s *Server) CheckReplace(ctx context.Context) (string, error) {
	return s.host.Rebuilder.CheckReplace(ctx)
}

// ReadNote implements [database.Server].
func (s *Server) ReadNote(context.Context) ([]byte, error) { return local.ReadFindings(s.o.Data) }

// WriteNote implements [database.Server].
func (s *Server) WriteNote(_ context.Context, text []byte) error {
	return local.WriteFindings(s.o.Data, text)
}

// Received implements [database.Inspector].
func (s *Server) Received() uint64 { return s.seeder.data.exchange().Received() }

// Describe implements [database.Restorer].
func (s *Server) Describe(ctx context.Context) (any, error) { return s.seeder.describe(ctx) }

// Restore implements [database.Restorer].
func (s *Server) Restore(ctx context.Context, b database.Backup) error {
	return s.seeder.restore(ctx, s, b)
}

// IsTail implements [database.Renewer].
func (s *Server) IsTail(errant database.Extra, fork string) bool {
	return tailBegins(errant, fork) != nil
}

// Renew implements [database.Renewer].
func (s *Server) Renew(ctx context.Context, from io.Reader, errant database.Extra, fork string) error {
	return s.seeder.renew(ctx, s, from, errant, fork)
}

// Contents implements [database.Inspector].
func (s *Server) Contents(ctx context.Context) ([]database.Content, error) {
	return s.host.Contents(ctx)
}

// Cautions implements [database.Inspector].
func (s *Server) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	return s.installer.cautions(ctx, p)
}

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself.
func (s *Server) Setup(ctx context.Context, p Plan) ([]database.Step, error) {
	return s.installer.setup(ctx, s, p)
}

// Settings implements [database.Configurable].
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	return s.installer.settings(ctx)
}

// Logins returns what clients rely on to log in, for db init and doctor.
func (s *Server) Logins(ctx context.Context) (logincheck.Facts, error) {
	return s.installer.logins(ctx)
}

// LoadKeys implements [keycopy.Server].
func (s *Server) LoadKeys(ctx context.Context, _ keycopy.Load) error {
	return s.installer.loadKeys(ctx)
}

// PlanAdoption implements [database.Configurable].
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	return s.installer.planAdoption(ctx, wanted)
}

// Detach implements [database.Detacher].
func (s *Server) Detach(ctx context.Context, primary bool) ([]database.Step, error) {
	return s.installer.detach(ctx, s, primary)
}

// Listening implements [database.Listener].
func (s *Server) Listening(ctx context.Context) (database.Listening, error) {
	return s.installer.listening(ctx)
}

// PlanListening implements [database.Listener].
func (s *Server) PlanListening(ctx context.Context, addresses []string) ([]database.Step, error) {
	return s.installer.planListening(ctx, addresses)
}
