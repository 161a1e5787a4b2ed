package mysql

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
)

// Detach implements [database.Detacher]. The drop-in goes last: while it is there, the package
// can't be removed.
func (s *Server) Detach(ctx context.Context, writer bool) (steps []database.Step, err error) {
	f, err := s.variables(ctx)
	if err != nil {
		return nil, err
	}
	if f.on("rpl_semi_sync_source_enabled") || f.on("rpl_semi_sync_replica_enabled") || f.set["rpl_semi_sync_source_timeout"] != "" && !f.timesOut() {
		steps = append(steps, database.Step{Text: "turn semi-synchronous replication off: commits no longer wait for a replica", Do: s.endSemiSync})
	}
	if writer && f.on("read_only") {
		steps = append(steps, database.OpenStep(s))
	}
	err = s.with(ctx, func(c session, _ facts) error {
		persisted, err := c.Pairs(ctx, "SELECT variable_name AS name, variable_value AS value FROM performance_schema.persisted_variables")
		steps = append(steps, s.persistSteps(ordinaryStart(persisted, writer))...)
		return err
	})
	if s.o.Control == "" {
		steps = append(steps, s.host.Unit().Detach(ctx)...)
	}
	return steps, err
}

// endSemiSync has the server neither wait nor acknowledge. A replica goes on replicating.
func (s *Server) endSemiSync(ctx context.Context) error {
	if err := s.wait(ctx, false); err != nil {
		return err
	}
	return s.with(ctx, func(c session, f facts) error {
		off := []string{"SET GLOBAL rpl_semi_sync_replica_enabled = OFF"}
		if f.replica != nil && f.replica["replica_sql_running"] == "Yes" {
			// A receiver says whether it acknowledges when it connects.
			if err := s.host.AwaitUnpaired(ctx, c.Session, f.source(), "rpl_semi_sync_source_enabled"); err != nil {
				return err
			}
			off = []string{"STOP REPLICA IO_THREAD FOR CHANNEL ''", off[0], "START REPLICA IO_THREAD FOR CHANNEL ''"}
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), receiverTime) // Ctrl-C must not leave the receiver stopped
		defer cancel()
		return c.Do(ctx, append(off, "SET GLOBAL rpl_semi_sync_source_timeout = DEFAULT")...)
	})
}

// receiverTime is how long the restart of a replica's receiver may take.
const receiverTime = 30 * time.Second

// ordinaryStart lists the statements after which the writer starts writable, and any other server
// read-only and replicating. What replication and the data need stays: server_id, GTIDs, syncing.
func ordinaryStart(persisted map[string]string, writer bool) (statements []string) {
	closing := []string{"read_only", "super_read_only"}
	for _, name := range slices.Sorted(maps.Keys(persisted)) {
		if name == "skip_replica_start" || name == "skip_slave_start" || strings.HasPrefix(name, "rpl_semi_sync_") || writer && slices.Contains(closing, name) {
			statements = append(statements, "RESET PERSIST IF EXISTS "+name)
		}
	}
	for _, name := range closing {
		if value := persisted[name]; !writer && value != "ON" && value != "1" {
			statements = append(statements, "SET PERSIST_ONLY "+name+" = ON")
		}
	}
	return statements
}

// persistSteps run statements that write no table, so a replica keeps super_read_only meanwhile.
func (s *Server) persistSteps(statements []string) []database.Step {
	if len(statements) == 0 {
		return nil
	}
	return []database.Step{{Text: strings.Join(statements, "; "), Do: func(ctx context.Context) error {
		return s.with(ctx, func(c session, _ facts) error { return c.Do(ctx, statements...) })
	}}}
}
