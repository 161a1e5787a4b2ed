package mysql

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

const (
	lookTime    = 900 * time.Millisecond
	stuckAfter  = 500 * time.Millisecond
	eventsEvery = 10 * time.Second
)

// Look implements [database.Server].
func (s *Server) Look(ctx context.Context) database.State {
	ctx, cancel := mysqlbase.Soon(ctx, lookTime)
	defer cancel()
	if s.host.Gone() {
		return down(errors.New("it doesn't run"))
	}
	f, err := s.variables(ctx)
	if err != nil {
		return down(err)
	}
	whole, err := s.watch(ctx, f)
	if err != nil {
		return s.blocked(f, err)
	}
	s.mu.Lock()
	if !slices.Equal(s.last.dumps(), whole.dumps()) {
		s.nudges.Expire()
	}
	s.last = whole
	stuck := s.progress.stuck(time.Now(), whole)
	s.mu.Unlock()
	state := whole.state()
	if !stuck { // the connection of a replica whose machine lost its power stays for minutes
		state.Answering = whole.answering
	} else if len(whole.answering) > 0 {
		s.nudges.Found(s.o.Log, time.Minute, s.nudge)
	}
	if state.Writable && (!state.Waits || len(state.Answering) > 0) {
		s.events.Found(s.o.Log, eventsEvery, s.noteEvents)
	}
	state.Problems = append(s.problems(whole), s.host.UnitProblems()...)
	state.Problems = append(state.Problems, s.exchange().Kept()...)
	return state
}

func down(err error) database.State {
	return database.State{Lag: -1, Problems: []database.Problem{{Text: "MySQL doesn't answer: " + err.Error(), Warns: true}}}
}

func (s *Server) watch(ctx context.Context, f facts) (facts, error) {
	conn, err := s.host.Watch(ctx)
	if err != nil {
		return f, err
	}
	defer conn.Close()
	c := session{conn}
	if f, err = c.activity(ctx, f); err != nil {
		return f, err
	}
	if f.unpersisted, err = c.closedAtStart(ctx); err != nil {
		return f, err
	}
	if f.acknowledgers() > 0 {
		f.answering, err = c.answering(ctx)
	}
	return f, err
}

// blocked is the state of a server that only answers on the kept connection. No replica counts as
// answering, so that a wait which blocks the server ends after alone_after.
func (s *Server) blocked(f facts, err error) database.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.last.process == f.process
	if known {
		f.threads, f.replica = s.last.threads, s.last.replica
	}
	state := f.state()
	if state.Life = ""; known {
		state.Life = s.last.life()
	}
	state.Unsure = "part of the state isn't known: " + err.Error()
	state.Problems = []database.Problem{{Text: state.Unsure}}
	if state.Waits {
		state.Problems[0].Remedy = blockedLogins
	}
	return state
}

const blockedLogins = "a CREATE USER or GRANT that waits for the partner blocks all logins, also the partner's; with alone_after: never, end that with kill -9 of the server"

func (f facts) state() database.State {
	out := database.State{
		Up: true, Writable: !f.on("read_only"), Life: f.life(), Copy: f.copy, Version: f.set["version"], Lag: -1,
		Position: position(f.set["gtid_executed"], f.replica["source_uuid"]),
		Waits:    f.waits(), Waiting: f.waiting(),
	}
	if f.replica == nil {
		return out
	}
	out.Source, out.Acknowledges = f.source(), f.on("rpl_semi_sync_replica_enabled")
	out.Connected, out.Applying = f.replica["replica_io_running"] == "Yes", f.replica["replica_sql_running"] == "Yes"
	if seconds, err := strconv.Atoi(f.replica["seconds_behind_source"]); err == nil {
		out.Lag = time.Duration(seconds) * time.Second
	}
	return out
}

// progress remembers since when commits wait without any being acknowledged.
type progress struct {
	acknowledged int
	since        time.Time // zero while none waits
}

func (p *progress) stuck(now time.Time, f facts) bool {
	switch n := f.count("rpl_semi_sync_source_yes_tx"); {
	case f.waiting() == 0:
		*p = progress{}
	case p.since.IsZero() || n != p.acknowledged:
		*p = progress{n, now}
	default:
		return now.Sub(p.since) >= stuckAfter
	}
	return false
}

// answering lists the replicas that acknowledge, by the variables that they set in their sessions.
// The server's own count is too high after a link was cut: a dead connection stays for a while.
func (c session) answering(ctx context.Context) (out []netip.Addr, err error) {
	rows, err := c.Rows(ctx, `SELECT MAX(COALESCE(names.ip, processlist_host)) AS ip FROM performance_schema.threads
		JOIN performance_schema.user_variables_by_thread acks USING (thread_id)
		LEFT JOIN performance_schema.user_variables_by_thread id ON id.thread_id = acks.thread_id AND id.variable_name = 'replica_uuid'
		LEFT JOIN performance_schema.host_cache names ON names.host = processlist_host
		WHERE acks.variable_name IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave') AND processlist_command LIKE 'Binlog Dump%'
		GROUP BY COALESCE(id.variable_value, acks.thread_id)`)
	for _, r := range rows {
		at, _ := netip.ParseAddr(r["ip"]) // one without a known address still counts
		out = append(out, at)
	}
	return out, err
}

func (s *Server) noteEvents(ctx context.Context) ([]database.Problem, error) {
	c, err := s.host.Lasting(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return nil, c.NoteEvents(ctx)
}
