package mysql

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Detach removes the drop-in last: while it exists, the package can't be removed.
func (i *installer) Detach(ctx context.Context, primary bool) (steps []database.Step, err error) {
	var f facts
	if err := i.db.with(ctx, func(_ session, now facts) error { f = now; return nil }); err != nil {
		return nil, err
	}
	if !primary && f.replica["replica_io_running"] == "No" {
		steps = mysqlbase.ResumeSteps(f.source(), "run RESET REPLICA ALL", i.replication.Follow)
	}
	semiSync := f.on("rpl_semi_sync_source_enabled") || f.on("rpl_semi_sync_replica_enabled")
	if len(steps) > 0 || semiSync || f.set["rpl_semi_sync_source_timeout"] != "" && !f.timesOut() {
		steps = append(steps, database.Step{Text: "turn semi-synchronous replication off: commits no longer wait for a replica", Do: i.endSemiSync})
	}
	if primary && f.on("read_only") {
		steps = append(steps, database.PromoteStep(i.server))
	}
	err = i.db.with(ctx, func(c session, _ facts) error {
		persisted, err := c.persisted(ctx)
		start := i.persistSteps(ordinaryStart(persisted, primary))
		if len(start) > 0 && !primary {
			start[0].Text += "; the replica keeps super_read_only: without solevip, an upgrade of Debian's or Ubuntu's package waits until you kill its temporary mysqld"
		}
		steps = append(steps, start...)
		return err
	})
	if path := findSchedulerFile(i.o, "/etc").path; primary && exists(path) { // a replica still needs it
		steps = append(steps, database.Step{Text: "remove " + path, Do: func(context.Context) error {
			return confine.RemoveConfig(path)
		}})
	}
	if i.o.Control == "" {
		steps = append(steps, i.host.Unit().Detach(ctx)...)
	}
	return steps, err
}

// endSemiSync stops the server from waiting and from acknowledging. A replica keeps replicating.
func (i *installer) endSemiSync(ctx context.Context) error {
	if err := i.db.setSemiSync(ctx, false); err != nil {
		return err
	}
	failpoint.Reach("mysql.detach.commits-released")
	return i.db.with(ctx, func(c session, f facts) error {
		if err := i.host.LetIn(ctx, c.Session, true); err != nil {
			return err
		}
		off := []string{"SET GLOBAL rpl_semi_sync_replica_enabled = OFF"}
		if f.replica != nil && f.replica["replica_sql_running"] == "Yes" {
			// A receiver says whether it acknowledges when it connects.
			if err := i.host.AwaitAsync(ctx, c.Session, f.source(), "rpl_semi_sync_source_enabled"); err != nil {
				return err
			}
			off = []string{"STOP REPLICA IO_THREAD FOR CHANNEL ''", off[0], "START REPLICA IO_THREAD FOR CHANNEL ''"}
		}
		return c.DoUninterrupted(ctx, append(off, "SET GLOBAL rpl_semi_sync_source_timeout = DEFAULT")...)
	})
}

// ordinaryStart lists the statements after which the primary starts writable, and a replica starts
// read-only and replicating. The settings for server_id, GTIDs and durability are still needed.
func ordinaryStart(persisted map[string]string, primary bool) (statements []string) {
	readOnly := []string{"read_only", "super_read_only"}
	for _, name := range slices.Sorted(maps.Keys(persisted)) {
		keptRelayLog := name == "relay_log_recovery" && isOff(persisted[name])
		if keptRelayLog || name == "skip_replica_start" || name == "skip_slave_start" || strings.HasPrefix(name, "rpl_semi_sync_") || primary && slices.Contains(readOnly, name) {
			statements = append(statements, "RESET PERSIST IF EXISTS "+name)
		}
	}
	for _, name := range readOnly {
		if value := persisted[name]; !primary && value != "ON" && value != "1" {
			statements = append(statements, "SET PERSIST_ONLY "+name+" = ON")
		}
	}
	return statements
}

// persistSteps run statements that write no table, so a replica keeps super_read_only meanwhile.
func (i *installer) persistSteps(statements []string) []database.Step {
	if len(statements) == 0 {
		return nil
	}
	return []database.Step{{Text: strings.Join(statements, "; "), Do: func(ctx context.Context) error {
		return i.db.with(ctx, func(c session, _ facts) error { return c.Do(ctx, statements...) })
	}}}
}
