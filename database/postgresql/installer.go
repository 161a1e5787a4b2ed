package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// installer plans the steps of db init and db detach.
type installer struct {
	pg       *instance
	conns    *connections
	account  *account
	tls      *encryption
	probe    *probe
	process  *process
	role     *role
	server   database.Lifecycle
	accounts *accounts.Store
}

// Contents includes the database postgres, because people keep tables there.
func (in *installer) Contents(ctx context.Context) ([]database.Content, error) {
	rows, err := in.conns.rowsIn(ctx, "postgres", "SELECT datname AS name, pg_database_size(oid) AS bytes FROM pg_database WHERE NOT datistemplate ORDER BY 1")
	var out []database.Content
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		out = append(out, database.Content{Name: r["name"], Bytes: bytes})
	}
	return out, err
}

func (in *installer) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	others, _ := in.pg.others(ctx)
	out := append(in.pg.programs.Missing(), in.pg.conflicts(others, true)...)
	if !p.Data {
		return out, nil
	}
	postponed := in.conns.using(ctx, in.conns.steps, func(c *session) error { return in.postponed(ctx, c) })
	out = append(out, accounts.Postponed(postponed)...)
	names, first, err := in.unloggedTables(ctx)
	if len(names) > 0 {
		out = append(out, dbstate.Problem{
			Code: problem.UnsafeTables,
			Text: "under solevip, unlogged tables lose their rows at each restart and each switchover: " +
				printable.ListFirst(names, 5),
			Remedy: "to keep the rows: ALTER TABLE " + first + " SET LOGGED",
		})
	}
	return out, err
}

// unloggedTables names the unlogged tables with their databases, and the first one as SQL has it.
func (in *installer) unloggedTables(ctx context.Context) (names []string, first string, err error) {
	all, err := in.conns.rowsIn(ctx, "postgres", "SELECT datname AS name FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1")
	if err != nil {
		return nil, "", err
	}
	for _, db := range all {
		tables, err := in.conns.rowsIn(ctx, db["name"], "SELECT oid::regclass AS name FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY relname")
		if err != nil {
			return names, first, fmt.Errorf("unlogged tables of %s: %w", db["name"], err)
		}
		for _, t := range tables {
			if names = append(names, t["name"]+" in "+db["name"]); first == "" {
				first = t["name"]
			}
		}
	}
	return names, first, nil
}

func (in *installer) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	c, err := in.conns.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return nil, err
	}
	if major, _ := strconv.Atoi(strings.FieldsFunc(f.Settings["server_version"], func(r rune) bool { return r < '0' || r > '9' })[0]); major < 13 {
		return nil, fmt.Errorf("PostgreSQL %s is too old; 13 or later is needed", f.Settings["server_version"])
	}
	if err := cmp.Or(c.refusePatroni(ctx), settings.CheckFiles(ctx, c), c.checkKept(ctx, p)); err != nil {
		return nil, err
	}
	if err := setup.CanReceive(p, in.pg.programs.Needed()); err != nil {
		return nil, err
	}
	dropIn, err := in.unitSteps(ctx, p)
	if err != nil {
		return nil, err
	}
	account, err := in.accountSteps(ctx, c, p)
	if err != nil {
		return nil, err
	}
	access, err := in.accessSteps(ctx, c, len(account) > 0)
	if err != nil {
		return nil, err
	}
	access = append(in.tls.setupSteps(ctx, c, p, f), access...) // the lines then ask for TLS
	// An interrupted restart can leave the server a standby of nobody, where no account can be created.
	if len(account) > 0 && !p.Managed && f.Standby() && f.Settings["primary_conninfo"] == "" && !in.pg.data().Recovering() {
		promote := database.Step{Text: "promote the server, which is a standby without a primary", Do: in.startAsPrimary}
		account = slices.Insert(account, 0, promote)
	}
	if p.Managed || f.Standby() {
		return slices.Concat(setup.Lasting(dropIn), access, in.settingSteps(ctx, p, f), account), nil
	}
	// A primary gets the drop-in last. Until then it stays writable after an interrupted init,
	// and its restart keeps the rows of unlogged tables.
	return slices.Concat(access, in.settingSteps(ctx, p, f), account, dropIn), nil
}

// checkKept refuses a standby that lacks the replication account, and doesn't stream. By default a
// standby reconnects every 5 s.
func (c *session) checkKept(ctx context.Context, p database.Plan) error {
	if !p.Kept || poll.Briefly(ctx, 6*time.Second, func() (bool, error) {
		_, missing := pgrole.PasswordInTable(ctx, c)
		f, err := c.facts(ctx)
		return missing == nil || f.Receiver["status"] == "streaming", err
	}) {
		return nil
	}
	return errors.New("this server is not streaming from the primary, so its data can't be kept; check primary_conninfo and the PostgreSQL log")
}

func (in *installer) accountSteps(ctx context.Context, c *session, p database.Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	tabled, err := pgrole.PasswordInTable(ctx, c)
	if err != nil && !errors.Is(err, database.ErrNotSetUp) {
		return nil, err
	}
	existing, err2 := c.Row(ctx, "SELECT 1 AS there FROM pg_roles WHERE rolreplication AND rolname = "+pgsql.Quote(pgrole.Name))
	shared := in.accounts.Shared()
	var text string
	switch {
	case err2 != nil:
		return nil, err2
	case err != nil || existing == nil:
		text = "create the schema solevip, and the account " + pgrole.Name + " with REPLICATION, pg_monitor, and the functions that pg_rewind needs"
	case tabled == "" && in.accounts.Secret().Password == "", tabled != "" && shared && in.postponed(ctx, c) == nil:
		text = in.accounts.Renewal(pgrole.Name)
	default:
		return nil, nil
	}
	create := func(c *session, ctx context.Context) error { return in.account.create(ctx, c, shared) }
	return []database.Step{{Text: text, Do: in.conns.with(create)}}, pgrole.CheckSchemaOwner(ctx, c)
}

// postponed says why the password can't leave its table yet.
func (in *installer) postponed(ctx context.Context, c *session) error {
	if tabled, _ := pgrole.PasswordInTable(ctx, c); tabled == "" || !in.accounts.Shared() {
		return nil
	}
	rows, err := c.Rows(ctx, `SELECT host(client_addr) AS address FROM pg_stat_activity WHERE backend_type = 'walsender' AND client_addr IS NOT NULL AND usename = `+pgsql.Quote(pgrole.Name))
	var hosts []string
	for _, r := range rows {
		hosts = append(hosts, r["address"])
	}
	return cmp.Or(err, in.accounts.Obstacle(ctx, hosts))
}

// accessSteps returns the step that writes solevip's lines of pg_hba.conf. Unrestricted lines are
// replaced only together with a new password.
func (in *installer) accessSteps(ctx context.Context, c *session, renews bool) ([]database.Step, error) {
	own, err := in.conns.access().Plan(ctx, c, !renews)
	if own.Lockout != "" {
		return nil, fmt.Errorf("%s; %s", own.Lockout, accounts.CertificateRemedy)
	}
	if err != nil || !own.Changed {
		return nil, err
	}
	text := "let " + pgrole.Name + " connect from the members, and from nowhere else: lines in " + own.Path
	if own.Opens {
		text = "let " + pgrole.Name + " connect from other machines: two lines in " + own.Path
	}
	return []database.Step{{Text: text, Do: in.conns.with(func(c *session, ctx context.Context) error {
		own, err := in.conns.access().Plan(ctx, c, !renews) // the file may have changed since
		if err != nil || !own.Changed {
			return err
		}
		return in.conns.access().Write(ctx, c, own.File)
	})}}, nil
}

// unitSteps returns the step that writes the drop-in. With a Control only solevip starts the
// server, so none is needed.
func (in *installer) unitSteps(ctx context.Context, p database.Plan) ([]database.Step, error) {
	if in.pg.o.Control != "" {
		return nil, nil
	}
	if err := unit.Named(in.pg.o.Unit).Literal(p, in.pg.o.Data, in.pg.ownerName, in.pg.programs.Dir()); err != nil {
		return nil, err
	}
	return setup.DropIn(ctx, unit.Named(in.pg.o.Unit), in.dropIn(p)), nil
}

// dropIn makes the unit always start a standby, and refuse to start during a rewind. The signal
// file is created as the directory's owner, who could have put a link there. SIGINT requests the
// fast shutdown, as the package's ExecStop would.
func (in *installer) dropIn(p database.Plan) string {
	signal := in.pg.data().Path(datadir.StandbyFile)
	if dir := locate.DebianConfig(in.pg.o.Unit); dir != "" { // data_directory may be edited later
		signal = fmt.Sprintf(`"$$(runuser -u %s -- %s/postgres -C data_directory -D %s || echo %s)"/%s`, in.pg.ownerName, in.pg.programs.Dir(), dir, in.pg.o.Data, datadir.StandbyFile)
	}
	start := fmt.Sprintf(`ExecStartPre=+/bin/sh -c 'test ! -e %s && runuser -u %s -- touch %s'
KillSignal=SIGINT
KillMode=mixed
`, in.pg.data().RewindDir(), in.pg.ownerName, signal)
	start += limitLines(p)
	return unit.Named(in.pg.o.Unit).Text(p, unit.Parts{Start: start})
}

// limitLines returns the drop-in's calls of [Server.OverrideLimits] and [Server.RestoreLimits].
// Their failure doesn't prevent a start.
func limitLines(p database.Plan) string {
	command := fmt.Sprintf("%s db limits %s --config %s --node %s", p.Program, p.Group, p.File, p.Node)
	return "ExecStartPre=-+" + command + "\nExecStartPost=-+" + command + " --started\n"
}

// Settings implements [database.Installer].
func (in *installer) Settings(ctx context.Context) ([]database.Setting, error) {
	return in.conns.readSettings(ctx)
}
