package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
)

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself.
func (s *Server) Setup(ctx context.Context, p database.Plan) ([]database.Step, error) {
	c, err := s.session(ctx)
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
	if err := settings.CheckFiles(ctx, c); err != nil {
		return nil, err
	}
	if err := setup.CanReceive(p, s.programs.Needed()); err != nil {
		return nil, err
	}
	dropIn, err := s.unit(ctx, p)
	if err != nil {
		return nil, err
	}
	account, err := s.accountSteps(ctx, c, p)
	if err != nil {
		return nil, err
	}
	access, err := s.accessSteps(ctx, c, len(account) > 0)
	if err != nil {
		return nil, err
	}
	if len(account) == 0 && !f.Standby() { // a new password comes with all grants
		if account, err = s.grantSteps(ctx, c); err != nil {
			return nil, err
		}
	}
	if p.Managed || f.Standby() {
		return slices.Concat(setup.Lasting(dropIn), access, s.settings(ctx, p, f), account), nil
	}
	// An open server is made to start closed last of all: until then it survives an init that ends,
	// and its restart keeps the rows of unlogged tables.
	return slices.Concat(access, s.settings(ctx, p, f), account, dropIn), nil
}

func (s *Server) accountSteps(ctx context.Context, c *session, p database.Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	tabled, err := role.PasswordInTable(ctx, c)
	if err != nil && !errors.Is(err, database.ErrNotSetUp) {
		return nil, err
	}
	existing, err2 := c.Row(ctx, "SELECT 1 AS there FROM pg_roles WHERE rolreplication AND rolname = "+pgsql.Quote(role.Name))
	shared := s.accounts.Shared()
	var text string
	switch {
	case err2 != nil:
		return nil, err2
	case err != nil || existing == nil:
		text = "create the schema solevip, and the account " + role.Name + " with REPLICATION, pg_monitor, and the functions that pg_rewind needs"
	case tabled == "" && s.accounts.Secret().Password == "", tabled != "" && shared && s.postponed(ctx, c) == nil:
		text = s.accounts.Renewal(role.Name)
	default:
		return nil, nil
	}
	create := func(c *session, ctx context.Context) error { return s.createAccount(ctx, c, shared) }
	return []database.Step{{Text: text, Do: s.with(create)}}, role.CheckSchemaOwner(ctx, c)
}

// grantSteps repairs a role that can't log in. The commit must not wait for the standby, which may
// need the grant to connect.
func (s *Server) grantSteps(ctx context.Context, c *session) ([]database.Step, error) {
	if lacks, err := role.LacksConnect(ctx, c); !lacks {
		return nil, err
	}
	return []database.Step{{Text: role.GrantConnect, Do: s.with(func(c *session, ctx context.Context) error {
		return c.Do(ctx, "SET LOCAL synchronous_commit = local; "+role.GrantConnect)
	})}}, nil
}

// postponed says why the password can't leave its table yet.
func (s *Server) postponed(ctx context.Context, c *session) error {
	if tabled, _ := role.PasswordInTable(ctx, c); tabled == "" || !s.accounts.Shared() {
		return nil
	}
	rows, err := c.Rows(ctx, `SELECT host(client_addr) AS address FROM pg_stat_activity WHERE backend_type = 'walsender' AND client_addr IS NOT NULL AND usename = `+pgsql.Quote(role.Name))
	var hosts []string
	for _, r := range rows {
		hosts = append(hosts, r["address"])
	}
	return cmp.Or(err, s.accounts.Obstacle(ctx, hosts))
}

// accountCautions name what keeps a setup from replacing the password.
func (s *Server) accountCautions(ctx context.Context, p database.Plan) []database.Problem {
	if !p.Data {
		return nil
	}
	return accounts.Postponed(s.with(func(c *session, ctx context.Context) error { return s.postponed(ctx, c) })(ctx))
}

// unit is the step that writes the drop-in. Where a Control starts the server, solevip alone does
// that.
func (s *Server) unit(ctx context.Context, p database.Plan) ([]database.Step, error) {
	if s.o.Control != "" {
		return nil, nil
	}
	if err := unit.Named(s.o.Unit).Literal(p, s.o.Data, s.ownerName); err != nil {
		return nil, err
	}
	return setup.DropIn(ctx, unit.Named(s.o.Unit), s.dropIn(p)), nil
}

// accessSteps returns the step that writes solevip's lines of pg_hba.conf. Unrestricted lines are
// replaced only together with a new password.
func (s *Server) accessSteps(ctx context.Context, c *session, renews bool) ([]database.Step, error) {
	own, err := s.access().Plan(ctx, c, !renews)
	if own.Lockout != "" {
		return nil, fmt.Errorf("%s; %s", own.Lockout, accounts.CertificateRemedy)
	}
	if err != nil || !own.Changed {
		return nil, err
	}
	text := "let " + role.Name + " connect from the members, and from nowhere else: lines in " + own.Path
	if own.Opens {
		text = "let " + role.Name + " connect from other machines: two lines in " + own.Path
	}
	return []database.Step{{Text: text, Do: s.with(func(c *session, ctx context.Context) error {
		own, err := s.access().Plan(ctx, c, !renews) // the file may have changed since
		if err != nil || !own.Changed {
			return err
		}
		return s.access().Write(ctx, c, own.File)
	})}}, nil
}

// settings has the running server take what the promise rests on: by a restart only where it must
// be.
func (s *Server) settings(ctx context.Context, p database.Plan, f replstate.Facts) []database.Step {
	change, restart := settings.Required(f, func() uint64 { return slots.Limit(s.data()) })
	if len(change) == 0 {
		return nil
	}
	steps := []database.Step{{
		Text: strings.Join(change, "; "),
		Do: s.with(func(c *session, ctx context.Context) error {
			return c.Reload(ctx, change...)
		}),
	}}
	if len(restart) == 0 {
		return steps
	}
	steps[0].Undo = s.autoconf().Snapshot(restart)
	return s.restart(ctx, p, f, restart).After(p, steps)
}
