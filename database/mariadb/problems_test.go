package mariadb

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestProblems: each setting that somebody changes is noticed, with a remedy that works.
func TestProblems(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	if found := text(a.check()) + text(b.check()); found != "" {
		t.Fatalf("a sound pair has problems: %s", found)
	}
	for _, row := range []struct {
		change, says, fix string
		breaks            bool
	}{
		{"SET GLOBAL rpl_semi_sync_master_timeout = 1000", "rpl_semi_sync_master_timeout is 1000 ms", "SET GLOBAL rpl_semi_sync_master_timeout = 31536000000", true},
		{"SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_COMMIT", "wait_point is AFTER_COMMIT", "SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC", true},
		{"SET GLOBAL rpl_semi_sync_master_wait_no_slave = OFF", "asynchronous when the replica disconnects", "SET GLOBAL rpl_semi_sync_master_wait_no_slave = ON", true},
		{"SET GLOBAL gtid_strict_mode = OFF", "gtid_strict_mode is OFF", "SET GLOBAL gtid_strict_mode = ON", true},
		{"SET GLOBAL sync_binlog = 0", "sync_binlog is 0", "SET GLOBAL sync_binlog = 1", true},
		{"SET GLOBAL innodb_flush_log_at_trx_commit = 2", "innodb_flush_log_at_trx_commit is 2", "SET GLOBAL innodb_flush_log_at_trx_commit = 1", true},
		{"SET GLOBAL slave_exec_mode = IDEMPOTENT", "slave_exec_mode is IDEMPOTENT", "SET GLOBAL slave_exec_mode = STRICT", true},
		{"SET GLOBAL binlog_expire_logs_seconds = 3600", "expire after 1h0m0s", "SET GLOBAL binlog_expire_logs_seconds = 0", false},
		{"CREATE TABLE shop.old (id INT) ENGINE = MyISAM", "shop.old (MyISAM)", "ALTER TABLE shop.old ENGINE = InnoDB", false},
		{"CREATE TABLE shop.`ä; DO 1` (id INT) ENGINE = MyISAM", "`shop`.`ä; DO 1` (MyISAM)", "ALTER TABLE `shop`.`ä; DO 1` ENGINE = InnoDB", false},
		{"CREATE TABLE shop.aria (id INT) ENGINE = Aria", "shop.aria (Aria)", "ALTER TABLE shop.aria ENGINE = InnoDB", false},
		{"SET GLOBAL binlog_format = STATEMENT", "binlog_format is STATEMENT", "SET GLOBAL binlog_format = ROW", false},
	} {
		a.do(row.change)
		state := a.surveyed()
		if len(state.Problems) != 1 || !strings.Contains(state.Problems[0].Text, row.says) || state.Problems[0].Breaks != row.breaks ||
			!strings.Contains(state.Problems[0].Remedy, row.fix[:strings.LastIndex(row.fix, " ")]) && row.breaks {
			t.Errorf("%s: %+v", row.change, state.Problems)
		}
		a.do(row.fix)
		if left := text(a.surveyed()); left != "" {
			t.Errorf("after %s: %s", row.fix, left)
		}
	}
	a.do("CREATE EVENT shop.tick ON SCHEDULE EVERY 1 DAY DO SELECT 1", "ALTER EVENT shop.tick DISABLE ON SLAVE", "INSERT INTO solevip.event VALUES ('', ''), ('shop', 'tick')")
	if found := text(a.surveyed()); !strings.Contains(found, "events are disabled on the primary: `shop`.`tick` -> "+
		"ALTER DEFINER = `root`@`localhost` EVENT `shop`.`tick` ENABLE") {
		t.Errorf("an event that doesn't run: %s", found)
	}
	b.do("STOP SLAVE", "SET GLOBAL replicate_ignore_db = 'shop'", "START SLAVE")
	if found := text(b.check()); !strings.Contains(found, "replicate_ignore_db is shop") {
		t.Errorf("a replica that leaves something out: %s", found)
	}
	b.do("SET GLOBAL rpl_semi_sync_master_enabled = ON")
	if found := text(b.check()); !strings.Contains(found, "as only a primary should") {
		t.Errorf("a replica that waits: %s", found)
	}
}

// surveyed is the state after tables and accounts were looked through anew.
func (n *node) surveyed() dbstate.State {
	n.probe.reads.Wait(n.ctx())
	n.probe.schema.Expire()
	n.check()
	n.probe.reads.Wait(n.ctx())
	return n.check()
}

// TestNotForUs: servers that replicate in another way are refused before anything changes.
func TestNotForUs(t *testing.T) {
	for _, row := range []struct{ name, value, says string }{
		{"version", "10.5.27-MariaDB", "too old"},
		{"version", "10.5.22-MariaDB", "dnf module list mariadb"},
		{"wsrep_on", "ON", "Galera"},
		{"binlog_storage_engine", "innodb", "inside InnoDB"},
	} {
		f := facts{set: map[string]string{"version": "11.8.3-MariaDB-log", "wsrep_on": "OFF", "binlog_storage_engine": ""}}
		if err := f.usable(); err != nil {
			t.Error(err)
		}
		f.set[row.name] = row.value
		if err := f.usable(); err == nil || !strings.Contains(err.Error(), row.says) {
			t.Errorf("%s = %s: %v", row.name, row.value, err)
		}
	}
}
