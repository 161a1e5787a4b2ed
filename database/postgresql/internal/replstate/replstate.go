// Package replstate takes a snapshot of a server's replication state in one round trip, and
// interprets it: whether the server is a standby, whom it follows, whether it has applied all of
// its WAL, and what holds it up. It changes no setting and no data.
package replstate

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// Facts is a snapshot of what a server reports about itself. The keys are the columns of [query].
type Facts struct {
	Server   pgsql.Row   // its role and WAL positions
	Settings pgsql.Row   // by name
	Receiver pgsql.Row   // pg_stat_wal_receiver; nil if none runs
	Replicas []pgsql.Row // pg_stat_replication
	Slots    []pgsql.Row // pg_replication_slots
	Activity pgsql.Row   // a summary of pg_stat_activity
	Source   pgsql.Row   // the parameters in primary_conninfo
	Note     datadir.Note
	torn     bool // see [TornWatch]
}

// inConflict is true of a startup process that waits for a query to end. Version 19 renames the wait
// for a pinned buffer to BufferCleanup.
const inConflict = "(wait_event ~ '^(RecoveryConflict|BufferPin|BufferCleanup)' OR wait_event_type = 'Lock')"

// query takes synchronous_commit from the files if a setting of solevip's role or database hides
// the server's value.
const query = `SELECT pg_is_in_recovery() AS standby, pg_last_wal_receive_lsn() AS received,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS at,
	CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END AS paused,
	CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) END AS timeline,
	EXTRACT(EPOCH FROM clock_timestamp() - pg_last_xact_replay_timestamp()) AS behind;
SELECT name, CASE WHEN name = 'synchronous_commit'
	AND source IN ('global', 'database', 'user', 'database user', 'session')
	THEN coalesce((SELECT lower(f.setting) FROM pg_file_settings AS f WHERE lower(f.name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1), 'on')
	ELSE setting END AS setting
	FROM pg_settings WHERE name LIKE 'recovery_target%' OR name IN ('server_version', 'synchronous_standby_names', 'primary_conninfo', 'synchronous_commit', 'fsync',
	'full_page_writes', 'wal_level', 'wal_log_hints', 'data_checksums', 'max_slot_wal_keep_size', 'wal_keep_size', 'restart_after_crash',
	'recovery_min_apply_delay', 'wal_segment_size', 'listen_addresses', 'max_wal_senders', 'hba_file', 'hot_standby',
	'wal_receiver_timeout', 'wal_retrieve_retry_interval', 'primary_slot_name', 'max_standby_streaming_delay', 'port', 'restore_command', 'archive_mode',
	'max_connections', 'max_worker_processes', 'max_prepared_transactions', 'max_locks_per_transaction', 'effective_wal_level',
	'ssl', 'max_replication_slots', 'hot_standby_feedback', 'sync_replication_slots', 'synchronized_standby_slots');
SELECT status, conninfo, received_tli FROM pg_stat_wal_receiver;
SELECT pid, backend_start AS since, application_name AS name, client_addr AS address, state, flush_lsn AS has FROM pg_stat_replication ORDER BY since;
SELECT count(*) FILTER (WHERE wait_event = 'SyncRep') AS waiting, max(wait_event) FILTER (WHERE backend_type = 'startup') AS startup,
	count(*) FILTER (WHERE backend_type = 'client backend') + current_setting('superuser_reserved_connections')::int
		+ coalesce(current_setting('reserved_connections', true)::int, 0) >= current_setting('max_connections')::int AS full,
	max(pid) FILTER (WHERE backend_type = 'checkpointer') AS checkpointer,
	max(pid) FILTER (WHERE backend_type = 'startup') AS applier, bool_or(backend_type = 'startup' AND ` + inConflict + `) AS blocked FROM pg_stat_activity;
` + SlotsQuery

// SlotsQuery lists the replication slots. Columns that an older version lacks are NULL. It reads the
// sessions anew, because a consumer may have connected since the transaction first read them.
const SlotsQuery = `SELECT slot_name AS name, active, active_pid AS pid, temporary, database, plugin,
	datoid || ' ' || plugin AS decodes, restart_lsn AS restart, confirmed_flush_lsn AS confirmed, s.xmin, catalog_xmin,
	newer->>'two_phase' AS two_phase, newer->>'failover' AS failover, newer->>'synced' AS synced,
	wal_status = 'lost' OR newer->>'conflicting' = 'true' OR newer->>'invalidation_reason' IS NOT NULL AS invalid,
	CASE WHEN active AND plugin IS NOT NULL AND pg_stat_clear_snapshot()::text = '' THEN
		(SELECT query FROM pg_stat_get_activity(active_pid) WHERE backend_type = 'walsender') END AS command
	FROM pg_replication_slots AS s, to_jsonb(s) AS newer ORDER BY 1`

// Read takes a snapshot of the local server.
func Read(ctx context.Context, c pgsql.Querier, dir datadir.Dir, torn *TornWatch) (f Facts, err error) {
	all, err := c.All(ctx, query)
	if err != nil {
		return f, err
	}
	f.Server, f.Settings, f.Replicas, f.Activity, f.Slots = all[0][0], pgsql.Row{}, all[3], all[4][0], all[5]
	for _, r := range all[1] {
		f.Settings[r["name"]] = r["setting"]
	}
	if len(all[2]) > 0 {
		f.Receiver = all[2][0]
	}
	f.Source, f.Note = pgsql.ParseConninfo(f.Settings["primary_conninfo"]), dir.Note()
	f.torn = torn.endsTorn(time.Now(), f)
	return f, nil
}

// State returns the part of the keeper's state that follows from the snapshot alone.
func (f Facts) State() dbstate.State {
	out := dbstate.State{
		Up: true, Writable: !f.Standby(), RunID: f.Note.RunID, Position: f.Server["at"], Lag: -1,
		Waits: f.Awaited() != nil && f.CommitsSync(), Version: f.Settings["server_version"], Log: f.logPosition(),
	}
	if !f.Standby() {
		out.Waiting, _ = strconv.Atoi(f.Activity["waiting"])
		return out
	}
	out.Waits = false // a standby's commits are the primary's
	out.Source, out.Received = f.Follows(), f.Server["received"]
	out.Connected = f.Streams()
	if ms, err := strconv.Atoi(f.Settings["recovery_min_apply_delay"]); err == nil && f.Delayed() {
		out.Delay = time.Duration(ms) * time.Millisecond
	}
	_, stands := f.obstacle()
	out.Unsure, out.Replay = f.applierWaits(), f.replay()
	out.Applying, out.Acknowledges = !stands, f.acknowledges()
	if seconds, err := strconv.ParseFloat(f.Server["behind"], 64); err == nil && out.Connected {
		out.Lag = time.Duration(seconds * float64(time.Second))
	}
	if out.Connected && f.applied() {
		out.Lag = 0
	}
	return out
}

// Standby reports whether the server is in recovery.
func (f Facts) Standby() bool { return f.Server["standby"] == "t" }

// SyncLevels are the values of synchronous_commit with which a commit waits for the standby's disk.
var SyncLevels = []string{"on", "remote_apply", "true", "yes", "1"}

// CommitsSync reports whether synchronous_commit has such a value. A session may override it.
func (f Facts) CommitsSync() bool {
	return slices.Contains(SyncLevels, f.Settings["synchronous_commit"])
}

// Awaited returns the names for which commits wait, if solevip has set them.
func (f Facts) Awaited() []string {
	names := standbys.AwaitedIn(f.Settings["synchronous_standby_names"])
	if len(names) == 0 || f.Note.With != "" && f.Note.With != standbys.IncarnationOf(names[0]) {
		return nil
	}
	return names
}

// WaitProblems reports commits that still wait although synchronous_standby_names is empty.
func (f Facts) WaitProblems() []dbstate.Problem {
	if f.Settings["synchronous_standby_names"] != "" || f.Activity["waiting"] == "0" {
		return nil
	}
	return []dbstate.Problem{{Code: problem.BeingFixed, Text: "commits are asynchronous now, but PostgreSQL applies that only after the running checkpoint, so solevip releases the waiting commits, which succeed", Fixable: true}}
}

// Rewindable reports whether pg_rewind can find the pages that changed.
func (f Facts) Rewindable() bool {
	return f.Settings["wal_log_hints"] == "on" || f.Settings["data_checksums"] == "on"
}

// Decodes reports whether the server can have logical slots. From version 19 on, the first such slot
// turns logical decoding on, although wal_level stays replica.
func (f Facts) Decodes() bool {
	return f.Settings["wal_level"] == "logical" || f.Settings["effective_wal_level"] == "logical"
}

// Follows returns the address in primary_conninfo, or an invalid one.
func (f Facts) Follows() netip.AddrPort {
	addr, err := netip.ParseAddr(f.Source["host"])
	port, _ := strconv.ParseUint(f.Source["port"], 10, 16)
	if err != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(addr, uint16(port))
}

// acknowledges reports whether a standby connects as a partner.
func (f Facts) acknowledges() bool {
	return strings.HasPrefix(f.Source["application_name"], standbys.StandbyPrefix)
}

// applied reports whether a standby has applied what its WAL receiver received. After a restart it
// may have more on its disk: see [Facts.Settled].
func (f Facts) applied() bool {
	at, err := wal.ParseLSN(f.Server["at"])
	if err != nil {
		return false
	}
	received, err := wal.ParseLSN(f.Server["received"])
	return err != nil || at >= received // it received nothing since the server started
}

// Settled reports whether a standby has applied all of its WAL, and waits for more.
func (f Facts) Settled() bool { return f.torn || f.applied() && f.awaitsWAL() }

// Disconnected reports whether no WAL receiver runs. One that is still connecting shows only in the
// startup process's wait. A server that ignores its reloads keeps trying until the promotion.
func (f Facts) Disconnected() bool {
	return f.Receiver == nil && (f.Activity["startup"] != "RecoveryWalStream" || f.Follows().IsValid())
}

func (f Facts) awaitsWAL() bool {
	startup := f.Activity["startup"]
	return startup == "RecoveryWalStream" || startup == "RecoveryRetrieveRetryInterval"
}

// targets are the settings at which a standby ends its recovery.
var targets = []string{"recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"}

// Target returns the name of the recovery target that is set, or "".
func (f Facts) Target() string {
	for _, name := range targets {
		if f.Settings[name] != "" {
			return name
		}
	}
	return ""
}

// Streams reports whether the standby receives WAL. A delayed one keeps its connection when its source
// is changed, and that connection doesn't count.
func (f Facts) Streams() bool {
	hasOldSource := f.Delayed() && pgsql.ParseConninfo(f.Receiver["conninfo"])["host"] != f.Source["host"]
	return f.Receiver["status"] == "streaming" && !hasOldSource
}

// Delayed reports whether the standby has an apply delay of a second or more.
func (f Facts) Delayed() bool { return len(f.Settings["recovery_min_apply_delay"]) > len("999") }

// AwaitsDelay reports whether the standby has a commit that isn't due yet. Until it has applied all
// of its WAL, it neither connects to a primary nor can be compared with one.
func (f Facts) AwaitsDelay() bool {
	return f.Delayed() && f.Activity["startup"] == "RecoveryApplyDelay"
}

// obstacle says why a standby doesn't apply what it receives. A failover removes each of these
// obstacles, so none of them can lose a write.
func (f Facts) obstacle() (p dbstate.Problem, is bool) {
	const text = "the standby receives WAL but doesn't replay it: "
	switch {
	case f.Server["paused"] == "t" && f.Target() != "":
		return dbstate.Problem{Code: problem.NotApplying, Text: text + "replay has reached " + f.Target()}, true
	case f.Server["paused"] == "t":
		return dbstate.Problem{Code: problem.NotApplying, Text: text + "replay was paused by pg_wal_replay_pause(), or a limit such as max_connections is lower than the primary's", Remedy: "SELECT pg_wal_replay_resume()"}, true
	case f.Activity["blocked"] == "t" && f.Settings["max_standby_streaming_delay"] == "-1":
		return dbstate.Problem{
			Code:   problem.NotApplying,
			Text:   text + "a query blocks replay, and max_standby_streaming_delay is -1",
			Remedy: "cancel the query, or run on that standby: ALTER SYSTEM SET max_standby_streaming_delay = '30s'; SELECT pg_reload_conf()", Warns: true,
		}, true
	}
	return p, false
}

// applierWaits says what keeps a standby from applying its WAL or from being promoted, or returns
// "".
func (f Facts) applierWaits() string {
	switch {
	case f.Activity["blocked"] == "t":
		return "WAL replay is blocked by a query"
	case f.Activity["startup"] == "RestoreCommand":
		return "WAL replay is waiting for restore_command"
	case !f.Follows().IsValid() && !f.applied():
		return "still replaying the received WAL"
	}
	return ""
}

// smallBacklog is how much WAL a standby replays within half a minute, even on slow disks.
const smallBacklog = 256 << 20

// replay says what a promotion would find. The caller must rule out a pause for a limit.
func (f Facts) replay() (r dbstate.Replay) {
	switch {
	case f.Activity["blocked"] == "t":
		r.Blocked = f.applierWaits()
	case f.Server["paused"] == "t" && f.Target() == "":
		r.Blocked = "WAL replay was paused by pg_wal_replay_pause()"
	}
	at, err1 := wal.ParseLSN(f.Server["at"])
	received, err2 := wal.ParseLSN(f.Server["received"])
	r.SmallBacklog = err1 == nil && err2 == nil && received <= at+smallBacklog
	r.Pending = !f.applied() && !f.awaitsWAL() // the last record may be incomplete
	return r
}

// StandbyProblems reports a standby that is paused, blocked, delayed, or has a recovery target.
func (f Facts) StandbyProblems() (out []dbstate.Problem) {
	if p, is := f.obstacle(); is {
		out = append(out, p)
	}
	if f.Delayed() {
		out = append(out, dbstate.Problem{
			Code: problem.Behind,
			Text: "recovery_min_apply_delay is " + f.Settings["recovery_min_apply_delay"] + " ms: a delayed standby can't be synchronous, and never takes over",
			Remedy: "list that member in database.async, or run on it: " +
				"ALTER SYSTEM SET recovery_min_apply_delay = 0; SELECT pg_reload_conf()", Breaks: true,
		})
	}
	if name := f.Target(); name != "" {
		out = append(out, dbstate.Problem{
			Code:   problem.NotApplying,
			Text:   name + " is set: the standby replays nothing beyond that",
			Remedy: "for a point-in-time recovery, create recovery.signal; otherwise remove " + name + " from its settings; then restart the server", Breaks: true,
		})
	}
	return out
}

// IdlesShort reports whether a standby without a WAL receiver is idle, although it has received up
// to a page boundary that it has not applied.
func (f Facts) IdlesShort() bool {
	received, err := wal.ParseLSN(f.Server["received"])
	return err == nil && received%wal.PageSize == 0 && f.Receiver == nil && !f.applied() && f.Activity["startup"] == "RecoveryRetrieveRetryInterval"
}

// logPosition is the server's position for db status. A standby reports its timeline only while its
// WAL receiver runs. Missing values parse as 0, which is unknown.
func (f Facts) logPosition() *lag.Position {
	timeline, _ := strconv.ParseUint(f.Server["timeline"], 16, 32)
	if f.Standby() {
		timeline, _ = strconv.ParseUint(f.Receiver["received_tli"], 10, 32)
	}
	at, _ := wal.ParseLSN(f.Server["at"])
	received, _ := wal.ParseLSN(f.Server["received"])
	return &lag.Position{
		Timeline: uint32(timeline), LSN: f.Server["at"],
		At: lag.Offset{Byte: uint64(at)}, Received: lag.Offset{Byte: uint64(received)},
	}
}
