package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
)

// Plan is what [Server.Setup] prepares a server for.
type Plan = database.Plan

// startsClosed makes the server start closed.
var startsClosed = setting{name: "read_only", value: "ON", once: true}

// setting is a line of the settings file.
type setting struct {
	name, value string
	restart     bool // the server takes it only when it starts
	once        bool // only its start needs it: now the server may be open
}

// settings are those that the promise rests on; the package's comment and the rules in problems.go
// say why.
func settings(id uint32) []setting {
	return []setting{
		{name: "server_id", value: strconv.FormatUint(uint64(id), 10)},
		{name: "log_slave_updates", value: "ON", restart: true},
		{name: "relay_log", value: "relay-bin", once: true}, // or the name changes with the host's, and the log is lost
		{name: "gtid_strict_mode", value: "ON"},
		{name: "sync_binlog", value: "1"},
		{name: "innodb_flush_log_at_trx_commit", value: "1"},
		{name: "rpl_semi_sync_master_wait_point", value: "AFTER_SYNC"},
		{name: "rpl_semi_sync_master_timeout", value: mysqlbase.WaitForever},
		{name: "slave_net_timeout", value: "10"},
	}
}

// Setup lists what is still to be done before solevip can manage this server. It changes nothing
// itself.
func (s *Server) Setup(ctx context.Context, p Plan) ([]database.Step, error) {
	c, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return nil, err
	}
	if err := f.usable(); err != nil {
		return nil, err
	}
	if err := c.leavesNothingOut(ctx, f); err != nil {
		return nil, err
	}
	more, err := c.Pairs(ctx, `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_variables
		WHERE variable_name IN ('bind_address', 'relay_log', 'log_bin_basename')`)
	if err != nil {
		return nil, err
	}
	for name, value := range more {
		f.set[name] = value
	}
	if err := setup.CanReceive(p, s.programs()); err != nil {
		return nil, err
	}
	if err := s.host.FitsCopy(ctx); err != nil && p.Replaced {
		return nil, err
	}
	account, err := s.accountSteps(ctx, c, p)
	if err != nil {
		return nil, err
	}
	unit, err := s.unitSteps(ctx, p)
	if err != nil {
		return nil, err
	}
	file := s.readSettings()
	want := wanted(p, f, file)
	open := f.set["read_only"] == "OFF" && !p.Managed
	// An open server is made to start closed last of all: until then it survives an init that ends.
	var closing []database.Step
	final := append(slices.Clone(want), startsClosed)
	if open && file.values[startsClosed.name] == "" {
		closing = file.close(final)
	} else {
		want = final
	}
	write := file.write(want)
	if open {
		closing = append(closing, unit...)
	} else {
		write = append(write, setup.Lasting(unit)...)
	}
	apply, err := s.apply(p, write, want, f)
	return slices.Concat(s.host.DisableSocket(ctx), apply, account, closing), err
}

func (s *Server) accountSteps(ctx context.Context, c *session, p Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	text, do, err := s.host.AccountStep(ctx, c.Session)
	if do == nil {
		return nil, err
	}
	return []database.Step{{Text: text, Do: s.with(func(c *session, ctx context.Context) error { return do(ctx, c.Session) })}}, nil
}

// wanted are the settings of this server. What was written once stays, or the file would change
// each time. Names and addresses stay as the server has them: another file may have set them.
func wanted(p Plan, f facts, file settingsText) []setting {
	out := settings(serverID(p, f, file))
	relay := slices.IndexFunc(out, func(set setting) bool { return set.name == "relay_log" })
	out[relay].value = cmp.Or(f.set["relay_log"], out[relay].value)
	if file.hasRelaySync() { // it stays in the place by which Mend knows it
		above := slices.IndexFunc(out, func(set setting) bool { return set.name == "sync_binlog" })
		out = slices.Insert(out, above+1, setting{name: relaysync.Variable, value: "1", once: true})
	}
	if name := file.values["log_bin"]; f.set["log_bin"] != "ON" || name != "" { // else it keeps its name
		if now := f.set["log_bin_basename"]; now != "" && filepath.Base(now) != filepath.Base(name) {
			name = now
		}
		out = append(out, setting{name: "log_bin", value: cmp.Or(name, "binlog"), restart: true})
	}
	seconds := file.values["binlog_expire_logs_seconds"]
	if kept, known := mysqlbase.LogsKept(f.set); !known || seconds != "" { // by default all are kept, until the disk is full
		if known {
			seconds = strconv.Itoa(int(kept.Seconds()))
		}
		out = append(out, setting{name: "binlog_expire_logs_seconds", value: cmp.Or(seconds, "604800")})
	}
	if now := f.set["bind_address"]; mysqlbase.Loopback(now) {
		out = append(out, setting{name: "bind_address", value: "*", restart: true})
	} else if written := file.values["bind_address"]; written != "" {
		out = append(out, setting{name: "bind_address", value: cmp.Or(now, written), once: true})
	}
	return out
}

// usable refuses what can't keep the promise.
func (f facts) usable() error {
	var major, minor int
	fmt.Sscanf(f.set["version"], "%d.%d", &major, &minor)
	switch {
	case f.set["wsrep_on"] == "ON":
		return errors.New("this is a Galera cluster, which has its own way to replicate; solevip can't manage it")
	case f.inEngineLog():
		return errors.New("the binary log is kept inside InnoDB, which doesn't support lossless semi-synchronous replication; remove binlog_storage_engine from the server's option file")
	case major < 10 || major == 10 && minor < 6:
		return fmt.Errorf("MariaDB %s is too old; 10.6 or later is needed", f.set["version"])
	}
	return nil
}

// leavesNothingOut refuses a server that filters what it logs or applies. Each member may become
// the writer or the partner.
func (c *session) leavesNothingOut(ctx context.Context, f facts) error {
	if err := f.takesEverything(); err != nil {
		return err
	}
	if skipped := f.set["slave_skip_errors"]; skipped != "OFF" {
		return fmt.Errorf("as a replica this server would skip writes (slave_skip_errors is %s); remove that from the server's option file, and restart the server", skipped)
	}
	if lasts(f.firstWaiting()) { // the log may be locked; the daemon reports its filters
		return nil
	}
	filters, err := c.LeftOut(ctx, logStatus)
	if len(filters) > 0 {
		return fmt.Errorf("%s; %s", filters[0].Text, filters[0].Remedy)
	}
	return err
}

// unitSteps write the drop-in. Where a Control starts the server, its options are that program's.
func (s *Server) unitSteps(ctx context.Context, p Plan) ([]database.Step, error) {
	if s.o.Control != "" {
		return nil, nil
	}
	if s.settingsFile() == "" {
		return nil, errors.New("no directory for the server's option files was found (/etc/mysql/mariadb.conf.d or /etc/my.cnf.d)")
	}
	return s.host.WriteDropIn(ctx, s.dropIn(p), p.Program, p.Group, p.RunDir, p.File, p.Node)
}

// apply has the server take the settings that some steps write: by a restart only where it must be.
func (s *Server) apply(p Plan, write []database.Step, want []setting, f facts) ([]database.Step, error) {
	var change, restart []string
	for _, set := range want {
		now, known := f.set[set.name]
		switch {
		case set.once || known && strings.EqualFold(now, set.value) || set.name == "log_bin" && now == "ON":
		case set.restart:
			restart = append(restart, set.name)
		default:
			change = append(change, "SET GLOBAL "+set.name+" = "+set.value)
		}
	}
	switch {
	case len(restart) > 0 && s.settingsFile() == "":
		return nil, fmt.Errorf("%s must start the server with other settings: %s", s.o.Control, strings.Join(restart, ", "))
	case p.Replaced || len(change)+len(restart) == 0:
		return setup.Lasting(write), nil
	case len(restart) > 0:
		return s.host.Restart(s, p, restart, s.asBefore(p, f)).After(p, write), nil
	}
	return append(setup.Lasting(write), database.Step{
		Text: strings.Join(change, "; "),
		Do:   s.with(func(c *session, ctx context.Context) error { return c.Do(ctx, change...) }),
	}), nil
}

// asBefore gives a server that was restarted back to its clients and its scheduled events. It is
// nil where the server was closed, or is the daemon's to open.
func (s *Server) asBefore(p Plan, f facts) func(context.Context) error {
	if p.Managed || f.set["read_only"] != "OFF" {
		return nil
	}
	statements := []string{"SET GLOBAL read_only = OFF"}
	if f.set["event_scheduler"] == "ON" {
		statements = append(statements, "SET GLOBAL event_scheduler = ON")
	}
	return s.with(func(c *session, ctx context.Context) error { return c.Do(ctx, statements...) })
}

func (s *Server) with(do func(*session, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := s.session(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		return do(c, ctx)
	}
}
