package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqldelay"
	"github.com/solevip/solevip/database/internal/mysqljobs"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const (
	checkTime     = 900 * time.Millisecond
	stuckAfter    = 500 * time.Millisecond
	logTime       = 200 * time.Millisecond
	identifyEvery = 2 * time.Second
)

// probe observes the server. It changes neither the server nor its files.
type probe struct {
	o         *Options
	host      *mysqlbase.Host
	db        connections
	files     dataDir
	replicas  *replicas
	errant    *errantCheck
	relaySync *relaysync.Leftover

	lane                   runner.Lane // runs the reads that are too slow for a check
	tables, earlyEvents    runner.Cache[[]dbstate.Problem]
	identifying, comparing runner.Cache[struct{}]
	gaps                   gaps
	metered                metered
	jobs                   mysqljobs.Finder

	mu    sync.Mutex
	last  facts // of the last complete check
	waits waitTimer
}

func (p *probe) lastFacts() facts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

// refresh starts a slow read when it is due. The read stores its own result.
func (p *probe) refresh(cache *runner.Cache[struct{}], name string, every time.Duration, read func(context.Context) error) {
	mysqlbase.InBackground(p.o.Log, &p.lane, cache, name, every, func(ctx context.Context) (struct{}, error) { return struct{}{}, read(ctx) })
}

func (p *probe) observe(ctx context.Context) dbstate.State {
	state := p.check(ctx)
	state.Copy = cmp.Or(state.Copy, local.CopyID(filepath.Join(p.o.Data, dictionary)))
	state.FullDisk = p.host.FullDisk(p.lastFacts().set)
	if state.Up {
		state.Logins = p.host.LastLogin()
	}
	state.Rebuild = p.files.exchange().RebuildState(state)
	return state
}

func (p *probe) check(ctx context.Context) dbstate.State {
	ctx, cancel := mysqlbase.Soon(ctx, checkTime)
	defer cancel()
	if state, ended := p.host.Ended(errors.New("the server process is not running")); ended {
		return state
	}
	p.host.Keep()
	was := p.lastFacts() // before the queries, because checks may overtake each other
	f, err := p.db.variables(ctx)
	if err != nil {
		return p.downState(err)
	}
	whole, err := p.readFacts(ctx, was, f)
	if err != nil {
		return p.blockedState(f, err)
	}
	p.mu.Lock()
	p.last = whole
	stuck := p.waits.stuck(time.Now(), whole)
	p.mu.Unlock()
	state := whole.state()
	state.Backup, state.Log = whole.backup, p.logPosition(whole)
	state.Tables = p.host.Tables(&p.lane, f.process)
	if !stuck || whole.replacing { // the connection of a replica whose machine lost its power stays for minutes
		state.Answering = whole.answering
	}
	if len(whole.foreign) < len(was.foreign) {
		p.replicas.noteForeign(was.process) // it could acknowledge until it left
	}
	if state.Writable {
		state.Stall = p.host.Stall(mysqlbase.Activity{Threads: whole.threads, Commits: state.Commits, LogIndex: f.set["log_bin_index"], FullDisk: p.host.FullDisk(f.set)})
		state.Acks, state.Due = p.acks(was, whole, stuck), append(whole.due(stuck), p.host.LetInDue()...)
	}
	switch {
	case !state.Waits || !state.Writable:
		p.replicas.noteConfirmed(time.Now()) // nothing is promised, and enableSync proves everything again
	case len(whole.foreign) > 0 || was.process == whole.process && was.waits() && was.asyncMark() != whole.asyncMark():
		p.replicas.noteBypass()
	}
	p.host.RecordDelay(state)
	uncompared, errant := p.errantProblems(whole)
	state.Unsure = cmp.Or(uncompared, mysqlbase.BlockedApplier(whole.threads))
	state.Replay = mysqlbase.Replay(whole.replica, whole.threads, !state.Applying && whole.applierPauses())
	if r := whole.replica; r != nil {
		state.Replay.Pending = lastOf(r["retrieved_gtid_set"], r["source_uuid"]) > lastOf(r["executed_gtid_set"], r["source_uuid"])
	}
	state.Problems = slices.Concat(p.gaps.problems(whole), p.problems(whole), errant, p.replicas.evictionProblems(), p.host.AccountProblems(ctx, state), p.host.UnitProblems(), p.files.exchange().Kept())
	state.Problems = append(state.Problems, p.host.LoginProblems(f.set, whole.counts, whole.threads)...)
	state.Problems = slices.Concat(state.Problems, p.db.certificateProblems(f), p.host.TrustProblems(whole.replica))
	return state
}

// acks reports who acknowledges a primary's commits, and starts to identify new replicas.
func (p *probe) acks(was, f facts, stuck bool) *dbstate.Acks {
	if !slices.Equal(was.dumps(), f.dumps()) {
		p.identifying.Expire()
	}
	if f.unverified {
		p.refresh(&p.identifying, "identify", identifyEvery, p.replicas.queryAll)
	}
	acks := &dbstate.Acks{
		Process: fmt.Sprint(f.process), Displaces: true, Evicted: p.replicas.evictionMark(f.process), Asynchronous: f.asyncMark(),
		Stuck: stuck, HeartbeatBlocksLock: f.heartbeatBlocksLock(),
	}
	if len(f.foreign) > 0 {
		acks.Foreign = f.foreign[0].String()
	}
	return acks
}

// readFacts adds all other facts to the variables, and records a gap since the previous check.
func (p *probe) readFacts(ctx context.Context, was, f facts) (facts, error) {
	conn, err := p.host.Watch(ctx)
	if err != nil {
		return f, err
	}
	defer conn.Close()
	c := session{conn}
	if f, err = c.activity(ctx, f); err != nil {
		return f, err
	}
	if f.unpersisted, err = c.missingAtStart(ctx); err != nil {
		return f, err
	}
	if f.discards, err = c.discardsRelayLog(ctx, f); err != nil {
		return f, err
	}
	if f.filters, err = c.filters(ctx); err != nil {
		return f, err
	}
	if f.connected() > 0 {
		if f.ackSources, err = p.replicas.list(ctx, c); err != nil {
			return f, err
		}
	}
	p.replicas.noteCorrected(ctx, c)
	if was.process != f.process {
		was.failure = failure{}
	}
	if f.failure, err = c.failure(ctx, was.failure, f.replica); err != nil {
		return f, err
	}
	f.failure.addTo(f.replica)
	if f.isReplica() || len(p.host.Expected().MayAcknowledge) > 0 {
		if f.backup, err = p.host.Backup(ctx, conn, backupRuns); err != nil {
			return f, err
		}
	}
	f.oldestLog = p.files.oldestLog(f)
	gap, err := c.gapBetween(ctx, was, f)
	if err != nil {
		return f, err
	}
	brief, cancel := mysqlbase.Soon(ctx, logTime)
	defer cancel()
	f.log, err = mysqlbase.Once(brief, p.host.Log, f.logStatus())
	if f.logKnown = err == nil; !f.logKnown && was.process == f.process { // the heartbeat shows a log that is off, too
		f.log, f.logKnown = was.log, was.logKnown
	}
	p.gaps.note(f, cmp.Or(gap, p.findSkipped(brief, f)))
	return f, nil
}

// blockedState is the state of a server that answers only queries of variables. No replica counts
// as answering, so that a wait which blocks the server ends after alone_after.
func (p *probe) blockedState(f facts, err error) dbstate.State {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.last.process == f.process
	if known {
		f.threads, f.replica = p.last.threads, p.last.replica
	}
	state := f.state()
	if state.RunID = ""; known {
		state.RunID = p.last.incarnation()
	}
	state.Unsure = "the server's state could not be read completely: " + err.Error()
	state.Problems = []dbstate.Problem{{Code: problem.Unconfirmed, Text: state.Unsure}}
	if state.Waits && !mysqlbase.Rejected(err) {
		state.Problems[0].Remedy = "check the server's load, and whether a CREATE USER or GRANT is waiting for the synchronous standby, which blocks all logins"
	}
	state.Problems = append(state.Problems, p.host.LoginProblems(nil, nil, nil)...)
	return state
}

const blockedLogins = "a CREATE USER or GRANT that waits for the synchronous standby blocks all logins, including the standby's; with alone_after: never, only kill -9 of the server ends the wait"

func (f facts) state() dbstate.State {
	out := dbstate.State{
		Up: true, Writable: !f.on("read_only"), RunID: f.incarnation(), Started: fmt.Sprint(f.process), Copy: f.copy, Version: f.set["version"], Lag: -1,
		Position: position(f.set["gtid_executed"], f.replica["source_uuid"]), Received: f.replica["retrieved_gtid_set"],
		Waits: f.waits(), Waiting: f.waiting(), Commits: f.set["gtid_executed"],
	}
	if f.replica == nil {
		return out
	}
	out.Source, out.Acknowledges = f.source(), f.on("rpl_semi_sync_replica_enabled")
	out.Delay = mysqldelay.Parse(f.replica)
	out.Connected, out.Applying = f.replica["replica_io_running"] == "Yes", f.replica["replica_sql_running"] == "Yes"
	if seconds, err := strconv.Atoi(f.replica["seconds_behind_source"]); err == nil {
		out.Lag = time.Duration(seconds) * time.Second
	}
	return out
}

// waitTimer remembers since when commits wait without any being acknowledged.
type waitTimer struct {
	acknowledged int
	since        time.Time // zero while none waits
}

func (w *waitTimer) stuck(now time.Time, f facts) bool {
	switch n := f.count("rpl_semi_sync_source_yes_tx"); {
	case f.waiting() == 0:
		*w = waitTimer{}
	case w.since.IsZero() || n != w.acknowledged:
		*w = waitTimer{n, now}
	default:
		return now.Sub(w.since) >= stuckAfter
	}
	return false
}

// logPosition is the server's position for db status. gtid_executed grows by a UUID with each new
// primary, so only the part of the current one is reported.
func (p *probe) logPosition(f facts) *lag.Position {
	executed := f.set["gtid_executed"]
	if !f.on("read_only") {
		return p.host.PrimaryPosition(partOf(executed, f.set["server_uuid"]), f.set["log_bin_index"])
	}
	return mysqlbase.ReplicaPosition(partOf(executed, cmp.Or(f.replica["source_uuid"], f.set["server_uuid"])), f.replica)
}

// metered is what [probe.Progress] remembers between two calls.
type metered struct {
	confirmed uint64 // as it was reported last
	stalled   bool   // a commit waited then, and none had been acknowledged
	withheld  bool   // a foreign replica may have ended that wait
}

// Progress corrects the server's counters, which count any replica's acknowledgement. If a foreign
// replica may have ended a stall, no progress is reported until the standby confirms the commits.
func (p *probe) Progress(ctx context.Context) (database.Progress, error) {
	now, err := p.host.Progress(ctx, "Rpl_semi_sync_source_")
	if err != nil {
		return now, err
	}
	m := &p.metered
	advanced := now.Confirmed > m.confirmed
	if m.stalled && advanced && !m.withheld && now.Waits {
		if err := p.checkForeign(ctx); err != nil {
			return database.Progress{}, err
		}
		m.withheld = true
	}
	_, unconfirmed := p.replicas.lastBypass()
	if m.withheld = m.withheld && now.Waits && unconfirmed; m.withheld {
		return database.Progress{Waits: true, Waiting: true, Client: true, Interrupted: true, Written: m.confirmed + 1, Confirmed: m.confirmed}, nil
	}
	m.confirmed, m.stalled = now.Confirmed, now.Waiting && !advanced
	return now, nil
}

func (p *probe) checkForeign(ctx context.Context) error {
	c, err := p.host.Watch(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	who, err := p.replicas.list(ctx, session{c})
	if len(who.foreign) > 0 {
		p.replicas.noteForeign(p.host.Find())
	}
	return err
}

func (p *probe) HasReceived(ctx context.Context, position string) (bool, error) {
	row, err := mysqlbase.Once(ctx, p.host.Watch, `SELECT GTID_SUBSET(?, CONCAT_WS(',', @@global.gtid_executed,
		(SELECT received_transaction_set FROM performance_schema.replication_connection_status WHERE channel_name = ''))) AS value`, position)
	return row["value"] == "1" && position != "", err
}

// Check implements [database.Probe].
func (p *probe) Check(ctx context.Context) dbstate.State {
	return p.host.Observe(func() dbstate.State { return p.observe(ctx) })
}

// Jobs implements [database.Probe].
func (p *probe) Jobs(ctx context.Context) ([]dbstate.Job, error) {
	return p.db.mover().Jobs(ctx, &p.jobs)
}

// Unfinished implements [database.Probe].
func (p *probe) Unfinished(ctx context.Context) ([]database.Work, error) {
	return p.db.mover().Unfinished(ctx)
}
