package mysql

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
)

// Mend implements [database.Prover]. Strangers come first: they may acknowledge commits meanwhile.
func (s *Server) Mend(ctx context.Context) error {
	return s.with(ctx, func(c session, f facts) error {
		acks, err := c.acknowledgers(ctx)
		if err == nil && f.waits() && len(s.roll.call(acks, s.roll.entitled()).strangers) > 0 {
			err = s.mendStrangers(ctx, c, f)
		}
		for _, r := range rules {
			if p, broken := r.check(f); broken && p.Mendable {
				err = errors.Join(err, c.Exec(ctx, r.statement()))
			}
		}
		outdated, unmended := s.host.MendAccount(ctx, c.Session)
		if f.isReplica() {
			err = errors.Join(err, s.mendReplica(ctx, c, f, outdated))
		}
		return errors.Join(err, unmended, s.relaySync.Mend(ctx, func() error { return s.mendRelaySync(ctx, c, f) }))
	})
}

// mendReplica gives a replica a new login only while that keeps up: it forgets its relay log then.
func (s *Server) mendReplica(ctx context.Context, c session, f facts, outdated bool) error {
	outdated = outdated && f.replica["seconds_behind_source"] == "0"
	if writer, member := s.roll.member(f.source()); member && (outdated || !f.byOurAccount()) {
		return s.Follow(ctx, writer, f.on("rpl_semi_sync_replica_enabled"))
	}
	var statements []string
	if f.on("rpl_semi_sync_source_enabled") { // only the applier waits: the server is closed
		statements = append(statements, "SET GLOBAL rpl_semi_sync_source_enabled = OFF")
	}
	if f.displaced() {
		statements = append(statements, "START REPLICA IO_THREAD FOR CHANNEL ''")
	}
	if f.applierPauses() {
		statements = append(statements, "STOP REPLICA SQL_THREAD FOR CHANNEL ''", "START REPLICA SQL_THREAD FOR CHANNEL ''")
	}
	return c.Do(ctx, statements...)
}

// displaced reports whether the source ended the receiver because a copy connected with its UUID.
// The error's number is the same as for a log that was purged. Connecting again ends the copy's.
func (f facts) displaced() bool {
	r := f.replica
	return r["replica_io_running"] == "No" && r["replica_sql_running"] == "Yes" && strings.Contains(r["last_io_error"], "same server_uuid")
}

// applierPauses reports whether somebody stopped the applier, or told it where to stop. A replica
// on which the receiver stands too is left to [Server.Follow], which compares it first.
func (f facts) applierPauses() bool {
	r := f.replica
	return r["replica_io_running"] != "No" && r["last_sql_error"] == "" && (r["replica_sql_running"] == "No" || r["until_condition"] != "None")
}

func (s *Server) storesRelaySync() bool {
	file, _ := local.OwnerOf(s.o.Data).ReadFile(filepath.Join(s.o.Data, persistedFile))
	return relaysync.PersistedByInit(file, startClosed)
}

// mendRelaySync persists the value that the server would have without db init's. RESET PERSIST would
// end the partnership: the server counts it with RESET REPLICA, so it changes [facts.life].
func (s *Server) mendRelaySync(ctx context.Context, c session, f facts) error {
	value, err := relaysync.Configured(ctx, f.process.ID, "server", "mysqld")
	if err != nil || !s.storesRelaySync() { // the operator may have persisted a value since the look
		return err
	}
	scope := "PERSIST"
	if f.set[relaysync.Variable] != "1" { // the operator has set the running value
		scope = "PERSIST_ONLY"
	}
	return c.Exec(ctx, "SET "+scope+" "+relaysync.Variable+" = "+value)
}
