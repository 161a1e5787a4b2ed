package mysql

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/local"
)

// Fix evicts foreign replicas first, because they may acknowledge commits meanwhile.
func (r *replication) Fix(ctx context.Context) error {
	if temporary, missed := r.files.missedShutdown(); missed {
		return temporary.Signal(syscall.SIGTERM)
	}
	return r.db.with(ctx, func(c session, f facts) error {
		err := errors.Join(r.evictForeign(ctx, c, f), c.fixRelayRecovery(ctx, f), r.db.fixCertificate(ctx, c, f))
		err = errors.Join(err, c.RemoveOldGate(ctx, f.set))
		for _, setting := range rules {
			if p, broken := setting.check(f); broken && p.Fixable {
				err = errors.Join(err, c.Exec(ctx, setting.statement()))
			}
		}
		outdated, unfixed := r.host.FixAccount(ctx, c.Session)
		if f.isReplica() {
			err = errors.Join(err, r.fixReplica(ctx, c, f, outdated))
		}
		return errors.Join(err, unfixed, r.relaySync.Fix(ctx, func() error { return r.fixRelaySync(ctx, c, f) }))
	})
}

// fixReplica renews a replica's login only while it has no lag, because that deletes the relay log.
func (r *replication) fixReplica(ctx context.Context, c session, f facts, outdated bool) error {
	outdated = outdated && f.replica["seconds_behind_source"] == "0"
	if primary, member := r.replicas.member(f.source()); member && f.replica["replica_io_running"] != "No" && (outdated || !f.byOurAccount()) {
		return r.Follow(ctx, primary, f.on("rpl_semi_sync_replica_enabled"))
	}
	var statements []string
	if f.on("rpl_semi_sync_source_enabled") { // on a replica only the applier waits
		statements = append(statements, "SET GLOBAL rpl_semi_sync_source_enabled = OFF")
	}
	if f.displaced() {
		statements = append(statements, "START REPLICA IO_THREAD FOR CHANNEL ''")
	}
	if f.applierPauses() {
		statements = append(statements, "STOP REPLICA SQL_THREAD FOR CHANNEL ''", "START REPLICA SQL_THREAD FOR CHANNEL ''")
	}
	return errors.Join(c.Do(ctx, statements...), r.fixConnectedTLS(ctx, c, f))
}

// displaced reports whether the source stopped the receiver because a clone connected with its
// UUID. The error has the same number as that for a purged log. Reconnecting displaces the clone.
func (f facts) displaced() bool {
	r := f.replica
	return r["replica_io_running"] == "No" && r["replica_sql_running"] == "Yes" && strings.Contains(r["last_io_error"], "same server_uuid")
}

// applierPauses reports whether the applier was stopped, or started with UNTIL. If the receiver is
// stopped too, the replica is left to [replication.Follow], which compares GTIDs first.
func (f facts) applierPauses() bool {
	r := f.replica
	return r["replica_io_running"] != "No" && r["last_sql_error"] == "" && (r["replica_sql_running"] == "No" || r["until_condition"] != "None")
}

func (d dataDir) storesRelaySync() bool {
	file, _ := local.OwnerOf(d.o.Data).ReadFile(filepath.Join(d.o.Data, persistedFile))
	return relaysync.PersistedByInit(file, startReadOnly)
}

// fixRelaySync persists the value that the server would have without db init's. RESET PERSIST would
// drop the standby: the server counts it like RESET REPLICA, so it changes [facts.incarnation].
func (r *replication) fixRelaySync(ctx context.Context, c session, f facts) error {
	value, err := relaysync.Configured(ctx, f.process.ID, "server", "mysqld")
	if err != nil || !r.files.storesRelaySync() { // the operator may have persisted a value since the check
		return err
	}
	scope := "PERSIST"
	if f.set[relaysync.Variable] != "1" { // the operator has set the running value
		scope = "PERSIST_ONLY"
	}
	return c.Exec(ctx, "SET "+scope+" "+relaysync.Variable+" = "+value)
}
