package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/problem"
)

// harm is what a problem means for a failover.
type harm int

const (
	noted  harm = iota
	warns       // it needs fixing, but a failover would lose nothing
	breaks      // a failover could lose a write, or fail
	gap         // and writes may be missing already
)

func (h harm) problem(code problem.Code, text, remedy string) dbstate.Problem {
	return dbstate.Problem{Code: code, Text: text, Remedy: remedy, Warns: h == warns, Breaks: h >= breaks, Gap: h == gap}
}

func either(holds bool, then, otherwise harm) harm {
	if holds {
		return then
	}
	return otherwise
}

// rule is what a setting must be.
type rule struct {
	name, want string
	why        string // after "SETTING is VALUE: "
	// The harm in each role. On a read-only server without a source it is a warning at most.
	primary, replica harm
	file             bool // it can't be changed while the server runs
}

var rules = []rule{
	{"log_bin", "1", "nothing can be replicated", gap, breaks, true},
	{"log_replica_updates", "1", "after a failover to this server, a lagging replica can't catch up from it", warns, warns, true},
	{"innodb_doublewrite", "ON", "a power cut can corrupt the data", warns, warns, true},
	skipErrors,
	{"sync_binlog", "1", "a power cut loses acknowledged writes", warns, warns, false},
	{"innodb_flush_log_at_trx_commit", "1", "a power cut loses acknowledged writes", warns, warns, false},
	{"binlog_error_action", "ABORT_SERVER", "commits continue without replication when the binary log can't be written", warns, warns, false},
	{"replica_exec_mode", "STRICT", "a replica skips transactions that fail to apply", warns, gap, false},
}

var skipErrors = rule{"replica_skip_errors", "OFF", "a replica skips transactions that fail to apply", warns, gap, true}

// waitRules are set by [connections.setSemiSync]. They don't matter while semi-sync is off.
var waitRules = []rule{
	{name: "rpl_semi_sync_source_timeout", want: mysqlbase.WaitForever, why: "after that timeout, commits succeed without a replica's acknowledgement"},
	{name: "rpl_semi_sync_source_wait_point", want: "AFTER_SYNC", why: "other sessions can see writes that a failover may lose"},
	{name: "rpl_semi_sync_source_wait_no_replica", want: "1", why: "replication becomes asynchronous when the replica disconnects"},
	{name: "rpl_semi_sync_source_wait_for_replica_count", want: "1", why: "the synchronous standby's acknowledgement isn't enough to complete a commit"},
}

// meansOn are the other spellings of ON. innodb_doublewrite is a number before 8.0.30.
var meansOn = []string{"1", "DETECT_AND_RECOVER"}

func (r rule) holds(f facts) bool {
	got, known := f.set[r.name]
	return !known || strings.EqualFold(got, r.want) || r.want == "ON" && slices.Contains(meansOn, got)
}

func (r rule) statement() string { return "SET PERSIST " + r.name + " = " + r.want }

func (r rule) text(f facts) string { return fmt.Sprintf("%s is %s: %s", r.name, f.set[r.name], r.why) }

// check returns the problem of a setting that breaks the rule.
func (r rule) check(f facts) (dbstate.Problem, bool) {
	h := either(f.isReplica(), r.replica, either(f.on("read_only"), min(r.primary, warns), r.primary))
	if r.file {
		return h.problem(problem.UnsafeSetting, r.text(f), removeOption(r.name)), !r.holds(f)
	}
	p := h.problem(problem.UnsafeSetting, r.text(f), r.statement())
	p.Fixable = true
	return p, !r.holds(f)
}

func removeOption(name string) string {
	return "remove the option that changes " + name + " from the server's option file, and restart the server"
}

const removeFilter = "remove the filter from the server's option file, and restart the server"

// checkAppliesAll refuses a server that would leave transactions out as a replica.
func (f facts) checkAppliesAll() error {
	if len(f.filters) > 0 {
		return fmt.Errorf("as a replica this server would filter out writes: %s; %s", f.filters[0], removeFilter)
	}
	if p, broken := skipErrors.check(f); broken {
		return fmt.Errorf("%s; %s", p.Text, p.Remedy)
	}
	return nil
}

func (p *probe) problems(f facts) []dbstate.Problem {
	out := slices.Concat(f.logProblems(), f.problems(), p.replicaProblems(f), p.host.Storage(f.set),
		mysqlbase.InBackground(p.o.Log, &p.lane, &p.tables, "tables", p.host.SurveyEvery(p.tables.Last()), p.checkTables),
		missingPrograms(), p.relaySync.Problems(f.set[relaysync.Variable], p.files.storesRelaySync))
	if schedulerMayStartEarly(p.o, f) {
		out = append(out, mysqlbase.InBackground(p.o.Log, &p.lane, &p.earlyEvents, "events", p.host.SurveyEvery(p.earlyEvents.Last()), p.checkEarlyEvents)...)
	} else {
		p.earlyEvents.Expire() // a result from before db init says nothing if the file is lost later
	}
	if p.o.Control == "" {
		for _, found := range unitProblems(p.o.Unit, p.host.Unit().DropIn()) { // only a primary's stop acknowledges
			found.Warns, found.Breaks = f.on("read_only"), !f.on("read_only")
			out = append(out, found)
		}
	}
	return out
}

// logProblems finds a log that was switched off after an error, or leaves databases out.
func (f facts) logProblems() (out []dbstate.Problem) {
	if f.logKnown && f.log == nil && f.on("log_bin") {
		off := problem.NewBinaryLogOff()
		out = append(out, either(f.on("read_only"), breaks, gap).problem(off.Code, off.What, off.Remedy))
	}
	return append(out, mysqlbase.LogFilters(f.log, !f.on("read_only"))...)
}

// finding is a row in a table of problems.
type finding struct {
	is           bool
	code         problem.Code
	harm         harm
	fixable      bool
	text, remedy string
}

func problemsOf(findings []finding) (out []dbstate.Problem) {
	for _, row := range findings {
		if p := row.harm.problem(row.code, row.text, row.remedy); row.is {
			p.Fixable = row.fixable
			if p.Code == problem.ReplicationByHand {
				p.Verb = "init"
			}
			out = append(out, p)
		}
	}
	return out
}

func (f facts) problems() (out []dbstate.Problem) {
	for _, r := range rules {
		if p, broken := r.check(f); broken {
			out = append(out, p)
		}
	}
	for _, r := range waitRules { // [dbstate.State.Waits] is then false, which drops the standby
		if f.on("rpl_semi_sync_source_enabled") && !r.holds(f) {
			out = append(out, warns.problem(problem.CommitsDontWait, r.text(f), "SET GLOBAL "+r.name+" = "+r.want))
		}
	}
	channels, running := f.otherChannels()
	return append(out, problemsOf([]finding{
		{f.set["gtid_mode"] != "ON" || f.set["rpl_semi_sync_source_enabled"] == "", problem.ReplicationByHand, breaks, false,
			"GTIDs or the plugins for semi-synchronous replication are off; db init turns them on, and shows its plan first", ""},
		{len(f.unpersisted) > 0, problem.UnsafeSetting, warns, false,
			"after a restart the server would be writable, or start replicating before solevip has checked it", strings.Join(f.unpersisted, "; ")},
		{f.discards, problem.UnsafeSetting, warns, true,
			"relay_log_recovery is ON: a restart would discard commits that are received and not applied", keepRelayLog},
		{f.waits() && len(f.foreign) > 0, problem.ForeignReplica, noted, false, "a replica other than the synchronous standby may be acknowledging commits", ""},
		{len(f.answering) > 1 && !f.replacing, problem.ForeignReplica, warns, false,
			"several semi-sync replicas acknowledge commits, so the synchronous standby may not have the latest commit",
			"on all replicas but the synchronous standby: SET PERSIST rpl_semi_sync_replica_enabled = OFF; STOP REPLICA IO_THREAD; START REPLICA IO_THREAD"},
		{len(channels) > 0, problem.OtherSource, either(running && f.isReplica(), breaks, warns), false,
			"other replication channels write to this server even when it is read-only: " + mysqlbase.Few(channels),
			"STOP REPLICA FOR CHANNEL ...; RESET REPLICA ALL FOR CHANNEL ..."},
		{len(f.filters) > 0 && !f.isReplica(), problem.UnsafeSetting, warns, false,
			"as a replica this server would filter out writes: " + mysqlbase.Few(f.filters), removeFilter},
		// A stopping primary has offline_mode on, and its standby must still take over.
		{f.on("offline_mode") && f.isReplica(), problem.UnsafeSetting, breaks, false,
			"offline_mode is on: clients and replicas can't connect", "SET GLOBAL offline_mode = OFF"},
		{f.accountsWait(), problem.CommitsWait, warns, false, "an account change (such as GRANT) is waiting for the synchronous standby, which isn't connected", blockedLogins},
	})...)
}

// otherChannels names all but the default channel, and reports whether one of them applies.
func (f facts) otherChannels() (names []string, running bool) {
	for _, r := range f.channels {
		names, running = append(names, r["channel_name"]), running || r["replica_sql_running"] != "No"
	}
	return names, running
}

func (p *probe) replicaProblems(f facts) []dbstate.Problem {
	if !f.isReplica() {
		return nil
	}
	_, member := p.replicas.member(f.source())
	delay := f.replica["sql_delay"]
	return append(mysqlbase.ReplicaProblems(f.replica, "REPLICA"), problemsOf([]finding{
		{!f.byOurAccount(), problem.ReplicationByHand, breaks, member,
			"replication was set up by hand: it doesn't use the account " + mysqlbase.Account + " and SOURCE_AUTO_POSITION", ""},
		// A delay may be meant to save data from a mistake, so only a human removes it.
		{delay != "0", problem.Behind, breaks, false,
			"SOURCE_DELAY is " + delay + " s: a failover to this replica would take at least that long",
			mysqlbase.EndDelay +
				"STOP REPLICA SQL_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0; START REPLICA"},
		{f.on("rpl_semi_sync_source_enabled"), problem.NotApplying, warns, true,
			problem.ApplierAwaitsAck, "SET GLOBAL rpl_semi_sync_source_enabled = OFF"},
		{f.applierPauses(), problem.NotApplying, noted, true, "the replication SQL thread was stopped, or was started with UNTIL", "STOP REPLICA SQL_THREAD; START REPLICA SQL_THREAD"},
		{f.displaced(), problem.ForeignReplica, warns, true, "a clone of this replica has connected to the primary with the same server_uuid", "remove auto.cnf from the clone, and restart the clone"},
		{!f.on("super_read_only"), problem.WritableReplica, noted, false,
			"super_read_only is off: administrators can write to this replica", "SET GLOBAL super_read_only = ON"},
	})...)
}

var changesAccounts = regexp.MustCompile(`(?i)^\s*(GRANT|REVOKE|SET PASSWORD|(CREATE|ALTER|DROP|RENAME) (USER|ROLE))\b`)

func (f facts) accountsWait() bool {
	return f.stranded() && slices.ContainsFunc(f.threads, func(t map[string]string) bool { return changesAccounts.MatchString(t["info"]) })
}

// checkTables finds problems of tables and events, which is slow where there are many tables.
func (p *probe) checkTables(ctx context.Context) (out []dbstate.Problem, err error) {
	err = p.db.with(ctx, func(c session, _ facts) error {
		tables, err1 := c.OtherEngines(ctx)
		asleep, err2 := c.Asleep(ctx)
		memory, err3 := c.MemoryTables(ctx)
		out = slices.Concat(tables, asleep, memory)
		return cmp.Or(err1, err2, err3)
	})
	return append(out, p.db.cloneRoom(ctx)...), err
}

var callsLeave = regexp.MustCompile(`(?m)^ExecStop=.* db leave .*--stopping`)

// unitProblems reports a missing or outdated drop-in.
func unitProblems(name, path string) []dbstate.Problem {
	if text, _ := confine.ReadConfig(path); callsLeave.Match(text) {
		return nil
	}
	return []dbstate.Problem{{
		Code:   problem.DatabaseUnit,
		Text:   name + " doesn't call solevip db leave, so stopping the server can acknowledge commits that the synchronous standby hasn't received",
		Remedy: "to write " + path, Verb: "init",
		Breaks: true,
	}}
}

func missingPrograms() []dbstate.Problem {
	return setup.Missing([]setup.Program{{
		Path: "mysqlbinlog", Without: "errant transactions can't be saved as SQL",
		Packages: "of MySQL that has it: mysql-server-core, mysql-community-client or mysql",
	}})
}
