package postgresql

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// lookTime is how long the whole of [Server.Look] may take.
const lookTime = 900 * time.Millisecond

// facts are what the server says about itself.
type facts struct {
	row       pgsql.Row   // of its own state
	set       pgsql.Row   // settings
	receiver  pgsql.Row   // of a standby; nil where none runs
	replicas  []pgsql.Row // that are connected
	idleSlots []pgsql.Row
	activity  pgsql.Row // of its processes
	source    pgsql.Row // the words of primary_conninfo
	note      datadir.Note
	torn      bool // see [torn.endsTorn]
}

// inConflict is true of a startup process that waits for a query to end.
const inConflict = "(wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin'))"

// question reads synchronous_commit from the files where our own role or database hides the server's.
const question = `SELECT pg_is_in_recovery() AS standby, pg_last_wal_receive_lsn() AS received,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS at,
	CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END AS paused,
	EXTRACT(EPOCH FROM clock_timestamp() - pg_last_xact_replay_timestamp()) AS behind;
SELECT name, CASE WHEN name = 'synchronous_commit' AND source IN ('global', 'database', 'user', 'database user')
	THEN coalesce((SELECT lower(f.setting) FROM pg_file_settings AS f WHERE lower(f.name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1), 'on')
	ELSE setting END AS setting
	FROM pg_settings WHERE name LIKE 'recovery_target%' OR name IN ('server_version', 'synchronous_standby_names', 'primary_conninfo', 'synchronous_commit', 'fsync',
	'full_page_writes', 'wal_level', 'wal_log_hints', 'data_checksums', 'max_slot_wal_keep_size', 'wal_keep_size', 'restart_after_crash',
	'recovery_min_apply_delay', 'wal_segment_size', 'listen_addresses', 'max_wal_senders', 'hba_file', 'hot_standby',
	'wal_receiver_timeout', 'wal_retrieve_retry_interval', 'primary_slot_name', 'max_standby_streaming_delay', 'port', 'restore_command', 'archive_mode');
SELECT status, conninfo FROM pg_stat_wal_receiver;
SELECT pid, backend_start AS since, application_name AS name, client_addr AS address, state, flush_lsn AS has FROM pg_stat_replication ORDER BY since;
SELECT count(*) FILTER (WHERE wait_event = 'SyncRep') AS waiting, max(wait_event) FILTER (WHERE backend_type = 'startup') AS startup,
	count(*) FILTER (WHERE backend_type = 'client backend') + current_setting('superuser_reserved_connections')::int
		+ coalesce(current_setting('reserved_connections', true)::int, 0) >= current_setting('max_connections')::int AS full,
	max(pid) FILTER (WHERE backend_type = 'checkpointer') AS checkpointer,
	max(pid) FILTER (WHERE backend_type = 'startup') AS applier, bool_or(backend_type = 'startup' AND ` + inConflict + `) AS blocked FROM pg_stat_activity;
SELECT slot_name AS name FROM pg_replication_slots WHERE NOT active`

func (c *session) facts(ctx context.Context) (f facts, err error) {
	all, err := c.All(ctx, question)
	if err != nil {
		return f, err
	}
	f.row, f.set, f.replicas, f.activity, f.idleSlots = all[0][0], pgsql.Row{}, all[3], all[4][0], all[5]
	for _, r := range all[1] {
		f.set[r["name"]] = r["setting"]
	}
	if len(all[2]) > 0 {
		f.receiver = all[2][0]
	}
	f.source, f.note = pgsql.ParseConninfo(f.set["primary_conninfo"]), c.s.data().Note()
	f.torn = c.s.torn.endsTorn(time.Now(), f)
	return f, nil
}

func (s *Server) ask(ctx context.Context) (facts, error) {
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return facts{}, err
	}
	defer c.Close()
	return c.facts(ctx)
}

// Look implements [database.Server].
func (s *Server) Look(ctx context.Context) database.State {
	lowering := s.lowering.Load()
	state := s.look(ctx)
	if !state.Up && (lowering || s.lowering.Load()) {
		state = s.lookWhileLowering()
	}
	if !state.Up {
		state.Problems = s.spaces.Explain(s.exchange(), state.Problems)
	}
	state.FullDisk = local.FullDisk(s.directories())
	state.Copy = local.CopyID(s.data().Path(datadir.ControlFile)) // the server and pg_rewind write it in place
	return state
}

// look has the kernel's facts go first: sessions go on while the postmaster lets nobody in.
func (s *Server) look(ctx context.Context) database.State {
	if s.lingers() || s.ended(ctx) {
		switch {
		case s.rewinds.Load():
			return s.down(errRewinding)
		case s.data().RewindUnfinished():
			return s.down(errRuined)
		}
		return s.down(errors.New("it doesn't run"))
	}
	if s.ctx.Err() == nil && s.logins.Due() {
		s.tending.Go(func() { s.logins.Run(s.ctx) })
	}
	ctx, cancel := context.WithTimeoutCause(ctx, lookTime, errors.New("no answer within a second"))
	defer cancel()
	switch {
	case s.crashed():
		return s.down(errors.New("one of its processes has crashed"))
	case s.kernel().Stopped():
		return s.hangs("a signal has stopped its postmaster")
	case s.logins.Hangs():
		return s.hangs("its postmaster accepts no connection")
	case s.kernel().Stopping():
		s.makeWay(ctx)
		return s.hangs("it is shutting down")
	}
	s.tend()
	state, err := s.looks.next(ctx, s)
	if err == nil {
		return state
	}
	if state = s.down(err); state.Process == database.ProcessRuns && s.watch.LockedOut() && !s.logins.Overdue() {
		state.Process, state.Problems = database.ProcessUnknown, append(state.Problems, s.logins.Problems(kept.Full(err))...)
	}
	return state
}

// makeWay ends solevip's sessions, also those of other nodes, once a smart shutdown waits only for them.
func (s *Server) makeWay(ctx context.Context) {
	c, err := s.take(ctx, s.watch)
	if err == nil {
		err = c.Do(ctx, `WITH a AS (SELECT pid, application_name IN ('solevip', '`+pgsql.HeartbeatSession+`') AS own FROM pg_stat_activity WHERE backend_type = 'client backend')
			SELECT pg_terminate_backend(pid) FROM a WHERE NOT EXISTS (SELECT FROM a WHERE NOT own) ORDER BY pid = pg_backend_pid()`)
		c.Close()
	}
	if err != nil {
		for _, l := range s.pools() {
			l.Drain()
		}
	}
}

// examine asks the server how it stands.
func (s *Server) examine(ctx context.Context) (database.State, error) {
	first := s.postmaster()
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return database.State{}, err
	}
	f, err := c.facts(ctx)
	if err != nil {
		c.Close()
		return database.State{}, err
	}
	s.tendMeter(f)
	var life *postmaster.Life
	if f.set["restart_after_crash"] == "off" {
		life = &postmaster.Life{First: first, Checkpointer: s.kernel().Child(f.activity["checkpointer"])}
	}
	s.endsAtCrash.Store(life)
	state := f.state()
	state.Problems, err = s.problems(ctx, c, f)
	state.Problems = append(state.Problems, s.accountProblems(ctx, c, f)...)
	if !f.standby() {
		if r, _ := c.Row(ctx, s.commits.Question(s.beating.Load())); r != nil {
			state.Commits, state.Stall = s.commits.Read(r)
		}
	}
	c.Close() // the inquiries need it
	if f.standby() {
		state.Acknowledges = state.Acknowledges && !s.outdated(ctx, f)
	} else {
		a := s.whoAnswers(ctx, f)
		state.Answering, state.Unsure = a.addresses(), s.unsure(a, f.note.Doubt)
		state.Problems = append(state.Problems, a.problems()...)
		for _, slot := range f.leftSlots(a) {
			state.Problems = append(state.Problems, database.Problem{Code: problem.SlotKeepsLog, Text: "the partner's former slot " + slot + " keeps the log for nobody", Mendable: true})
		}
	}
	if err != nil {
		state.Unsure = "PostgreSQL's settings could not be read: " + err.Error()
	}
	state.Problems = append(state.Problems, s.unitProblems()...)
	state.Problems = append(state.Problems, s.exchange().Kept()...)
	state.Problems = append(state.Problems, s.archivePaused(f)...)
	state.Problems = append(state.Problems, s.logins.Problems(f.activity["full"] == "t")...)
	state.Problems = append(state.Problems, f.waitProblems()...)
	return state, nil
}

func (s *Server) hangs(why string) database.State {
	state := s.down(errors.New(why + ", so nobody can log in"))
	state.Hangs = state.Process == database.ProcessRuns
	return state
}

func (s *Server) down(err error) database.State {
	p := database.Problem{Code: problem.ServerDown, Text: "PostgreSQL doesn't answer: " + err.Error(), Warns: true}
	return database.State{Lag: -1, Process: s.process(), Problems: []database.Problem{p}}
}

func (f facts) standby() bool { return f.row["standby"] == "t" }

func (f facts) state() database.State {
	out := database.State{
		Up: true, Writable: !f.standby(), Life: f.note.Life, Position: f.row["at"], Lag: -1,
		Waits: f.awaited() != nil && f.insists(), Version: f.set["server_version"],
	}
	if !f.standby() {
		out.Waiting, _ = strconv.Atoi(f.activity["waiting"])
		return out
	}
	out.Waits = false // a standby's commits are the writer's
	out.Source, out.Received = f.follows(), f.row["received"]
	out.Connected = f.receiver["status"] == "streaming"
	_, stands := f.obstacle()
	out.Unsure = f.applierWaits()
	out.Applying, out.Acknowledges = !stands, f.acknowledges()
	if seconds, err := strconv.ParseFloat(f.row["behind"], 64); err == nil && out.Connected {
		out.Lag = time.Duration(seconds * float64(time.Second))
	}
	if out.Connected && f.applied() {
		out.Lag = 0
	}
	return out
}

// insists reports whether commits wait for the partner's disk, unless their session says otherwise.
func (f facts) insists() bool { return slices.Contains(insisting, f.set["synchronous_commit"]) }

func (f facts) follows() netip.AddrPort {
	addr, err := netip.ParseAddr(f.source["host"])
	port, _ := strconv.ParseUint(f.source["port"], 10, 16)
	if err != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(addr, uint16(port))
}

// applied reports whether a standby has applied what its receiver received. After a restart it may
// have more on its disk: see [facts.settled].
func (f facts) applied() bool {
	at, err := wal.ParseLSN(f.row["at"])
	if err != nil {
		return false
	}
	received, err := wal.ParseLSN(f.row["received"])
	return err != nil || at >= received // it received nothing in this life of its process
}

// settled reports whether a standby has applied all that it has: it waits for more.
func (f facts) settled() bool {
	startup := f.activity["startup"]
	return f.torn || f.applied() && (startup == "RecoveryWalStream" || startup == "RecoveryRetrieveRetryInterval")
}
