package mariadb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// weight says whether a wrong setting disqualifies the synchronous standby.
type weight int

const (
	warns weight = iota
	breaks
	breaksReplica // on the primary it warns
)

// rule is what a setting must be.
type rule struct {
	name, want string
	why        string // after "SETTING is VALUE: "
	weight     weight
	file       bool // it can't be changed while the server runs
	fixable    bool // solevip sets it back
}

var rules = []rule{
	{name: "log_slave_updates", want: "ON", why: "after a promotion, the binary log would be missing the replicated transactions", weight: breaksReplica, file: true},
	{name: "gtid_strict_mode", want: "ON", why: "a replica would accept out-of-order transactions, and could diverge unnoticed", weight: breaks, fixable: true},
	{name: "sync_binlog", want: "1", why: "a power cut loses acknowledged writes", weight: breaks, fixable: true},
	{name: "innodb_flush_log_at_trx_commit", want: "1", why: "a power cut loses acknowledged writes", weight: breaks, fixable: true},
	{name: "innodb_doublewrite", want: "ON", why: "a power cut can corrupt the data", weight: warns, file: true},
	{name: "slave_skip_errors", want: "OFF", why: "a replica skips transactions that fail to apply", weight: breaksReplica, file: true},
	{name: "slave_exec_mode", want: "STRICT", why: "a replica skips transactions that fail to apply", weight: breaks, fixable: true},
}

// waiting are the rules for a semi-synchronous primary. setSemiSync applies them.
var waiting = []rule{
	{name: "rpl_semi_sync_master_timeout", want: mysqlbase.WaitForever, why: "after that timeout, commits succeed without a replica's acknowledgement", weight: breaks},
	{name: "rpl_semi_sync_master_wait_point", want: "AFTER_SYNC", why: "other sessions can see writes that a failover may lose", weight: breaks},
	{name: "rpl_semi_sync_master_wait_no_slave", want: "ON", why: "replication becomes asynchronous when the replica disconnects", weight: breaks},
}

func (r rule) statement() string { return "SET GLOBAL " + r.name + " = " + r.want }

func (r rule) brokenBy(f facts) bool {
	got, known := f.set[r.name]
	return known && !strings.EqualFold(got, r.want)
}

func (r rule) problem(f facts) dbstate.Problem {
	got, remedy := f.set[r.name], r.statement()+", and set the same in the server's option file"
	if r.want == mysqlbase.WaitForever {
		got += " ms"
	}
	if r.file {
		remedy = fmt.Sprintf("set %s = %s in the server's option file, and restart the server", r.name, r.want)
	}
	p := dbstate.Problem{Code: problem.UnsafeSetting, Text: fmt.Sprintf("%s is %s: %s", r.name, got, r.why), Remedy: remedy, Fixable: r.fixable}
	p.Breaks = r.weight == breaks || r.weight == breaksReplica && f.replica != nil
	p.Warns = !p.Breaks
	return p
}

func (f facts) brokenRules() []rule {
	check := slices.Clone(rules)
	if f.set["rpl_semi_sync_master_enabled"] == "ON" {
		check = append(check, waiting...)
	}
	return slices.DeleteFunc(check, func(r rule) bool { return !r.brokenBy(f) })
}

// waits reports whether commits wait for a replica exactly as setSemiSync set it.
func (f facts) waits() bool {
	return f.set["rpl_semi_sync_master_enabled"] == "ON" && !f.timedOut() && !slices.ContainsFunc(waiting, func(r rule) bool { return r.brokenBy(f) })
}

// timedOut reports whether the server has fallen back to asynchronous replication.
func (f facts) timedOut() bool {
	return f.set["rpl_semi_sync_master_enabled"] == "ON" && f.counts["rpl_semi_sync_master_status"] == "OFF"
}

func (pr *probe) problems(f facts) []dbstate.Problem {
	var out []dbstate.Problem
	add := func(code problem.Code, remedy, text string) {
		out = append(out, dbstate.Problem{Code: code, Text: text, Remedy: remedy, Breaks: true})
	}
	for _, r := range f.brokenRules() {
		out = append(out, r.problem(f))
	}
	if f.timedOut() {
		add(problem.CommitsDontWait, "", "semi-synchronous replication timed out and fell back to asynchronous")
	}
	if f.set["wsrep_on"] == "ON" {
		add(problem.UnsafeSetting, "remove wsrep_on from the server's option file", "this is a Galera cluster, which has its own way to replicate; solevip can't manage it")
	}
	if f.inEngineLog() {
		add(problem.UnsafeSetting, "remove binlog_storage_engine from the server's option file", "the binary log is kept inside InnoDB, which doesn't support lossless semi-synchronous replication")
	}
	out = append(out, pr.host.Storage(f.set)...)
	out = append(out, pr.installationProblems(f)...)
	out = slices.Concat(out, pr.replicaProblems(f), pr.db.formatProblems(f), pr.db.writeBlockProblems(f))
	if f.set["performance_schema"] == "OFF" {
		found := mysqlbase.InBackground(pr.o.Log, &pr.reads, &pr.uninstrumented, "options", time.Minute,
			findUninstrumented(f))
		if found == f.process && found.ID != 0 {
			out = append(out, pr.optionFile.instrumentProblems()...)
		}
	}
	out = append(out, pr.optionFile.relaySync.Problems(f.set[relaysync.Variable], pr.optionFile.storesRelaySync)...)
	return append(out, mysqlbase.InBackground(pr.o.Log, &pr.reads, &pr.schema, "schema", pr.host.SurveyEvery(pr.schema.Last()), pr.schemaProblems)...)
}

func (pr *probe) schemaProblems(ctx context.Context) ([]dbstate.Problem, error) {
	c, err := pr.db.wrap(pr.host.Watch(ctx))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	tables, err := c.OtherEngines(ctx)
	if err != nil {
		return nil, err
	}
	asleep, err1 := c.Asleep(ctx)
	memory, err2 := c.MemoryTables(ctx)
	return slices.Concat(tables, asleep, memory), cmp.Or(err1, err2)
}

// replicaProblems finds what would make a failover fail, or lose writes.
func (pr *probe) replicaProblems(f facts) []dbstate.Problem {
	r := f.replica
	if r == nil {
		return f.primaryProblems()
	}
	out := mysqlbase.ReplicaProblems(r, "SLAVE")
	if r["last_sql_error"] != "" { // that problem comes first
		out[0].Fixable = pr.sqlThread.mayStepOver(f)
	}
	add := func(is bool, p dbstate.Problem) {
		if is {
			out = append(out, p)
		}
	}
	const rebuild = ", then solevip db rebuild"
	marked := f.set["replicate_events_marked_for_skip"]
	add(marked != "" && marked != "REPLICATE", dbstate.Problem{
		Code:   problem.WritesLeftOut,
		Text:   "the replica filters out writes: replicate_events_marked_for_skip is " + marked,
		Remedy: "remove replicate_events_marked_for_skip from the server's option file" + rebuild, Breaks: true, Gap: true})
	add(r["skip_counter"] != "0", dbstate.Problem{
		Code: problem.WritesLeftOut,
		Text: "the replica skips writes: sql_slave_skip_counter is " + r["skip_counter"], Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true, Gap: true})
	add(f.count("slave_skipped_errors") > 0 && f.set["slave_skip_errors"] != "OFF", dbstate.Problem{
		Code: problem.WritesLeftOut,
		Text: "the replica has skipped transactions that failed to apply", Remedy: "remove slave_skip_errors from the server's option file" + rebuild, Breaks: true, Gap: true})
	add(r["using_gtid"] == "No" && r.receives(), dbstate.Problem{ // a replay runs without them
		Code: problem.ReplicationByHand,
		Text: "the replica doesn't use GTIDs, so its position can't be compared with the primary's", Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true})
	add(r["sql_delay"] != "0", dbstate.Problem{
		Code: problem.Behind,
		Text: "the replica is delayed by " + r["sql_delay"] + " s (MASTER_DELAY), and a failover would take at least that long",
		Remedy: mysqlbase.EndDelay +
			"STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE", Breaks: true})
	add(r.limited() && !r.replays(), dbstate.Problem{
		Code: problem.NotApplying,
		Text: "the replica was started with UNTIL, so its SQL thread will stop at that position", Remedy: "STOP SLAVE; START SLAVE", Breaks: true, Fixable: r.receives()})
	add(r.paused(), dbstate.Problem{ // a promotion starts it
		Code: problem.NotApplying,
		Text: "the replication SQL thread was stopped", Remedy: "START SLAVE SQL_THREAD", Fixable: true})
	add(!r.receives() && !r.applies() && r.left(f.set["gtid_slave_pos"]), dbstate.Problem{
		Code: problem.NotApplying,
		Text: "replication was stopped before the relay log was applied", Breaks: true,
		Remedy: "solevip resumes replication, or applies the relay log in a promotion; START SLAVE would discard it"})
	add(f.waitsAsReplica(), dbstate.Problem{
		Code:   problem.NotApplying,
		Text:   problem.ApplierAwaitsAck,
		Remedy: "SET GLOBAL rpl_semi_sync_master_enabled = OFF", Breaks: true, Fixable: true})
	for _, other := range f.others {
		add(other.receives() || other.applies(), dbstate.Problem{
			Code:   problem.OtherSource,
			Text:   "the replica also replicates from " + other["master_host"] + ", which creates errant transactions",
			Remedy: fmt.Sprintf("STOP SLAVE %[1]s; RESET SLAVE %[1]s ALL", mysqlbase.Quote(other["connection_name"])), Breaks: true})
	}
	return out
}

// waitsAsReplica leaves out a replica that is being promoted: its receiver is stopped.
func (f facts) waitsAsReplica() bool {
	return f.replica.receives() && !f.writable() && f.set["rpl_semi_sync_master_enabled"] == "ON"
}

// primaryProblems do no harm until a failover or switchover.
func (f facts) primaryProblems() []dbstate.Problem {
	var out []dbstate.Problem
	if filters := f.filters(); len(filters) > 0 {
		out = append(out, dbstate.Problem{
			Code:   problem.UnsafeSetting,
			Text:   "the primary can't become a replica later, because it has replication filters: " + strings.Join(filters, ", "),
			Remedy: "remove the filter from the server's option file, and restart the server", Warns: true,
		})
	}
	for _, other := range f.others {
		out = append(out, dbstate.Problem{Code: problem.OtherSource, Text: "the primary replicates from " + other["master_host"] + "; the new primary won't do so after a failover or switchover"})
	}
	return out
}

func (pr *probe) unitProblems() []dbstate.Problem {
	if pr.o.Control != "" {
		return nil
	}
	u := pr.host.Unit()
	return append(u.Missing(u.DropIn()), pr.host.UnitProblems()...)
}

// installationProblems finds missing programs, and a server that was started without its options.
func (pr *probe) installationProblems(f facts) []dbstate.Problem {
	out := setup.Missing(programs())
	if pr.o.Control == "" && lostOptions(f.process.ID) {
		out = append(out, dropsOptions(pr.o.Unit))
	}
	return out
}

func dropsOptions(unitName string) dbstate.Problem {
	return dbstate.Problem{
		Code:    problem.DatabaseUnit,
		Text:    unitName + " doesn't pass $MYSQLD_OPTS on: a crashed primary will need a rebuild, and scheduled events may run on a read-only server",
		Remedy:  "give the unit an ExecStart that runs mariadbd with $MYSQLD_OPTS",
		Command: problem.Command("systemctl", "edit", unitName),
	}
}

// lostOptions reports whether a process has solevip's options in its environment, and not on its
// command line. They are in the environment only if the drop-in was in force at its start.
func lostOptions(pid int) bool {
	hasRole := func(text string) bool { return strings.Contains(text, "--init-rpl-role=") }
	command, _ := proc.Read(pid, procfs.Proc.CmdLine)
	if len(command) == 0 || slices.ContainsFunc(command, hasRole) {
		return false
	}
	environment, _ := proc.Read(pid, procfs.Proc.Environ)
	for _, variable := range environment {
		if strings.HasPrefix(variable, "MYSQLD_OPTS=") {
			return hasRole(variable)
		}
	}
	return false
}
