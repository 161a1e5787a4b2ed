package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
)

// installer plans the steps of db init and db detach. Some methods take a server argument for the
// restart and promotion steps that all kinds share.
type installer struct {
	o      *Options
	host   *mysqlbase.Host
	server database.Lifecycle
	db     connections

	replication *replication
}

func (i *installer) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	tables, err := i.host.MemoryTables(ctx, p)
	return slices.Concat(missingPrograms(), tables, i.db.cloneRoom(ctx), i.host.AccountCautions(ctx, p)), err
}

// privileges are what the account may do: read the binary log, and ask how replication stands.
const privileges = "REPLICATION SLAVE, REPLICATION CLIENT"

// installation is what a setup needs to know beside the facts.
type installation struct {
	facts
	plugins map[string]string // their status, by name
}

// Setup uses SET PERSIST, which needs no restart and overrides all option files.
func (i *installer) Setup(ctx context.Context, p database.Plan) (steps []database.Step, err error) {
	err = i.db.with(ctx, func(c session, f facts) error {
		in, err := c.installation(ctx, f)
		if err != nil {
			return err
		}
		if err := cmp.Or(in.usable(), c.CheckSource(ctx, p, f.replica, !f.on("read_only")), in.checkGTIDs(p), i.host.Rebuilder.FitsCopy(ctx)); err != nil {
			return err
		}
		account, err1 := i.accountSteps(ctx, c, p)
		unit, err2 := i.host.WriteDropIn(ctx, p, dropIn(i.host.Unit(), p))
		listen, err3 := i.listenSteps(i.server, p, f)
		readOnly, err4 := i.readOnlyStartSteps(ctx, c, in)
		readOnly = slices.Concat(readOnly, i.schedulerSteps(f), unit)
		// A writable server is set to start read-only last, so an aborted db init leaves it usable.
		last := slices.Concat(listen, readOnly)
		if p.Managed || f.on("read_only") {
			last = slices.Concat(setup.Lasting(readOnly), listen)
		}
		steps = slices.Concat(i.statements(in.missingPlugins()), i.gtidSteps(in), i.statements(in.missingSettings(p)),
			i.certificateSteps(f), account, last)
		return cmp.Or(err1, err2, err3, err4)
	})
	return steps, err
}

func (c session) installation(ctx context.Context, f facts) (installation, error) {
	more, err1 := c.Row(ctx, selectVariables("bind_address persisted_globals_load performance_schema"))
	plugins, err2 := c.Pairs(ctx, "SELECT plugin_name AS name, plugin_status AS value FROM information_schema.plugins")
	unpersisted, err3 := c.missingAtStart(ctx)
	filters, err4 := c.filters(ctx)
	log, err5 := c.Row(ctx, f.logStatus())
	maps.Copy(f.set, more)
	f.unpersisted, f.filters, f.log, f.logKnown = unpersisted, filters, log, true
	return installation{f, plugins}, cmp.Or(err1, err2, err3, err4, err5)
}

// usable refuses a server on which a failover can't be made lossless.
func (in installation) usable() error {
	switch {
	case in.before(8, 0, 27):
		return fmt.Errorf("MySQL %s is too old; 8.0.27 or later is needed", in.set["version"])
	case in.plugins["group_replication"] == "ACTIVE" || in.plugins["wsrep"] == "ACTIVE":
		return errors.New("this server uses Group Replication or Galera, which manage failover themselves; solevip can't manage it")
	case in.plugins["rpl_semi_sync_master"] != "" || in.plugins["rpl_semi_sync_slave"] != "":
		return errors.New("the deprecated plugins rpl_semi_sync_master and rpl_semi_sync_slave conflict with their replacements; " +
			"on the primary and then on each replica, turn rpl_semi_sync_master_enabled and rpl_semi_sync_slave_enabled off, and restart the replication I/O thread; " +
			"then run UNINSTALL PLUGIN with super_read_only off, and remove their settings from the option files (see docs/migrating.md)")
	case !in.on("persisted_globals_load"):
		return errors.New("the server ignores SET PERSIST, so it would start writable; start it with persisted_globals_load = ON, and without --no-defaults")
	case !in.on("performance_schema"):
		return errors.New("performance_schema is off, and solevip needs it to see which replica acknowledges commits; turn it on in the server's option file, and restart the server")
	}
	for _, r := range rules {
		if p, broken := r.check(in.facts); broken && strings.HasPrefix(r.name, "log_") {
			return fmt.Errorf("%s; %s", p.Text, p.Remedy)
		}
	}
	if found := in.logProblems(); len(found) > 0 {
		return fmt.Errorf("%s; %s", found[0].Text, found[0].Remedy)
	}
	return in.checkAppliesAll()
}

func (in installation) missingPlugins() (statements []string) {
	for _, p := range [][2]string{{"rpl_semi_sync_source", "semisync_source"}, {"rpl_semi_sync_replica", "semisync_replica"}, {"clone", "mysql_clone"}} {
		if in.plugins[p[0]] == "" {
			statements = append(statements, fmt.Sprintf("INSTALL PLUGIN %s SONAME '%s.so'", p[0], p[1]))
		}
	}
	return statements
}

func (in installation) missingSettings(p database.Plan) (statements []string) {
	want := append([]rule{
		{name: "server_id", want: fmt.Sprint(mysqlbase.ServerID(p, in.set["server_id"]))},
		{name: "replica_net_timeout", want: "10"},
	}, rules...)
	for _, r := range want {
		if !r.holds(in.facts) && !r.file {
			statements = append(statements, r.statement())
		}
	}
	return statements
}

// startReadOnly are the variables that make the server start read-only, and without replicating.
var startReadOnly = []string{"read_only", "super_read_only", "skip_replica_start"}

func (c session) persisted(ctx context.Context) (map[string]string, error) {
	return c.Pairs(ctx, "SELECT variable_name AS name, variable_value AS value FROM performance_schema.persisted_variables")
}

func (i *installer) readOnlyStartSteps(ctx context.Context, c session, in installation) ([]database.Step, error) {
	if len(in.unpersisted) == 0 {
		return nil, nil
	}
	before, err := c.persisted(ctx)
	if before["event_scheduler"] == "ON" { // it must stay behind super_read_only
		in.unpersisted = append(in.unpersisted, persistScheduler)
	}
	steps := i.statements(in.unpersisted)
	var back []string
	for _, name := range startReadOnly {
		if value, was := before[name]; was {
			back = append(back, "SET PERSIST_ONLY "+name+" = "+mysqlbase.OnOff(value == "ON" || value == "1"))
		} else {
			back = append(back, "RESET PERSIST IF EXISTS "+name)
		}
	}
	steps[0].Undo = i.statements(back)[0].Do
	return steps, err
}

// missingAtStart lists the statements that are still needed to persist [startReadOnly].
func (c session) missingAtStart(ctx context.Context) (statements []string, err error) {
	persisted, err := c.persisted(ctx)
	for _, name := range startReadOnly {
		if value := persisted[name]; value != "ON" && value != "1" {
			statements = append(statements, "SET PERSIST_ONLY "+name+" = ON")
		}
	}
	return statements, err
}

// checkGTIDs refuses to switch GTIDs on at only one end of running replication, which would stop it.
func (in installation) checkGTIDs(p database.Plan) error {
	if in.set["gtid_mode"] == "ON" || p.Replaced || len(in.dumps()) == 0 && len(in.channels) == 0 && in.replica == nil {
		return nil
	}
	return fmt.Errorf("gtid_mode is %s, and turning it on here alone would break replication from or to this server; "+
		"first turn GTIDs on for all servers together (see docs/migrating.md), or remove that replication", in.set["gtid_mode"])
}

// gtidSteps switch GTIDs on while the server runs. It takes one mode at a time, and the last one
// only after all transactions without a GTID have ended.
func (i *installer) gtidSteps(in installation) []database.Step {
	modes := []string{"OFF", "OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"}
	modes = modes[slices.Index(modes, in.set["gtid_mode"])+1:]
	if len(modes) == 0 {
		return nil
	}
	text := "SET PERSIST enforce_gtid_consistency = ON, gtid_mode = ON: a replica without GTIDs can't connect afterwards"
	return i.step(text, func(c session, ctx context.Context) error {
		if err := c.Exec(ctx, "SET PERSIST enforce_gtid_consistency = ON"); err != nil {
			return err
		}
		patience, cancel := mysqlbase.Soon(ctx, 50*time.Second) // within the step's minute
		defer cancel()
		for _, mode := range modes {
			err := mysqlbase.Until(patience, func() (bool, error) {
				err := c.Exec(ctx, "SET PERSIST gtid_mode = "+mode)
				return err == nil || mode != "ON", err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (i *installer) accountSteps(ctx context.Context, c session, p database.Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	text, do, err := i.host.AccountStep(ctx, c.Session)
	if err := cmp.Or(err, c.clonable(ctx)); err != nil || do == nil {
		return nil, err
	}
	return i.step(text, func(c session, ctx context.Context) error { return do(ctx, c.Session) }), nil
}

// listenSteps let other machines connect. Debian's and Ubuntu's packages only listen on loopback,
// and bind_address can't be persisted. Files are read in the order of their names.
func (i *installer) listenSteps(server database.Lifecycle, p database.Plan, f facts) ([]database.Step, error) {
	addresses := strings.Split(f.set["bind_address"], ",")
	if len(slices.DeleteFunc(addresses, mysqlbase.Loopback)) > 0 && !p.Widen {
		return nil, nil
	}
	path := optionFile(i.o)
	if path == "" {
		return nil, fmt.Errorf("the server only listens on %s; set bind_address = * in its option file, and restart the server", f.set["bind_address"])
	}
	write := setup.Write(path, "# Written by solevip db init.\n[mysqld]\nbind_address = *\n")
	if f.set["bind_address"] == "*" { // it has not restarted since db detach
		return setup.Lasting(write), nil
	}
	return i.host.Restart(server, p, []string{"bind_address"}, i.restoreWritable(server, p, f)).After(p, write), nil
}

// optionFile is where db init may write options, or "".
func optionFile(o *Options) string {
	if dir := settingsDir("/etc"); o.Settings == "" && o.Control == "" && dir != "" {
		return dir + "/zz-solevip.cnf"
	}
	return o.Settings
}

// settingsDir is the directory whose files the server reads last, or "". Oracle's .rpm has
// my.cnf.d, and doesn't include it.
func settingsDir(etc string) string {
	if dir := etc + "/mysql/mysql.conf.d"; exists(dir) {
		return dir
	}
	dir := etc + "/my.cnf.d"
	if text, _ := confine.ReadConfig(etc + "/my.cnf"); strings.Contains("\n"+string(text), "\n!includedir "+dir) {
		return dir
	}
	return ""
}

// restoreWritable returns a function that makes a restarted server writable again. It returns nil
// if the server was read-only, or if the daemon will promote it.
func (i *installer) restoreWritable(server database.Lifecycle, p database.Plan, f facts) func(context.Context) error {
	if p.Managed || f.on("read_only") {
		return nil
	}
	return func(ctx context.Context) error { return server.Promote(ctx, false) }
}

// statements returns a step that runs the statements, if there are any.
func (i *installer) statements(all []string) []database.Step {
	if len(all) == 0 {
		return nil
	}
	return i.step(strings.Join(all, "; "), func(c session, ctx context.Context) error { return c.Do(ctx, all...) })
}

// step runs a function that may write as an administrator, even on a read-only server.
func (i *installer) step(text string, do func(session, context.Context) error) []database.Step {
	return []database.Step{{Text: text, Do: func(ctx context.Context) error {
		return i.db.with(ctx, func(c session, f facts) error {
			if !f.on("super_read_only") {
				return do(c, ctx)
			}
			if err := c.Exec(ctx, "SET GLOBAL super_read_only = OFF"); err != nil {
				return err
			}
			err := do(c, ctx)
			// The time may be up, and the connection gone with it.
			ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), 10*time.Second)
			defer cancel()
			return errors.Join(err, i.db.with(ctx, func(c session, _ facts) error { return c.Exec(ctx, "SET GLOBAL super_read_only = ON") }))
		})
	}}}
}

// dropIn makes the unit call solevip before each start and stop. An orderly stop acknowledges
// commits that no replica has, so the server is demoted first. If that fails it is killed instead.
func dropIn(u unit.Unit, p database.Plan) string {
	start := fmt.Sprintf("ExecStartPre=+%s db role %s --run-dir %s\n", p.Program, p.Group, p.RunDir)
	return u.Text(p, unit.Parts{Start: start, Asks: true, KillUnlessDemoted: true})
}
