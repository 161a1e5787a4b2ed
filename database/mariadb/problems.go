package mariadb

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/internal/problem"
)

// weight is what a wrong setting means for the partnership.
type weight int

const (
	warns weight = iota
	breaks
	breaksReplica // on the writer it warns
)

// rule is what a setting must be.
type rule struct {
	name, want string
	why        string // after "SETTING is VALUE: "
	weight     weight
	file       bool // it can't be changed while the server runs
	mends      bool // solevip sets it back
}

var rules = []rule{
	{name: "log_slave_updates", want: "ON", why: "after a promotion, the binary log would be missing the replicated transactions", weight: breaksReplica, file: true},
	{name: "gtid_strict_mode", want: "ON", why: "a replica would accept out-of-order transactions, and could diverge unnoticed", weight: breaks, mends: true},
	{name: "sync_binlog", want: "1", why: "a power cut loses acknowledged writes", weight: breaks, mends: true},
	{name: "innodb_flush_log_at_trx_commit", want: "1", why: "a power cut loses acknowledged writes", weight: breaks, mends: true},
	{name: "innodb_doublewrite", want: "ON", why: "a power cut can corrupt the data", weight: warns, file: true},
	{name: "slave_skip_errors", want: "OFF", why: "a replica skips transactions that fail to apply", weight: breaksReplica, file: true},
	{name: "slave_exec_mode", want: "STRICT", why: "a replica skips transactions that fail to apply", weight: breaks, mends: true},
}

// waiting are the rules for a server whose commits wait. To switch the wait on sets them.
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

func (r rule) problem(f facts) database.Problem {
	got, remedy := f.set[r.name], r.statement()+", and set the same in the server's option file"
	if r.want == mysqlbase.WaitForever {
		got += " ms"
	}
	if r.file {
		remedy = fmt.Sprintf("set %s = %s in the server's option file, and restart the server", r.name, r.want)
	}
	p := database.Problem{Code: problem.UnsafeSetting, Text: fmt.Sprintf("%s is %s: %s", r.name, got, r.why), Remedy: remedy, Mendable: r.mends}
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

// waits reports whether commits wait for a replica exactly as [session.wait] set it.
func (f facts) waits() bool {
	return f.set["rpl_semi_sync_master_enabled"] == "ON" && !f.timedOut() && !slices.ContainsFunc(waiting, func(r rule) bool { return r.brokenBy(f) })
}

// timedOut reports whether the server has given the wait up by itself.
func (f facts) timedOut() bool {
	return f.set["rpl_semi_sync_master_enabled"] == "ON" && f.counts["rpl_semi_sync_master_status"] == "OFF"
}

func (s *Server) problems(f facts) []database.Problem {
	var out []database.Problem
	add := func(code problem.Code, remedy, text string) {
		out = append(out, database.Problem{Code: code, Text: text, Remedy: remedy, Breaks: true})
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
	out = append(out, s.host.Storage(f.set)...)
	out = append(out, s.installationProblems(f)...)
	out = append(out, s.replicaProblems(f)...)
	out = append(out, s.relaySync.Problems(f.set[relaysync.Variable], s.storesRelaySync)...)
	return append(out, s.tables.Found(s.o.Log, mysqlbase.SurveyEvery, s.surveyNow)...)
}

// inEngineLog reports the binary log of 12.3 that InnoDB keeps.
func (f facts) inEngineLog() bool {
	return f.set["binlog_storage_engine"] != "" && !strings.EqualFold(f.set["binlog_storage_engine"], "none")
}

func (s *Server) surveyNow(ctx context.Context) ([]database.Problem, error) {
	c, err := s.wrap(s.host.Watch(ctx))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s.noteIndex(ctx, c)
	tables, err := c.OtherEngines(ctx)
	if err != nil {
		return nil, err
	}
	users, err := c.powerful(ctx)
	if err != nil {
		return nil, err
	}
	asleep, err := c.Asleep(ctx)
	return slices.Concat(tables, users, asleep), err
}

// powerful finds accounts over the network that write to a server though it is closed.
func (c *session) powerful(ctx context.Context) ([]database.Problem, error) {
	rows, err := c.Rows(ctx, `SELECT DISTINCT grantee FROM information_schema.user_privileges WHERE privilege_type IN ('SUPER', 'READ_ONLY ADMIN', 'READ ONLY ADMIN')
		AND grantee NOT LIKE '%@''localhost''' AND grantee NOT LIKE '''PUBLIC''%' ORDER BY 1 LIMIT 6`)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	var names []string
	for _, r := range rows {
		names = append(names, r["grantee"])
	}
	return []database.Problem{{
		Code:   problem.WritableReplica,
		Text:   "these accounts can write to a read-only replica, which would break replication: " + mysqlbase.Few(names),
		Remedy: "on the primary, for each of these accounts: REVOKE SUPER, READ_ONLY ADMIN ON *.* FROM " + names[0],
	}}, nil
}
