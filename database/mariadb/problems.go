package mariadb

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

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
	{"log_bin", "ON", "nothing can be replicated", true, true},
	{"log_slave_updates", "ON", "a replica that takes over couldn't say what it has", true, true},
	{"gtid_strict_mode", "ON", "a replica would take what doesn't follow from its data", true, false},
	{"sync_binlog", "1", "a power cut loses acknowledged writes", true, false},
	{"innodb_flush_log_at_trx_commit", "1", "a power cut loses acknowledged writes", true, false},
	{"innodb_doublewrite", "ON", "a power cut can ruin the data", true, true},
	{"slave_skip_errors", "OFF", "a replica leaves out what it can't apply", true, true},
	{"slave_exec_mode", "STRICT", "a replica leaves out what it can't apply", true, false},
	{"sync_relay_log", "1", "after a power cut of both machines the partner may lack what it acknowledged", false, false},
}

// waiting are the rules for a server whose commits wait.
var waiting = []rule{
	{"rpl_semi_sync_master_wait_point", "AFTER_SYNC", "others see writes that a crash may take back", true, false},
	{"rpl_semi_sync_master_wait_no_slave", "ON", "commits stop waiting when the replica leaves", true, false},
}

// waits reports whether commits wait for a replica as long as it takes. With a time-out they are
// acknowledged without one.
func (f facts) waits() bool {
	ms, _ := strconv.ParseInt(f.set["rpl_semi_sync_master_timeout"], 10, 64)
	return f.set["rpl_semi_sync_master_enabled"] == "ON" && f.set["rpl_semi_sync_master_wait_no_slave"] == "ON" &&
		time.Duration(ms)*time.Millisecond >= mysqlbase.LeastWait && f.counts["rpl_semi_sync_master_status"] != "OFF"
}

func (s *Server) problems(f facts) []database.Problem {
	var out []database.Problem
	add := func(breaks bool, remedy, text string, args ...any) {
		out = append(out, database.Problem{Text: fmt.Sprintf(text, args...), Remedy: remedy, Breaks: breaks})
	}
	check := rules
	if f.set["rpl_semi_sync_master_enabled"] == "ON" {
		check = append(check[:len(check):len(check)], waiting...)
		if ms, _ := strconv.ParseInt(f.set["rpl_semi_sync_master_timeout"], 10, 64); time.Duration(ms)*time.Millisecond < mysqlbase.LeastWait {
			add(true, "SET GLOBAL rpl_semi_sync_master_timeout = "+mysqlbase.WaitForever, "rpl_semi_sync_master_timeout is %d ms: then commits end without a replica", ms)
		}
		if f.counts["rpl_semi_sync_master_status"] == "OFF" {
			add(true, "", "semi-synchronous replication is on and doesn't wait: a time-out ended it")
		}
	}
	for _, r := range check {
		if got, known := f.set[r.name]; known && !strings.EqualFold(got, r.want) {
			remedy := fmt.Sprintf("SET GLOBAL %s = %s, and the same in the server's file", r.name, r.want)
			if r.file {
				remedy = fmt.Sprintf("write %s = %s into the server's file and restart it", r.name, r.want)
			}
			add(r.breaks, remedy, "%s is %s: %s", r.name, got, r.why)
		}
	}
	if f.set["wsrep_on"] == "ON" {
		add(true, "remove wsrep_on from the server's file", "this is a Galera cluster, which has its own way to replicate; solevip can't manage it")
	}
	if f.inEngineLog() {
		add(true, "remove binlog_storage_engine from the server's file", "the binary log is kept inside InnoDB, where commits can't wait before others see them")
	}
	if n, _ := strconv.Atoi(f.counts["rpl_semi_sync_master_clients"]); n > 1 {
		add(true, "on all replicas but the partner: SET GLOBAL rpl_semi_sync_slave_enabled = OFF; STOP SLAVE IO_THREAD; START SLAVE IO_THREAD",
			"%d replicas acknowledge commits, so that nobody knows which of them has the last one", n)
	}
	out = append(out, s.host.Storage(f.set)...)
	out = append(out, s.installationProblems(f)...)
	out = append(out, f.replica.problems(f.set)...)
	return append(out, s.tables.Found(s.o.Log, mysqlbase.SurveyEvery, s.surveyNow)...)
}

// inEngineLog reports the binary log of 12.3 that InnoDB keeps.
func (f facts) inEngineLog() bool {
	return f.set["binlog_storage_engine"] != "" && !strings.EqualFold(f.set["binlog_storage_engine"], "none")
}

func (r replica) problems(set map[string]string) []database.Problem {
	out := mysqlbase.ReplicaProblems(r, "SLAVE")
	if delay := r["sql_delay"]; delay != "" && delay != "0" {
		out = append(out, database.Problem{Text: "the replica applies everything " + delay + " s late, and can't take over sooner", Remedy: "STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE"})
	}
	if r != nil && set["rpl_semi_sync_master_enabled"] == "ON" {
		out = append(out, database.Problem{Text: "this replica waits for a replica of its own, and applies nothing", Remedy: "SET GLOBAL rpl_semi_sync_master_enabled = OFF", Breaks: true})
	}
	return out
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
	if err != nil {
		return nil, err
	}
	left, err := c.LeftOut(ctx, "SHOW MASTER STATUS")
	return slices.Concat(tables, users, asleep, left), err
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
		Text:   "accounts that write to a replica, too, which then can't follow any more: " + mysqlbase.Few(names),
		Remedy: "REVOKE SUPER, READ_ONLY ADMIN ON *.* FROM " + names[0],
	}}, nil
}
