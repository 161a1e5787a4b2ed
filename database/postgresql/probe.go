package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/logins"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// probe reads the server's state. It changes neither the server nor its files.
type probe struct {
	pg        *instance
	conns     *connections
	lifecycle *lifecycle
	replicas  *replicas
	archive   *archive
	slots     *slotsync.Syncer
	account   *account
	tls       *encryption
	reads     *runner.Lane

	logins     logins.Probe
	admissions logins.Admissions // only the running test login uses it
	meter      meter
	nameCheck  runner.Cache[nameCheck]
	awaited    runner.Cache[netip.AddrPort]
	others     runner.Cache[[]locate.Other]
	exemptions settings.Exemptions
	commits    replstate.CommitWatch
	ran        atomic.Bool // the last check found a postmaster

	mu   sync.Mutex
	last answer
	rare rareProblems
}

// answer is the result of the examinations so far.
type answer struct {
	err   error         // of the newest
	state dbstate.State // from the newest that succeeded
	stamp string        // from before that one
	at    time.Time     // when the server last responded
}

const (
	checkTime   = 900 * time.Millisecond // limits the whole of [Server.Check]
	examineTime = 5 * time.Second        // limits one examination of the local server
	answerLasts = 3 * time.Second        // is how long an answer is used while the next one is late
	errLocked   = "55P03"
)

func (p *probe) Check(ctx context.Context) dbstate.State {
	restarting := p.lifecycle.restarting.Load()
	state := p.check(ctx)
	if !state.Up && (restarting || p.lifecycle.restarting.Load()) {
		// A step restarts the server. If it counted as down, the node would give up the group.
		state = dbstate.State{Up: true, RunID: p.pg.data().Note().RunID, Lag: -1}
	}
	if state.Problems = p.withConflicts(ctx, state); !state.Up {
		state.Problems = p.lifecycle.spaces.Explain(p.pg.exchange(), state.Problems)
	}
	if !state.Up && p.pg.data().Recovering() {
		state.Recovery = dbstate.Recovering
	}
	state.FullDisk = local.FullDisk(p.pg.directories())
	state.Copy = local.CopyID(p.pg.data().Path(datadir.ControlFile)) // the server and pg_rewind write it in place
	state.Rebuild = p.pg.exchange().RebuildState(state)
	state.Rebuild.RewindInterrupted = !state.Up && p.rewindInterrupted()
	if !state.Up && p.pg.kernel().Starting() {
		state.Rebuild.AwaitsLogFrom = p.awaited.Get(ctx, p.reads, awaitedQuery, p.awaitedSource)
	}
	return state
}

// rewindInterrupted is false while a rebuild has not ended, because the data may be new by then.
func (p *probe) rewindInterrupted() bool {
	return !p.lifecycle.rewinds.Load() && p.pg.data().RewindUnfinished() && !p.pg.exchange().Pending()
}

var awaitedQuery = runner.Query{Name: "awaited source", Every: 5 * time.Second, Limit: examineTime}

// awaitedSource returns the server whose WAL the data need to become consistent, as after a rewind.
func (p *probe) awaitedSource(ctx context.Context) (netip.AddrPort, error) {
	if c, err := p.pg.programs.Control(ctx); err != nil || !c.Restoring {
		return netip.AddrPort{}, err
	}
	line, err := p.pg.autoconf().LineFor("primary_conninfo")
	_, value, _ := strings.Cut(line, "'")
	return replstate.Facts{Source: pgsql.ParseConninfo(value)}.Follows(), err
}

// check asks the kernel first, because sessions keep working while the postmaster accepts no
// logins.
func (p *probe) check(ctx context.Context) dbstate.State {
	if p.lifecycle.lingers() || p.ended(ctx) {
		switch {
		case p.lifecycle.rewinds.Load():
			return dbstate.State{Lag: -1, Process: p.lifecycle.processState(), Problems: []dbstate.Problem{rewinding}}
		case p.pg.data().RewindUnfinished():
			return p.down(errRuined)
		}
		return p.unavailable("PostgreSQL is not running")
	}
	p.reads.Start(context.Background(), "login", func(ctx context.Context) {
		if p.logins.Due() {
			p.logins.Run(ctx)
		}
	})
	ctx, cancel := context.WithTimeoutCause(ctx, checkTime, errors.New("no response within a second"))
	defer cancel()
	switch {
	case p.lifecycle.crashed():
		return p.down(errors.New("a server process has crashed"))
	case p.pg.kernel().Stopped():
		return p.hangs("the postmaster is suspended (kill -CONT resumes it)")
	case p.logins.Hangs():
		return p.hangs("the postmaster accepts no connections")
	case p.pg.kernel().Stopping():
		state := p.hangs("the server is shutting down")
		state.Due = []dbstate.Task{dbstate.EndOwnSessions}
		return state
	}
	p.conns.warm()
	state, err := p.next(ctx)
	if err == nil {
		state.Logins = p.logins.Result()
		return state
	}
	if state = p.down(err); state.Process == dbstate.ProcessRuns && p.conns.checks.LockedOut() && !p.logins.Overdue() {
		rejected, _ := errors.AsType[*database.LoginError](err)
		if rejected = cmp.Or(p.logins.Rejection(), rejected); rejected != nil { // this login may only be slow
			return rejected.State()
		}
		state.Process, state.Problems = dbstate.ProcessUnknown, append(state.Problems, p.logins.Problems(kept.Full(err))...)
	}
	return state
}

// ended reports whether no postmaster runs or listens. A child forked just before the postmaster
// died still has its socket, so the first check afterwards waits for it to close.
func (p *probe) ended(ctx context.Context) bool {
	runs := p.pg.postmaster().Runs()
	if ran := p.ran.Swap(runs); ran && !runs {
		poll.Briefly(ctx, orphanTime, func() (bool, error) { return !pgsql.Listens(p.pg.endpoint().Socket()) || p.pg.postmaster().Runs(), nil })
	}
	return !runs && !pgsql.Listens(p.pg.endpoint().Socket())
}

// next returns the result of an examination that began after the call, if that comes in time. Only
// one runs at a time, and it continues after its caller has given up.
func (p *probe) next(ctx context.Context) (dbstate.State, error) {
	const name = "examine"
	if !p.reads.Running(name).Wait(ctx) {
		return p.late(context.Cause(ctx))
	}
	switch job, _ := p.reads.Start(context.Background(), name, p.refresh); {
	case job == nil: // the driver was stopped
		return dbstate.State{}, context.Canceled
	case !job.Wait(ctx):
		return p.late(context.Cause(ctx))
	}
	last := p.lastAnswer()
	if pgsql.HasCode(last.err, errLocked) {
		return p.late(last.err)
	}
	return last.state, last.err
}

func (p *probe) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeoutCause(ctx, examineTime, errors.New("no response in time"))
	defer cancel()
	stamp := p.stamp()
	state, err := p.examine(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch p.last.err = err; {
	case err == nil:
		p.last = answer{state: state, stamp: stamp, at: time.Now()}
	case pgsql.HasCode(err, errLocked): // that is a response, too
		p.last.at, p.last.state.Stall = time.Now(), dbstate.Stall{On: dbstate.OnLock, Detail: "a session has locked a system catalog"}
	}
}

func (p *probe) lastAnswer() answer {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.last
	last.state.Problems = slices.Clone(last.state.Problems)
	return last
}

// late returns the last answer, marked as unsure, so that a slow server counts as up. It returns
// err if that answer is no longer valid.
func (p *probe) late(err error) (dbstate.State, error) {
	stamp, standby, last := p.stamp(), p.pg.data().StartsAsStandby(), p.lastAnswer()
	if promoting := standby == last.state.Writable; promoting || time.Since(last.at) > answerLasts || stamp != last.stamp {
		return dbstate.State{}, err
	}
	last.state.Unsure, last.state.Log = "the database server responds slowly", nil
	return last.state, nil
}

// stamp changes with every step that makes an answer wrong.
func (p *probe) stamp() string {
	settings, _ := p.pg.data().Read(datadir.SettingsFile)
	return fmt.Sprint(p.pg.postmaster(), p.pg.data().StartsAsStandby(), p.pg.data().Note(), string(settings))
}

// examine queries the server's state.
func (p *probe) examine(ctx context.Context) (dbstate.State, error) {
	first := p.pg.postmaster()
	c, err := p.conns.take(ctx, p.conns.checks)
	if err != nil {
		return dbstate.State{}, err
	}
	f, err := c.facts(ctx)
	if err != nil {
		c.Close()
		return dbstate.State{}, err
	}
	if !f.Standby() && f.Activity["full"] != "t" { // the progress poll must not take one of the last connections
		p.conns.polls.Warm()
	}
	var run *postmaster.Run
	if f.Settings["restart_after_crash"] == "off" {
		run = &postmaster.Run{First: first, Checkpointer: p.pg.kernel().Child(f.Activity["checkpointer"])}
	}
	p.lifecycle.endsAtCrash.Store(run)
	state := f.State()
	state.Started = fmt.Sprint(first)
	if state.Recovery = p.pg.recoveryStage(ctx, f); state.Recovery != "" { // the advice for a standby would undo it
		c.Close()
		return state, nil
	}
	if f.Server["paused"] == "t" && !p.pg.limits().Suffice(ctx, f.Settings) {
		state.Replay.Blocked = ""
	}
	state.Problems, err = p.problems(ctx, c, f)
	state.Problems = append(state.Problems, p.account.problems(ctx, c)...)
	if !f.Standby() {
		if r, _ := c.Row(ctx, p.commits.Question(p.conns.heartbeatPID.Load())); r != nil {
			state.Commits, state.Stall = p.commits.Read(r)
		}
		checkSubscriptions(ctx, c, &state)
	}
	c.Close() // the queries of other nodes need it
	p.checkSlots(ctx, f, &state)
	state.Problems = append(state.Problems, p.tls.problems(ctx, f)...)
	if f.Standby() {
		state.Renamed = state.Acknowledges && p.nameOutdated(ctx, f)
		state.Acknowledges = state.Acknowledges && !state.Renamed
	} else {
		a := p.replicas.identify(ctx, f)
		acks := a.Acks()
		acks.Process, acks.Evicted, acks.StillWaiting = fmt.Sprint(first), uint64(f.Note.Doubt), f.WaitProblems() != nil
		state.Answering, state.Acks = a.Addresses(), &acks
		state.Problems = append(state.Problems, a.Problems()...)
		for _, slot := range slots.Abandoned(f, a, len(p.replicas.expected().Members)) {
			state.Problems = append(state.Problems, dbstate.Problem{Code: problem.SlotKeepsLog, Text: "the slot " + slot + " is unused and retains WAL", Fixable: true})
		}
	}
	if err != nil {
		state.Unsure = "PostgreSQL's settings could not be read: " + err.Error()
	}
	state.Problems = slices.Concat(state.Problems, p.unitProblems(), p.pg.exchange().Kept(), p.archive.paused(f),
		p.logins.Problems(f.Activity["full"] == "t"), f.WaitProblems())
	return state, nil
}

func (p *probe) hangs(why string) dbstate.State {
	state := p.down(errors.New(why + ", so no client can log in"))
	state.Hangs = state.Process == dbstate.ProcessRuns
	return state
}

func (p *probe) down(err error) dbstate.State {
	return p.unavailable("PostgreSQL is not responding: " + err.Error())
}

func (p *probe) unavailable(text string) dbstate.State {
	down := dbstate.Problem{Code: problem.ServerDown, Text: text, Warns: true}
	return dbstate.State{Lag: -1, Process: p.lifecycle.processState(), Problems: []dbstate.Problem{down}}
}

// awaitUp repeats the check like [database.AwaitAnswer], because a silent server may only be busy.
func (p *probe) awaitUp(ctx context.Context) dbstate.State {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		if state := p.Check(ctx); state.Up || !sleep.For(ctx, 100*time.Millisecond) {
			return state
		}
	}
}

func (p *probe) Stopped() dbstate.Stop { return unit.Named(p.pg.o.Unit).Stopped() }

func (p *probe) AwaitExit(ctx context.Context) error {
	return local.ProcessOf(p.pg.postmaster().ID).AwaitExit(ctx)
}

// meter is what [Server.Progress] found at its last poll.
type meter struct {
	mu                 sync.Mutex
	written, confirmed wal.LSN
	committers         committers
	listed             bool   // the backlog was asked for since the last progress
	subscriptions      string // changes when a subscription starts or stops
}

// The views over these functions would copy the state of every session for each poll.
const (
	progressQuery = `SELECT current_setting('synchronous_standby_names') <> '' AS waits,
	(SELECT sum(DISTINCT subid::bigint) FROM pg_stat_get_subscription(NULL)) AS subscriptions,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS written,
	COALESCE((SELECT max(flush_lsn) FROM pg_stat_get_wal_senders() WHERE sync_state IN ('sync', 'quorum')), '0/0') AS confirmed`
	clientsQuery = `SELECT 1 FROM pg_stat_get_activity(NULL)
	WHERE wait_event = 'SyncRep' AND (application_name NOT LIKE 'solevip%' OR client_addr IS NOT NULL) LIMIT 1`
)

// Progress measures in WAL positions.
func (p *probe) Progress(ctx context.Context) (database.Progress, error) {
	m := &p.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.listed { // nothing is held
		m.committers = committers{}
	}
	m.listed = false
	c, err := p.conns.takeIdle(ctx, p.conns.polls)
	if err != nil {
		return database.Progress{}, err
	}
	defer c.Close()
	r, err := c.Row(ctx, "EXECUTE progress")
	if err != nil {
		return database.Progress{}, err
	}
	written, err := wal.ParseLSN(r["written"])
	if err != nil {
		return database.Progress{}, err
	}
	confirmed, err := wal.ParseLSN(r["confirmed"])
	if err != nil {
		return database.Progress{}, err
	}
	out := database.Progress{Waits: r["waits"] == "t", Written: uint64(written), Confirmed: uint64(confirmed)}
	out.NeedsCheck, m.subscriptions = r["subscriptions"] != m.subscriptions, r["subscriptions"]
	out.Waiting = out.Waits && confirmed < written
	behind := confirmed < m.written || confirmed == m.confirmed
	m.written, m.confirmed = written, confirmed
	m.committers.confirm(confirmed)
	if out.Waiting && behind {
		client, err := c.Row(ctx, clientsQuery)
		out.Client = client != nil || err != nil || len(m.committers.unseen) > 0
	}
	return out, nil
}

// backlogQuery reads the commits and the flush position last, so that they cover the list of sessions.
// A statement that isn't slow yet can't reach a time-out of one second before the list expires.
const backlogQuery = `SELECT pg_snapshot_xmax(pg_current_snapshot()) AS xmax;
SELECT pid, backend_xid AS xid, query_start AS began, client_port AS port, wait_event AS event, state IN ('active', 'fastpath function call') AS runs,
	query_start < clock_timestamp() - interval '100 ms' AND backend_type = 'client backend' AS slow, application_name LIKE 'solevip%%' AND client_addr IS NULL AS own
	FROM pg_stat_get_activity(NULL) WHERE state <> 'idle' OR wait_event = 'SyncRep' OR backend_xid IS NOT NULL;
SELECT x %% 4294967296 AS xid FROM generate_series(%s, pg_snapshot_xmax(pg_current_snapshot())::text::bigint - 1) x WHERE pg_xact_status(x::text::xid8) = 'committed';
SELECT current_setting('port') AS port, pg_current_snapshot() AS ended, pg_current_wal_flush_lsn() AS written,
	string_agg(client_port::text, ' ') AS standbys FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')`

func (p *probe) Backlog(ctx context.Context) (b dbstate.Backlog, err error) {
	m := &p.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listed = true
	c, err := p.conns.takeIdle(ctx, p.conns.polls)
	if err != nil {
		return b, err
	}
	defer c.Close()
	all, err := c.All(ctx, fmt.Sprintf(backlogQuery, cmp.Or(m.committers.xmax, "NULL")))
	if err != nil {
		return b, err
	}
	server := all[3][0]
	written, err := wal.ParseLSN(server["written"])
	if err != nil {
		return b, err
	}
	b.Waiters = m.committers.note(all[1], all[2], written, func(pid string) wal.LSN {
		return awaitedIn(postmaster.Title(p.pg.kernel().Child(pid)), m.confirmed, written)
	})
	m.committers.xmax, b.Ended = all[0][0]["xmax"], server["ended"]
	b.Streams, err = local.Streams(server["port"], strings.Fields(server["standbys"]))
	return b, err
}

// committers follows the sessions whose replies must be held. A time-out counts from the start of the
// statement, so a slow one can commit, wait and be cancelled between two polls.
type committers struct {
	last   map[string]backend // by pid
	xids   map[string]bool    // that ran at the last poll
	xmax   string             // no transaction that got its id since then has a lower one
	unseen []dbstate.Waiter   // may have committed between two polls
}

type backend struct {
	dbstate.Waiter
	xid, began     string
	works, streams bool // it is held before its commit; its statement has waited for the client
}

// note takes the sessions and the commits of [backlogQuery], and returns the sessions to hold.
func (c *committers) note(sessions, commits []pgsql.Row, written wal.LSN, awaited func(pid string) wal.LSN) (held []dbstate.Waiter) {
	now, xids := map[string]backend{}, map[string]bool{}
	for _, r := range sessions {
		port, _ := strconv.ParseUint(r["port"], 10, 16) // 0 for the -1 of a Unix socket
		was, is := c.last[r["pid"]], backend{Waiter: dbstate.Waiter{Port: uint16(port)}, xid: r["xid"], began: r["began"]}
		talks := strings.HasPrefix(r["event"], "Client")
		switch is.streams = talks || was.streams && was.began == is.began; {
		case r["own"] == "t":
		case was.Position != 0 && was.xid == is.xid && was.began == is.began: // a signal clears the event for a moment
			is.Position = was.Position
		case r["event"] == "SyncRep":
			is.Position = uint64(awaited(r["pid"]))
		case r["runs"] == "t" && !talks: // an exchange with the client would never end if it were held
			is.works = is.xid != "" || !is.streams && (r["slow"] == "t" || was.works)
		}
		if now[r["pid"]], xids[is.xid] = is, true; is.works || is.Position != 0 {
			held = append(held, is.Waiter)
		}
	}
	anonymous := slices.ContainsFunc(commits, func(r pgsql.Row) bool { return !c.xids[r["xid"]] })
	for _, was := range c.last {
		if was.works && (was.xid == "" && anonymous || was.xid != "" && !xids[was.xid]) {
			c.unseen = append(c.unseen, dbstate.Waiter{Port: was.Port, Position: uint64(written)})
		}
	}
	c.last, c.xids = now, xids
	return append(held, c.unseen...)
}

func (c *committers) confirm(upTo wal.LSN) {
	c.unseen = slices.DeleteFunc(c.unseen, func(w dbstate.Waiter) bool { return w.Position <= uint64(upTo) })
}

// awaitedIn returns the position that a commit waits for, which only its process title shows. If that
// is switched off or cut short, the commit counts as waiting for all that is written.
func awaitedIn(title string, confirmed, written wal.LSN) wal.LSN {
	_, last, _ := strings.Cut(title, " waiting for ")
	if at, err := wal.ParseLSN(strings.TrimSpace(last)); err == nil && at > confirmed {
		return min(at, written)
	}
	return written
}
