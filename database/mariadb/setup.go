package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Plan is what [Server.Setup] prepares a server for.
type Plan = database.Plan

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
		{name: "sync_relay_log", value: "1"},
		{name: "innodb_flush_log_at_trx_commit", value: "1"},
		{name: "rpl_semi_sync_master_wait_point", value: "AFTER_SYNC"},
		{name: "rpl_semi_sync_master_timeout", value: mysqlbase.WaitForever},
		{name: "slave_net_timeout", value: "10"},
		{name: "read_only", value: "ON", once: true},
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
	more, err := c.Pairs(ctx, `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_variables
		WHERE variable_name IN ('bind_address', 'relay_log')`)
	if err != nil {
		return nil, err
	}
	for name, value := range more {
		f.set[name] = value
	}
	want := s.wanted(p, f)
	steps, err := s.files(p, want)
	if err != nil {
		return nil, err
	}
	apply, err := s.apply(want, f)
	if err != nil {
		return nil, err
	}
	steps = append(steps, s.host.DisableSocket(ctx)...)
	steps = append(steps, apply...)
	if p.Data {
		ready, err := c.AccountReady(ctx)
		if err != nil {
			return nil, err
		}
		if !ready {
			steps = append(steps, database.Step{
				Text: fmt.Sprintf("create the schema solevip, and the account %s with %s", mysqlbase.Account, privileges),
				Do:   s.with((*session).createAccount),
			})
		}
	}
	return steps, nil
}

// wanted are the settings of this server. What was written once stays, or the file would change
// each time.
func (s *Server) wanted(p Plan, f facts) []setting {
	written, _ := os.ReadFile(s.settingsFile())
	has := func(name string) bool { return strings.Contains(string(written), "\n"+name+" = ") }
	out := settings(mysqlbase.ServerID(p.ID, f.set["server_id"]))
	if f.set["log_bin"] != "ON" || has("log_bin") { // else it keeps its name
		out = append(out, setting{name: "log_bin", value: "binlog", restart: true})
	}
	if _, known := mysqlbase.LogsKept(f.set); !known || has("binlog_expire_logs_seconds") { // by default all are kept, until the disk is full
		out = append(out, setting{name: "binlog_expire_logs_seconds", value: "604800"})
	}
	if mysqlbase.Loopback(f.set["bind_address"]) || has("bind_address") {
		out = append(out, setting{name: "bind_address", value: "*", restart: true})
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
		return errors.New("the binary log is kept inside InnoDB, where commits can't wait before others see them; remove binlog_storage_engine from the server's file")
	case major < 10 || major == 10 && minor < 6:
		return fmt.Errorf("MariaDB %s is too old; 10.6 or later is needed", f.set["version"])
	}
	return nil
}

// files are the steps that write files. Where a Control starts the server, its options are that
// program's.
func (s *Server) files(p Plan, want []setting) ([]database.Step, error) {
	var steps []database.Step
	path := s.settingsFile()
	if path != "" {
		text := "# Written by solevip db init. A server that starts is closed: solevip opens the one that may take writes.\n[mariadbd]\n"
		for _, set := range want {
			text += set.name + " = " + set.value + "\n"
		}
		steps = append(steps, mysqlbase.Write(path, text)...)
	}
	if s.o.Control != "" {
		return steps, nil
	}
	if path == "" {
		return nil, errors.New("no directory for the server's settings is there (/etc/mysql/mariadb.conf.d or /etc/my.cnf.d)")
	}
	unit, err := s.host.WriteDropIn(s.dropIn(p), p.Program, p.Group, p.RunDir, p.File, p.Node)
	return append(steps, unit...), err
}

func (s *Server) settingsFile() string {
	if s.o.Settings != "" || s.o.Control != "" {
		return s.o.Settings
	}
	for _, dir := range []string{"/etc/mysql/mariadb.conf.d", "/etc/my.cnf.d"} {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return dir + "/90-solevip.cnf"
		}
	}
	return ""
}

// apply has the running server take the settings: by a restart only where it must be.
func (s *Server) apply(want []setting, f facts) ([]database.Step, error) {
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
	var steps []database.Step
	if len(change) > 0 {
		steps = append(steps, database.Step{
			Text: strings.Join(change, "; "),
			Do:   s.with(func(c *session, ctx context.Context) error { return c.Do(ctx, change...) }),
		})
	}
	if len(restart) > 0 && s.settingsFile() == "" {
		return nil, fmt.Errorf("%s must start the server with other settings: %s", s.o.Control, strings.Join(restart, ", "))
	}
	if len(restart) > 0 {
		steps = append(steps, database.Step{
			Text: "restart the server, for " + strings.Join(restart, ", ") + ": its clients are cut off",
			Do:   func(ctx context.Context) error { return s.host.Restart(ctx, s, f.set["read_only"] == "OFF") },
		})
	}
	return steps, nil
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
