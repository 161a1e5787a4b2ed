package mysql

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

const (
	lookTime    = 900 * time.Millisecond
	stuckAfter  = 500 * time.Millisecond
	logTime     = 200 * time.Millisecond
	askEvery    = 2 * time.Second
	eventsEvery = 10 * time.Second
)

// Look implements [database.Server].
func (s *Server) Look(ctx context.Context) database.State {
	state := s.look(ctx)
	s.mu.Lock()
	set := s.last.set
	s.mu.Unlock()
	state.FullDisk = s.host.FullDisk(set)
	return state
}

func (s *Server) look(ctx context.Context) database.State {
	ctx, cancel := mysqlbase.Soon(ctx, lookTime)
	defer cancel()
	if s.host.Gone() || s.host.Exiting() {
		return s.host.Down(errors.New("the server process is not running"))
	}
	s.host.Keep()
	s.mu.Lock()
	was := s.last // before the server is asked: looks may overtake each other
	s.mu.Unlock()
	f, err := s.variables(ctx)
	if err != nil {
		return s.host.Down(err)
	}
	whole, err := s.watch(ctx, was, f)
	if err != nil {
		return s.blocked(f, err)
	}
	s.mu.Lock()
	s.last = whole
	stuck := s.progress.stuck(time.Now(), whole)
	s.mu.Unlock()
	state := whole.state()
	state.Backup, state.Log = whole.backup, s.logPosition(whole)
	if !stuck { // the connection of a replica whose machine lost its power stays for minutes
		state.Answering = whole.answering
	}
	if state.Writable {
		state.Stall = s.host.Stall(mysqlbase.Activity{Threads: whole.threads, Commits: state.Commits, LogIndex: f.set["log_bin_index"], FullDisk: s.host.FullDisk(f.set)})
		s.tendWriter(was, whole, stuck)
	}
	doubt, unconfirmed := s.weigh(was, whole)
	uncompared, errant := s.errant(whole)
	state.Unsure = cmp.Or(doubt, uncompared, mysqlbase.BlockedApplier(whole.threads))
	state.Replay = mysqlbase.Replay(whole.replica, whole.threads, !state.Applying && whole.applierPauses())
	state.Problems = slices.Concat(s.gaps.problems(whole), s.problems(whole), unconfirmed, errant, s.lastStranger(), s.host.AccountProblems(ctx, state), s.host.UnitProblems(), s.exchange().Kept())
	state.Problems = append(state.Problems, s.host.LoginProblems(f.set, whole.counts, whole.threads)...)
	return state
}

// tendWriter starts the background work that an open server needs now.
func (s *Server) tendWriter(was, f facts, stuck bool) {
	if !slices.Equal(was.dumps(), f.dumps()) {
		s.unsticking.Expire()
		s.asking.Expire()
	}
	if f.unchecked {
		s.asking.Found(s.o.Log, askEvery, func(ctx context.Context) ([]database.Problem, error) { return nil, s.askAll(ctx) })
	}
	switch {
	case stuck:
		s.unsticking.Found(s.o.Log, askEvery, s.unstick)
	case !f.waits() || len(f.answering) > 0: // only then a write of ours can end
		s.events.Found(s.o.Log, eventsEvery, s.noteEvents)
		if f.mayBeOffered() {
			s.accepting.Found(s.o.Log, stuckAfter, s.acceptOffers)
		}
	}
}

// weigh notes why commits may have ended without the partner, and reports that until it is settled.
func (s *Server) weigh(was, f facts) (unsure string, problems []database.Problem) {
	switch now := time.Now(); {
	case !f.waits() || f.on("read_only"):
		s.doubt.settle(now) // Pair proves everything anew
	case len(f.strangers) > 0:
		s.doubt.blame(now, f.strangers[0])
	case was.process == f.process && was.waits() && was.slips() != f.slips():
		s.doubt.raise(now, "transactions committed while semi-synchronous replication was off")
	}
	return s.doubt.report(time.Now())
}

// watch adds all other facts to the variables, and notes what was left out since an earlier look.
func (s *Server) watch(ctx context.Context, was, f facts) (facts, error) {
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
	if f.filters, err = c.filters(ctx); err != nil {
		return f, err
	}
	if f.connected() > 0 {
		acks, err := c.acknowledgers(ctx)
		if err != nil {
			return f, err
		}
		f.attendance = s.roll.call(acks, s.roll.entitled())
	}
	if was.process != f.process {
		was.failure = failure{}
	}
	if f.failure, err = c.failure(ctx, was.failure, f.replica); err != nil {
		return f, err
	}
	f.failure.addTo(f.replica)
	if f.isReplica() {
		if f.backup, err = s.host.Backup(ctx, conn, backupRuns); err != nil {
			return f, err
		}
	}
	f.oldestLog = s.oldestLog(f)
	gap, err := c.gapBetween(ctx, was, f)
	if err != nil {
		return f, err
	}
	brief, cancel := mysqlbase.Soon(ctx, logTime)
	defer cancel()
	f.log, err = mysqlbase.Once(brief, s.host.Log, f.logStatus())
	if f.logKnown = err == nil; !f.logKnown && was.process == f.process { // the heartbeat shows a log that is off, too
		f.log, f.logKnown = was.log, was.logKnown
	}
	s.gaps.note(f, cmp.Or(gap, s.skipped(f)))
	return f, nil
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
	state.Unsure = "the server's state could not be read completely: " + err.Error()
	state.Problems = []database.Problem{{Code: problem.Unconfirmed, Text: state.Unsure}}
	if state.Waits && !mysqlbase.Rejected(err) {
		state.Problems[0].Remedy = "check the server's load, and whether a CREATE USER or GRANT is waiting for the synchronous standby, which blocks all logins"
	}
	state.Problems = append(state.Problems, s.host.LoginProblems(nil, nil, nil)...)
	return state
}

const blockedLogins = "a CREATE USER or GRANT that waits for the synchronous standby blocks all logins, including the standby's; with alone_after: never, only kill -9 of the server ends the wait"

func (f facts) state() database.State {
	out := database.State{
		Up: true, Writable: !f.on("read_only"), Life: f.life(), Copy: f.copy, Version: f.set["version"], Lag: -1,
		Position: position(f.set["gtid_executed"], f.replica["source_uuid"]), Received: f.replica["retrieved_gtid_set"],
		Waits: f.waits(), Waiting: f.waiting(), Commits: f.set["gtid_executed"],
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

func (s *Server) noteEvents(ctx context.Context) ([]database.Problem, error) {
	c, err := s.host.Lasting(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return nil, c.NoteEvents(ctx)
}
