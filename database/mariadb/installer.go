package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/internal/problem"
)

// installer plans the steps of db init and db detach.
type installer struct {
	o           *Options
	host        *mysqlbase.Host
	server      database.Lifecycle
	db          *connections
	optionFile  *optionFile
	replication *replication
}

// Plan is what [Server.Setup] prepares a server for.
type Plan = database.Plan

var startsReadOnly = setting{name: "read_only", value: "ON", once: true}

// A binary log that db init turns on expires after seven days.
const expiry, defaultExpiry = "binlog_expire_logs_seconds", "604800"

// setting is a line of the settings file.
type setting struct {
	name, value string
	restart     bool // the server takes it only when it starts
	once        bool // only its start needs it: the running server may differ
}

// settings are those that lossless failover needs. doc.go and the rules in problems.go say why.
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

func (in *installer) Setup(ctx context.Context, p Plan) ([]database.Step, error) {
	c, err := in.db.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(f.usable(), c.CheckSource(ctx, p, f.replica, f.writable())); err != nil {
		return nil, err
	}
	if err := c.refuseOmissions(ctx, f); err != nil {
		return nil, err
	}
	more, err := c.Pairs(ctx, `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_variables
		WHERE variable_name IN ('bind_address', 'relay_log', 'log_bin_basename')`)
	if err != nil {
		return nil, err
	}
	maps.Copy(f.set, more)
	if err := setup.CanReceive(p, programs()); err != nil {
		return nil, err
	}
	if err := in.host.Rebuilder.FitsCopy(ctx); err != nil && p.Replaced {
		return nil, err
	}
	account, err := in.accountSteps(ctx, c, p)
	if err != nil {
		return nil, err
	}
	unit, err := in.unitSteps(ctx, p)
	if err != nil {
		return nil, err
	}
	format, err := in.formatSteps(ctx, c, p, f)
	if err != nil {
		return nil, err
	}
	file := in.optionFile.read()
	want := wanted(p, f, file)
	if err := checkOneLine(want); err != nil {
		return nil, err
	}
	writable := f.set["read_only"] == "OFF" && !p.Managed
	// A writable server gets read_only in its file last, so an aborted init leaves it usable.
	var last []database.Step
	final := append(slices.Clone(want), startsReadOnly)
	if writable && file.values[startsReadOnly.name] == "" {
		last = file.addReadOnly(final)
	} else {
		want = final
	}
	write := slices.Concat(file.write(want), in.optionFile.certificate(in.host, f).steps(),
		in.optionFile.instrumentSteps(ctx, f))
	if writable {
		last = append(last, unit...)
	} else {
		write = append(write, setup.Lasting(unit)...)
	}
	apply, err := in.apply(in.server, p, write, want, f)
	return slices.Concat(in.host.DisableSocket(ctx), apply, format, account, last), err
}

func (in *installer) accountSteps(ctx context.Context, c *session, p Plan) ([]database.Step, error) {
	if !p.Data {
		return nil, nil
	}
	text, do, err := in.host.AccountStep(ctx, c.Session)
	if do == nil {
		return nil, err
	}
	return []database.Step{{Text: text, Do: in.db.with(func(c *session, ctx context.Context) error { return do(ctx, c.Session) })}}, nil
}

// wanted are the settings of this server. What was written once stays, or the file would change
// each time. Names and addresses stay as the server has them: another file may have set them.
func wanted(p Plan, f facts, file settingsText) []setting {
	out := settings(serverID(p, f, file))
	relay := slices.IndexFunc(out, func(set setting) bool { return set.name == "relay_log" })
	out[relay].value = cmp.Or(f.set["relay_log"], out[relay].value)
	if file.hasRelaySync() { // it stays in the place by which fix recognizes it
		above := slices.IndexFunc(out, func(set setting) bool { return set.name == "sync_binlog" })
		out = slices.Insert(out, above+1, setting{name: relaysync.Variable, value: "1", once: true})
	}
	if name := file.values["log_bin"]; f.set["log_bin"] != "ON" || name != "" { // else it keeps its name
		if now := f.set["log_bin_basename"]; now != "" && filepath.Base(now) != filepath.Base(name) {
			name = now
		}
		out = append(out, setting{name: "log_bin", value: cmp.Or(name, "binlog"), restart: true})
	}
	// With the unlimited timeout, the administrator's semi-sync would block commits while the replica is away.
	const semiSync = "rpl_semi_sync_master_enabled"
	if inherited := !p.Managed && f.set[semiSync] == "ON" && !f.waits(); inherited || file.values[semiSync] != "" {
		out = slices.Insert(out, 0, setting{name: semiSync, value: "OFF", once: !inherited})
	}
	seconds := file.values[expiry]
	// By default all logs are kept, until the disk is full. The operator may rely on that for logs
	// that were on already.
	if kept, known := mysqlbase.LogsKept(f.set); !known && f.set["log_bin"] != "ON" || seconds != "" {
		if known {
			seconds = strconv.Itoa(int(kept.Seconds()))
		}
		out = append(out, setting{name: expiry, value: cmp.Or(seconds, defaultExpiry)})
	}
	if now := f.set["bind_address"]; p.Widen || mysqlbase.Loopback(now) {
		out = append(out, setting{name: "bind_address", value: "*", restart: true})
	} else if written := file.values["bind_address"]; written != "" {
		out = append(out, setting{name: "bind_address", value: cmp.Or(now, written), once: true})
	}
	return out
}

// checkOneLine refuses a value of the server's that would add lines to the file. Programs that root
// runs read that file too.
func checkOneLine(want []setting) error {
	for _, set := range want {
		if strings.ContainsFunc(set.value, unicode.IsControl) {
			return fmt.Errorf("the server's %s contains a control character; change it", set.name)
		}
	}
	return nil
}

// usable refuses a server that can't fail over without loss.
func (f facts) usable() error {
	var major, minor int
	fmt.Sscanf(f.set["version"], "%d.%d", &major, &minor)
	switch {
	case f.set["wsrep_on"] == "ON":
		return errors.New("this is a Galera cluster, which has its own way to replicate; solevip can't manage it")
	case f.inEngineLog():
		return errors.New("the binary log is kept inside InnoDB, which doesn't support lossless semi-synchronous replication; remove binlog_storage_engine from the server's option file")
	case major < 10 || major == 10 && minor < 6:
		return fmt.Errorf("MariaDB %s is too old; 10.6 or later is needed; "+
			"on RHEL 9, upgrade to a newer stream of dnf module list mariadb", f.set["version"])
	}
	return nil
}

// refuseOmissions refuses a server that filters what it logs or applies. Each member may become the
// primary or the standby.
func (c *session) refuseOmissions(ctx context.Context, f facts) error {
	if err := f.refuseFilters(); err != nil {
		return err
	}
	if skipped := f.set["slave_skip_errors"]; skipped != "OFF" {
		return fmt.Errorf("as a replica this server would skip writes (slave_skip_errors is %s); remove that from the server's option file, and restart the server", skipped)
	}
	if overdue(f.firstWaiting()) { // the log may be locked; the daemon reports its filters
		return nil
	}
	log, err := c.Row(ctx, logStatus)
	if filters := mysqlbase.LogFilters(log, false); len(filters) > 0 {
		return fmt.Errorf("%s; %s", filters[0].Text, filters[0].Remedy)
	}
	return err
}

// unitSteps write the drop-in. Where a Control starts the server, its options are that program's.
func (in *installer) unitSteps(ctx context.Context, p Plan) ([]database.Step, error) {
	if in.o.Control == "" && in.optionFile.path() == "" {
		return nil, errors.New("no directory for the server's option files was found (/etc/mysql/mariadb.conf.d or /etc/my.cnf.d)")
	}
	return in.host.WriteDropIn(ctx, p, in.dropIn(p))
}

// apply puts into effect the settings that the write steps store. It restarts only if necessary.
func (in *installer) apply(server database.Lifecycle, p Plan, write []database.Step, want []setting, f facts) ([]database.Step, error) {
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
	// A server that replicates already isn't restarted only for its certificate. The status asks for that.
	replicates := p.Managed || slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return strings.HasPrefix(t["command"], "Binlog Dump")
	})
	if in.optionFile.certificate(in.host, f).awaitsRestart(f) && (len(restart) > 0 || !replicates) {
		restart = append(restart, "ssl_cert")
	}
	switch {
	case len(restart) > 0 && in.optionFile.path() == "":
		return nil, fmt.Errorf("%s must start the server with other settings: %s", in.o.Control, strings.Join(restart, ", "))
	case p.Replaced || len(change)+len(restart) == 0:
		return setup.Lasting(write), nil
	case len(restart) > 0:
		return in.host.Restart(server, p, restart, in.asBefore(p, f)).After(p, write), nil
	}
	return append(setup.Lasting(write), database.Step{
		Text: strings.Join(change, "; "),
		Do:   in.db.with(func(c *session, ctx context.Context) error { return c.Do(ctx, change...) }),
	}), nil
}

// asBefore restores writes and scheduled events after a restart. It is nil if the server was
// read-only, or if the daemon promotes it.
func (in *installer) asBefore(p Plan, f facts) func(context.Context) error {
	if p.Managed || f.set["read_only"] != "OFF" {
		return nil
	}
	statements := []string{"SET GLOBAL read_only = OFF"}
	if f.set["event_scheduler"] == "ON" {
		statements = append(statements, "SET GLOBAL event_scheduler = ON")
	}
	return in.db.with(func(c *session, ctx context.Context) error { return c.Do(ctx, statements...) })
}

// serverID is the id that setup gives the server. A primary with a binary log keeps even the
// default, because it may need no restart, and then its clients stay connected: see forWriting.
func serverID(p Plan, f facts, file settingsText) uint32 {
	keeps := p.Data && f.set["log_bin"] == "ON" || !p.Replaced && file.values["server_id"] == "1"
	if keeps && p.ID == 0 && f.set["server_id"] == "1" {
		return 1
	}
	return mysqlbase.ServerID(p, f.set["server_id"])
}

// dropIn has the unit ask for the role each time before it starts the server: the ledger says
// whether this server keeps what no replica has acknowledged. Without an answer it doesn't start.
func (in *installer) dropIn(p Plan) string {
	start := fmt.Sprintf(`EnvironmentFile=-%[1]s
ExecStartPre=+/bin/sh -c 'mkdir -p %[2]s && { mv -f %[5]s %[1]s 2>/dev/null || exec %[3]s db role %[4]s >%[1]s; }'
`, in.o.RoleFile, filepath.Dir(in.o.RoleFile), p.Program, p.Group, keepFile(in.o))
	return in.host.Unit().Text(p, unit.Parts{Start: start, Asks: true})
}

func (in *installer) Cautions(ctx context.Context, p database.Plan) ([]dbstate.Problem, error) {
	tables, err := in.host.MemoryTables(ctx, p)
	if ineligible := in.host.Rebuilder.FitsCopy(ctx); ineligible != nil {
		tables = append(tables, dbstate.Problem{Code: problem.CannotCopy, Text: "this server can't be rebuilt, which may be necessary after a crash: " + ineligible.Error()})
	}
	return slices.Concat(setup.Missing(programs()), in.unitCautions(ctx), tables, in.host.AccountCautions(ctx, p)), err
}

func programs() []setup.Program {
	const backup = "mariadb-backup (MariaDB-backup from MariaDB's repository, mariadb on SUSE)"
	return []setup.Program{
		{Path: "mariadb-backup", Packages: backup, Without: "no base backup can be sent or received", Receives: true},
		{Path: "mbstream", Packages: backup, Without: "no base backup can be received", Receives: true},
		{Path: "mariadb-binlog", Packages: "mariadb-server (mariadb on Red Hat)", Without: "errant transactions can't be shown"},
	}
}

// unitCautions reads the command and the options with which the unit starts the server.
func (in *installer) unitCautions(ctx context.Context) []dbstate.Problem {
	if in.o.Control != "" {
		return nil
	}
	if command := in.host.Unit().Property(ctx, "ExecStart"); command != "" && !strings.Contains(command, "MYSQLD_OPTS") {
		return []dbstate.Problem{dropsOptions(in.o.Unit)}
	}
	if setsOptions.MatchString(in.host.Unit().Property(ctx, "Environment")) {
		return []dbstate.Problem{{
			Code:   problem.DatabaseUnit,
			Text:   in.o.Unit + " sets MYSQLD_OPTS, and solevip replaces that: the server loses those options at its next start, except for its option files, data directory, socket and port",
			Remedy: "move the options into the server's option file",
		}}
	}
	return nil
}

var setsOptions = regexp.MustCompile(`"MYSQLD_OPTS=[^"]+|(^| )MYSQLD_OPTS=[^ "]+`)
