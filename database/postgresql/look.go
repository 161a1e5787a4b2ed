package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/internal/problem"
)

// lookTime is how long the whole of [Server.Look] may take.
const lookTime = 900 * time.Millisecond

func (c *session) facts(ctx context.Context) (replstate.Facts, error) {
	return replstate.Read(ctx, c, c.s.data(), &c.s.torn)
}

func (s *Server) ask(ctx context.Context) (replstate.Facts, error) {
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return replstate.Facts{}, err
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
			return database.State{Lag: -1, Process: s.process(), Problems: []database.Problem{rewinding}}
		case s.data().RewindUnfinished():
			return s.down(errRuined)
		}
		return s.unavailable("PostgreSQL is not running")
	}
	if s.ctx.Err() == nil && s.logins.Due() {
		s.tending.Go(func() { s.logins.Run(s.ctx) })
	}
	ctx, cancel := context.WithTimeoutCause(ctx, lookTime, errors.New("no response within a second"))
	defer cancel()
	switch {
	case s.crashed():
		return s.down(errors.New("a server process has crashed"))
	case s.kernel().Stopped():
		return s.hangs("the postmaster is suspended (kill -CONT resumes it)")
	case s.logins.Hangs():
		return s.hangs("the postmaster accepts no connections")
	case s.kernel().Stopping():
		s.makeWay(ctx)
		return s.hangs("the server is shutting down")
	}
	s.tend()
	state, err := s.looks.next(ctx, s)
	if err == nil {
		return state
	}
	if state = s.down(err); state.Process == database.ProcessRuns && s.watch.LockedOut() && !s.logins.Overdue() {
		rejected, _ := errors.AsType[*database.LoginError](err)
		if rejected = cmp.Or(rejected, s.logins.Rejection()); rejected != nil { // this login may only be slow
			return rejected.State()
		}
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
	if f.Settings["restart_after_crash"] == "off" {
		life = &postmaster.Life{First: first, Checkpointer: s.kernel().Child(f.Activity["checkpointer"])}
	}
	s.endsAtCrash.Store(life)
	state := f.State()
	if f.Server["paused"] == "t" && !s.limits().Suffice(ctx, f.Settings) {
		state.Replay.Blocked = ""
	}
	state.Problems, err = s.problems(ctx, c, f)
	state.Problems = append(state.Problems, s.accountProblems(ctx, c, f)...)
	if !f.Standby() {
		if r, _ := c.Row(ctx, s.commits.Question(s.beating.Load())); r != nil {
			state.Commits, state.Stall = s.commits.Read(r)
		}
	}
	c.Close() // the inquiries need it
	if f.Standby() {
		state.Acknowledges = state.Acknowledges && !s.outdated(ctx, f)
	} else {
		a := s.whoAnswers(ctx, f)
		state.Answering, state.Unsure = a.Addresses(), s.doubt.Reason(a, f.Note.Doubt)
		state.Problems = append(state.Problems, a.Problems()...)
		for _, slot := range slots.Abandoned(f, a) {
			state.Problems = append(state.Problems, database.Problem{Code: problem.SlotKeepsLog, Text: "the standby's previous slot " + slot + " is unused and retains WAL", Mendable: true})
		}
	}
	if err != nil {
		state.Unsure = "PostgreSQL's settings could not be read: " + err.Error()
	}
	state.Problems = append(state.Problems, s.unitProblems()...)
	state.Problems = append(state.Problems, s.exchange().Kept()...)
	state.Problems = append(state.Problems, s.archivePaused(f)...)
	state.Problems = append(state.Problems, s.logins.Problems(f.Activity["full"] == "t")...)
	state.Problems = append(state.Problems, f.WaitProblems()...)
	return state, nil
}

func (s *Server) hangs(why string) database.State {
	state := s.down(errors.New(why + ", so no client can log in"))
	state.Hangs = state.Process == database.ProcessRuns
	return state
}

func (s *Server) down(err error) database.State {
	return s.unavailable("PostgreSQL is not responding: " + err.Error())
}

func (s *Server) unavailable(text string) database.State {
	p := database.Problem{Code: problem.ServerDown, Text: text, Warns: true}
	return database.State{Lag: -1, Process: s.process(), Problems: []database.Problem{p}}
}

const (
	examineTime = 5 * time.Second // limits one examination of the local server
	answerLasts = 3 * time.Second // is how long an answer is used while the next one is late
	errLocked   = "55P03"
)

// looks runs one examination of the server at a time, which goes on after its caller has given up.
// A server that is only slow therefore counts as up: its last answer is returned, marked as unsure.
type looks struct {
	mu      sync.Mutex
	running *examination // nil: none

	state database.State // the last answer
	at    time.Time      // when the server last answered
	stamp string         // from before that question
}

type examination struct {
	done  chan struct{}
	state database.State
	err   error
}

// stamp changes with every step that makes an answer wrong.
func (s *Server) stamp() string {
	settings, _ := s.data().Read(datadir.SettingsFile)
	return fmt.Sprint(s.postmaster(), s.data().StartsAsStandby(), s.data().Note(), string(settings))
}

// next returns the answer to a question that was asked after the call began, if that comes in time.
func (l *looks) next(ctx context.Context, s *Server) (database.State, error) {
	l.mu.Lock()
	older := l.running
	l.mu.Unlock()
	if older != nil && !older.wait(ctx) {
		return l.late(s, context.Cause(ctx))
	}
	switch e := l.begin(s); {
	case !e.wait(ctx):
		return l.late(s, context.Cause(ctx))
	case pgsql.HasCode(e.err, errLocked):
		return l.late(s, e.err)
	default:
		e := *e
		e.state.Problems = slices.Clone(e.state.Problems)
		return e.state, e.err
	}
}

func (e *examination) wait(ctx context.Context) bool {
	select {
	case <-e.done:
		return true
	case <-ctx.Done():
		return false
	}
}

func (l *looks) begin(s *Server) *examination {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running != nil {
		return l.running
	}
	e := &examination{done: make(chan struct{})}
	if e.err = s.ctx.Err(); e.err != nil {
		close(e.done)
		return e
	}
	l.running = e
	s.tending.Go(func() {
		defer close(e.done)
		ctx, cancel := context.WithTimeoutCause(s.ctx, examineTime, errors.New("no response in time"))
		defer cancel()
		stamp := s.stamp()
		e.state, e.err = s.examine(ctx)
		l.mu.Lock()
		defer l.mu.Unlock()
		switch l.running = nil; {
		case e.err == nil:
			l.state, l.at, l.stamp = e.state, time.Now(), stamp
		case pgsql.HasCode(e.err, errLocked): // that is an answer, too
			l.at, l.state.Stall = time.Now(), database.Stall{On: database.OnLock, Detail: "a session has locked a system catalog"}
		}
	})
	return e
}

// late returns the last answer if it is still valid, and otherwise the error.
func (l *looks) late(s *Server, err error) (database.State, error) {
	stamp, standby := s.stamp(), s.data().StartsAsStandby()
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.at) > answerLasts || stamp != l.stamp || standby == l.state.Writable { // the last: a promotion is under way
		return database.State{}, err
	}
	state := l.state
	state.Problems, state.Unsure = slices.Clone(state.Problems), "the database server responds slowly"
	state.Log = nil
	return state, nil
}
