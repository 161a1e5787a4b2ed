package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// rule is what a setting must be.
type rule struct {
	name, want string
	why        string // after "SETTING is VALUE: "
	breaks     bool
	file       bool // it can't be changed while the server runs
}

var rules = []rule{
	{"log_bin", "1", "nothing can be replicated", true, true},
	{"log_replica_updates", "1", "the former writer can't follow a replica that took over", true, true},
	{"innodb_doublewrite", "ON", "a power cut can ruin the data", true, true},
	{"replica_skip_errors", "OFF", "a replica leaves out what it can't apply", true, true},
	{"sync_binlog", "1", "a power cut loses acknowledged writes", true, false},
	{"innodb_flush_log_at_trx_commit", "1", "a power cut loses acknowledged writes", true, false},
	{"binlog_error_action", "ABORT_SERVER", "commits go on without replication when the log can't be written", true, false},
	{"replica_exec_mode", "STRICT", "a replica leaves out what it can't apply", true, false},
	{"rpl_semi_sync_source_wait_point", "AFTER_SYNC", "others see writes that a crash may take back", true, false},
	{"rpl_semi_sync_source_wait_no_replica", "1", "commits stop waiting when the replica leaves", true, false},
	{"sync_relay_log", "1", "after a power cut of both machines the partner may lack what it acknowledged", false, false},
}

// check returns the problem of a setting that breaks the rule.
func (r rule) check(f facts) (database.Problem, bool) {
	got, known := f.set[r.name]
	p := database.Problem{Text: fmt.Sprintf("%s is %s: %s", r.name, got, r.why), Remedy: "SET PERSIST " + r.name + " = " + r.want, Breaks: r.breaks}
	if r.file {
		p.Remedy = "remove the option that changes " + r.name + " from the server's file, and restart it"
	}
	return p, known && !strings.EqualFold(got, r.want)
}

func (s *Server) problems(f facts) []database.Problem {
	out := slices.Concat(f.problems(), s.host.Storage(f.set), mysqlbase.ReplicaProblems(f.replica, "REPLICA"),
		s.tables.Found(s.o.Log, mysqlbase.SurveyEvery, s.survey))
	out = append(out, missingPrograms()...)
	if s.o.Control == "" {
		out = append(out, unitProblems(s.o.Unit, s.host.DropInFile())...)
	}
	return out
}

func (f facts) problems() (out []database.Problem) {
	for _, r := range rules {
		if p, broken := r.check(f); broken {
			out = append(out, p)
		}
	}
	enabled, delay := f.on("rpl_semi_sync_source_enabled"), f.replica["sql_delay"]
	for _, row := range []struct {
		is, breaks   bool
		text, remedy string
	}{
		{f.set["gtid_mode"] != "ON" || f.set["rpl_semi_sync_source_enabled"] == "", true,
			"GTIDs or the plugins for semi-synchronous replication are off", "solevip db init"},
		{len(f.unpersisted) > 0, true,
			"after a restart the server would accept writes, or replicate unchecked", strings.Join(f.unpersisted, "; ")},
		{enabled && f.timesOut(), true,
			"rpl_semi_sync_source_timeout is " + f.set["rpl_semi_sync_source_timeout"] + " ms: then commits end without a replica",
			"SET GLOBAL rpl_semi_sync_source_timeout = " + mysqlbase.WaitForever},
		{len(f.answering) > 1, true,
			"several replicas acknowledge commits, so nobody knows which of them has the last one",
			"on all replicas but the partner: SET PERSIST rpl_semi_sync_replica_enabled = OFF; STOP REPLICA IO_THREAD; START REPLICA IO_THREAD"},
		{enabled && f.replica != nil, true,
			"this replica waits for a replica of its own, and applies nothing", "SET GLOBAL rpl_semi_sync_source_enabled = OFF"},
		{len(f.channels) > 0, true,
			"other replication channels write to this server even when it is closed: " + mysqlbase.Few(f.channels),
			"STOP REPLICA FOR CHANNEL ...; RESET REPLICA ALL FOR CHANNEL ..."},
		{f.replica != nil && !f.on("super_read_only"), false,
			"super_read_only is off: administrators can write to this replica", "SET GLOBAL super_read_only = ON"},
		{f.on("offline_mode"), false,
			"offline_mode is on: clients and replicas can't connect", "SET GLOBAL offline_mode = OFF"},
		{delay != "" && delay != "0", false,
			"the replica applies everything " + delay + " s late, and can't take over sooner",
			"STOP REPLICA SQL_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0; START REPLICA"},
		{f.accountsWait(), true, "a change of accounts waits for the partner, which isn't connected", blockedLogins},
	} {
		if row.is {
			out = append(out, database.Problem{Text: row.text, Remedy: row.remedy, Breaks: row.breaks})
		}
	}
	return out
}

var changesAccounts = regexp.MustCompile(`(?i)^\s*(GRANT|REVOKE|SET PASSWORD|(CREATE|ALTER|DROP|RENAME) (USER|ROLE))\b`)

func (f facts) accountsWait() bool {
	return f.stranded() && slices.ContainsFunc(f.threads, func(t map[string]string) bool { return changesAccounts.MatchString(t["info"]) })
}

// survey finds the problems that take long to find where there are many tables.
func (s *Server) survey(ctx context.Context) (out []database.Problem, err error) {
	err = s.with(ctx, func(c session, f facts) error {
		status := "SHOW BINARY LOG STATUS"
		if f.before(8, 2) {
			status = "SHOW MASTER STATUS"
		}
		tables, err1 := c.OtherEngines(ctx)
		asleep, err2 := c.Asleep(ctx)
		left, err3 := c.LeftOut(ctx, status)
		out = slices.Concat(tables, asleep, left)
		return cmp.Or(err1, err2, err3)
	})
	return out, err
}
