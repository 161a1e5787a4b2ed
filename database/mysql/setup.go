package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/setup"
)

// privileges are what the account may do: read the binary log, and ask how replication stands.
const privileges = "REPLICATION SLAVE, REPLICATION CLIENT"

// installation is what a setup needs to know beside the facts.
type installation struct {
	facts
	plugins map[string]string // their status, by name
}

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself. Settings are made with SET PERSIST, which needs no restart and overrides all files.
func (s *Server) Setup(ctx context.Context, p database.Plan) (steps []database.Step, err error) {
	err = s.with(ctx, func(c session, f facts) error {
		in, err := c.installation(ctx, f)
		if err != nil {
			return err
		}
		if err := cmp.Or(in.usable(), s.host.FitsCopy(ctx)); err != nil {
			return err
		}
		account, err1 := s.accountSteps(ctx, c, p)
		unit, err2 := s.unitSteps(ctx, p)
		listen, err3 := s.listenSteps(p, f)
		closing, err4 := s.closingSteps(ctx, c, in)
		closing = append(closing, unit...)
		// An open server is made to start closed last of all: until then it survives an init that ends.
		last := slices.Concat(listen, closing)
		if p.Managed || f.on("read_only") {
			last = slices.Concat(setup.Lasting(closing), listen)
		}
		steps = slices.Concat(s.statements(in.missingPlugins()), s.gtidSteps(in), s.statements(in.missingSettings(p)), account, last)
		return cmp.Or(err1, err2, err3, err4)
	})
	return steps, err
}

func (c session) installation(ctx context.Context, f facts) (installation, error) {
	more, err1 := c.Row(ctx, selectVariables("bind_address persisted_globals_load performance_schema"))
	plugins, err2 := c.Pairs(ctx, "SELECT plugin_name AS name, plugin_status AS value FROM information_schema.plugins")
	unpersisted, err3 := c.closedAtStart(ctx)
	filters, err4 := c.filters(ctx)
	log, err5 := c.Row(ctx, f.logStatus())
	maps.Copy(f.set, more)
	f.unpersisted, f.filters, f.log, f.logKnown = unpersisted, filters, log, true
	return installation{f, plugins}, cmp.Or(err1, err2, err3, err4, err5)
}

// usable refuses what can't keep the promise.
func (in installation) usable() error {
	switch {
	case in.before(8, 0, 27):
		return fmt.Errorf("MySQL %s is too old; 8.0.27 or later is needed", in.set["version"])
	case in.plugins["group_replication"] == "ACTIVE" || in.plugins["wsrep"] == "ACTIVE":
		return errors.New("this server uses Group Replication or Galera, which manage failover themselves; solevip can't manage it")
	case in.plugins["rpl_semi_sync_master"] != "" || in.plugins["rpl_semi_sync_slave"] != "":
		return errors.New("the deprecated plugins rpl_semi_sync_master and rpl_semi_sync_slave conflict with their replacements; remove them with UNINSTALL PLUGIN, and from the server's option file")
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
	return in.takesEverything()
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

// startClosed are the variables that make the server start closed, and without replicating.
var startClosed = []string{"read_only", "super_read_only", "skip_replica_start"}

func (c session) persisted(ctx context.Context) (map[string]string, error) {
	return c.Pairs(ctx, "SELECT variable_name AS name, variable_value AS value FROM performance_schema.persisted_variables")
}

// closingSteps persist those variables.
func (s *Server) closingSteps(ctx context.Context, c session, in installation) ([]database.Step, error) {
	steps := s.statements(in.unpersisted)
	if len(steps) == 0 {
		return nil, nil
	}
	before, err := c.persisted(ctx)
	var back []string
	for _, name := range startClosed {
		if value, was := before[name]; was {
			back = append(back, "SET PERSIST_ONLY "+name+" = "+mysqlbase.OnOff(value == "ON" || value == "1"))
		} else {
			back = append(back, "RESET PERSIST IF EXISTS "+name)
		}
	}
	steps[0].Undo = s.statements(back)[0].Do
	return steps, err
}

// closedAtStart lists the statements that are missing for the server to start closed, and without
// replicating.
func (c session) closedAtStart(ctx context.Context) (statements []string, err error) {
	persisted, err := c.persisted(ctx)
	for _, name := range startClosed {
		if value := persisted[name]; value != "ON" && value != "1" {
			statements = append(statements, "SET PERSIST_ONLY "+name+" = ON")
		}
	}
	return statements, err
}

// gtidSteps switch GTIDs on while the server runs. It takes one mode at a time, and the last one
// only after all transactions without a GTID have ended.
func (s *Server) gtidSteps(in installation) []database.Step {
	modes := []string{"OFF", "OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"}
	modes = modes[slices.Index(modes, in.set["gtid_mode"])+1:]
	if len(modes) == 0 {
		return nil
	}
	text := "SET PERSIST enforce_gtid_consistency = ON, gtid_mode = ON: existing replicas of this server need GTIDs, too"
	return s.step(text, func(c session, ctx context.Context) error {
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

func (s *Server) accountSteps(ctx context.Context, c session, p database.Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	text, do, err := s.host.AccountStep(ctx, c.Session)
	if err := cmp.Or(err, c.clonable(ctx)); err != nil || do == nil {
		return nil, err
	}
	return s.step(text, func(c session, ctx context.Context) error { return do(ctx, c.Session) }), nil
}

func (s *Server) unitSteps(ctx context.Context, p database.Plan) ([]database.Step, error) {
	if s.o.Control != "" {
		return nil, nil
	}
	return s.host.WriteDropIn(ctx, dropIn(s.host.Unit(), p), p.Program, p.Group, p.RunDir, p.File, p.Node)
}

// listenSteps let other machines connect. Debian's and Ubuntu's packages only listen on loopback,
// and bind_address can't be persisted. Files are read in the order of their names.
func (s *Server) listenSteps(p database.Plan, f facts) ([]database.Step, error) {
	addresses := strings.Split(f.set["bind_address"], ",")
	if len(slices.DeleteFunc(addresses, mysqlbase.Loopback)) > 0 {
		return nil, nil
	}
	path := s.o.Settings
	if dir := settingsDir("/etc"); path == "" && s.o.Control == "" && dir != "" {
		path = dir + "/zz-solevip.cnf"
	}
	if path == "" {
		return nil, fmt.Errorf("the server only listens on %s; set bind_address = * in its option file, and restart the server", f.set["bind_address"])
	}
	write := mysqlbase.Write(path, "# Written by solevip db init.\n[mysqld]\nbind_address = *\n")
	return s.host.Restart(s, p, []string{"bind_address"}, s.asBefore(p, f)).After(p, write), nil
}

// settingsDir is the directory whose files the server reads last, or "". Oracle's .rpm has my.cnf.d,
// and doesn't include it.
func settingsDir(etc string) string {
	if dir := etc + "/mysql/mysql.conf.d"; exists(dir) {
		return dir
	}
	dir := etc + "/my.cnf.d"
	if text, _ := os.ReadFile(etc + "/my.cnf"); strings.Contains("\n"+string(text), "\n!includedir "+dir) {
		return dir
	}
	return ""
}

// asBefore gives a server that was restarted back to its clients. It is nil where the server was
// closed, or is the daemon's to open.
func (s *Server) asBefore(p database.Plan, f facts) func(context.Context) error {
	switch {
	case p.Managed || f.on("read_only"):
		return nil
	case f.replica == nil:
		return func(ctx context.Context) error { return s.Open(ctx, false) }
	}
	return func(ctx context.Context) error { // Open would refuse a server that follows another
		return s.with(ctx, func(c session, _ facts) error { return c.Exec(ctx, "SET GLOBAL read_only = OFF") })
	}
}

// statements is the step that runs some, if there are any.
func (s *Server) statements(all []string) []database.Step {
	if len(all) == 0 {
		return nil
	}
	return s.step(strings.Join(all, "; "), func(c session, ctx context.Context) error { return c.Do(ctx, all...) })
}

// step runs a function that may write as an administrator, also on a server that is closed.
func (s *Server) step(text string, do func(session, context.Context) error) []database.Step {
	return []database.Step{{Text: text, Do: func(ctx context.Context) error {
		return s.with(ctx, func(c session, f facts) error {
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
			return errors.Join(err, s.with(ctx, func(c session, _ facts) error { return c.Exec(ctx, "SET GLOBAL super_read_only = ON") }))
		})
	}}}
}
