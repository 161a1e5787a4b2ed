package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqldelay"
	"github.com/solevip/solevip/database/internal/mysqljobs"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// probe observes the server. It changes nothing, and writes only its own note of skipped transactions.
type probe struct {
	o          *Options
	host       *mysqlbase.Host
	db         *connections
	data       *dataDir
	optionFile *optionFile
	replicas   *replicaSet
	sqlThread  *sqlThread
	tasks      *primaryTasks

	reads  runner.Lane // those that are too slow for a check
	schema runner.Cache[[]dbstate.Problem]
	skips  skipCheck
	// uninstrumented is the process that should have performance_schema, and hasn't.
	uninstrumented runner.Cache[local.Process]
	jobs           mysqljobs.Finder

	mu      sync.Mutex
	last    facts // of the last check that could read all of them
	binlog  binlog
	applier applier
}

const (
	checkTime = 900 * time.Millisecond // for a whole check, less a margin to cancel its statements
	readTime  = 5 * time.Second        // for a background read
	readWait  = 200 * time.Millisecond // how long a check waits for a read that it has started
)

func (pr *probe) observe(ctx context.Context) dbstate.State {
	state := pr.check(ctx)
	state.FullDisk, state.Copy = pr.host.FullDisk(pr.lastSettings()), cmp.Or(state.Copy, pr.data.copyID())
	if state.Up {
		state.Logins = pr.host.LastLogin()
	}
	state.Rebuild = pr.data.exchange().RebuildState(state)
	return state
}

func (pr *probe) check(ctx context.Context) dbstate.State {
	ctx, cancel := context.WithTimeoutCause(ctx, checkTime, errors.New("no response within a second"))
	defer cancel()
	if state, ended := pr.host.Ended(errors.New("the server process is not running")); ended {
		return state
	}
	pr.host.Keep()
	log := pr.knownLog()
	f, err := pr.db.readFacts(ctx)
	if err != nil && ctx.Err() == nil {
		f, err = pr.db.readFacts(ctx) // a connection that was idle may have been ended
	}
	if f.set == nil {
		return pr.host.Down(err)
	}
	var stall dbstate.Stall
	if f.writable() && f.threads != nil { // only from what the server says now
		stall = pr.host.Stall(mysqlbase.Activity{Threads: f.threads, Commits: f.commits(), LogIndex: f.set["log_bin_index"], FullDisk: pr.host.FullDisk(f.set)})
	}
	commits := f.commits()
	f = pr.fill(f, err == nil)
	if err == nil {
		log, err = pr.watchLog(ctx, f, log)
	} else if log.process != f.process {
		log = binlog{}
	}
	var due []dbstate.Task
	if f.primary() {
		pr.identify(ctx, f)
		due = append(pr.due(f), pr.host.LetInDue()...)
	}
	var acks *dbstate.Acks // before the state, which must list each member that counts as identified
	if f.writable() && f.counts != nil {
		acks = pr.replicas.acks(f)
	}
	state := pr.state(f)
	state.Tables = pr.host.Tables(&pr.reads, f.process)
	state.Stall, state.Commits, state.Acks, state.Due = stall, commits, acks, due
	if err != nil {
		state.Unsure = "the server's state could not be read completely: " + err.Error()
		state.Problems = append(state.Problems, dbstate.Problem{Code: problem.Unconfirmed, Text: state.Unsure})
	} else {
		state.Log = pr.logPosition(f)
		pr.host.RecordDelay(state)
		pr.watchApplier(ctx, &state, f, log)
		state.Unsure = cmp.Or(state.Unsure, mysqlbase.BlockedApplier(f.threads))
		state.Replay = mysqlbase.Replay(f.replica, f.threads, f.replica.paused())
		state.Replay.Refused = f.replica.refused()
		state.Replay.Paused = state.Replay.Paused && f.replica[refusedByBlock] == ""
		state.Replay.Pending = f.replica != nil && f.replica.left(f.set["gtid_slave_pos"])
	}
	state.Problems = slices.Concat(state.Problems, log.problems(f), pr.problems(f), pr.host.AccountProblems(ctx, state), pr.unitProblems(), pr.data.exchange().Kept())
	state.Problems = slices.Concat(pr.skippedOwn(ctx, f), state.Problems, pr.host.LoginProblems(f.set, f.counts, f.threads))
	state.Problems = slices.Concat(state.Problems, pr.optionFile.certificate(pr.host, f).problems(f),
		pr.host.TrustProblems(f.replica))
	return state
}

// identify starts to identify the replicas that acknowledge, if that is needed. It waits briefly, so
// the same check can usually report the result.
func (pr *probe) identify(ctx context.Context, f facts) {
	members := pr.replicas.members()
	if len(members) == 0 || pr.replicas.current().explains(f) {
		pr.replicas.forgetForeign()
		return
	}
	read := pr.background(func(ctx context.Context) error {
		return pr.replicas.turn.Do(ctx, func() error { return pr.replicas.identify(ctx, members) })
	})
	awaitBriefly(ctx, pr.tasks.start(context.Background(), "identify", read))
}

// background gives a read its time limit, and logs its failure.
func (pr *probe) background(read func(context.Context) error) func(context.Context) {
	return func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, readTime)
		defer cancel()
		if err := read(ctx); err != nil {
			pr.o.Log.Debug("a background check of the server failed", "err", err)
		}
	}
}

func awaitBriefly(ctx context.Context, job *runner.Job) {
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	job.Wait(ctx)
}

// fill completes partial facts from the last full ones. The replica status blocks while replication
// stops, for seconds if the source is dead, and that must not count as a new incarnation.
func (pr *probe) fill(f facts, whole bool) facts {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if whole {
		pr.last = f
	} else if pr.last.process == f.process {
		if f.counts == nil {
			f.counts = maps.Clone(pr.last.counts)
			delete(f.counts, "rpl_semi_sync_master_status") // it may be from before the wait was switched on
		}
		if f.threads == nil {
			f.threads = pr.last.threads
		}
		f.replica, f.others = pr.last.replica, pr.last.others
	}
	return f
}

func (pr *probe) state(f facts) dbstate.State {
	out := dbstate.State{
		Up:       true,
		Writable: f.set["read_only"] == "OFF",
		RunID:    pr.incarnation(f),
		Started:  fmt.Sprint(f.process),
		Copy:     pr.data.copyID(),
		Position: f.position().String(),
		Received: f.replica["gtid_io_pos"],
		Lag:      -1,
		Waits:    f.waits(),
		Version:  f.set["version"],
	}
	if out.Waits {
		out.Waiting = len(f.committing())
	}
	pr.replicas.describe(&out, f)
	if f.replica != nil && pr.data.runningRefetch(f) == nil { // only another Follow finishes a refetch
		out.Source, out.Delay = f.replica.source(), mysqldelay.Parse(f.replica)
		out.Connected = f.replica["slave_io_running"] == "Yes"
		out.Applying = f.replica["slave_sql_running"] == "Yes"
		out.Acknowledges = f.set["rpl_semi_sync_slave_enabled"] == "ON"
		if seconds, err := strconv.Atoi(f.replica["seconds_behind_master"]); err == nil {
			out.Lag = time.Duration(seconds) * time.Second
		}
	}
	return out
}

// incarnation changes with the server's process and with the relay log. When the server discards
// that log, it creates a new index file. A rotation keeps the index.
func (pr *probe) incarnation(f facts) string {
	h := fnv.New64a()
	fmt.Fprint(h, f.process)
	if f.replica != nil {
		log, err := local.Born(pr.relayIndex(f))
		if log == "" || err != nil {
			// This file system has no creation times. A relay log survives while one thread runs,
			// so the same applier thread implies the same log.
			log = cmp.Or(f.applierThread(), "?")
		}
		fmt.Fprint(h, " ", log)
		// With skip-slave-start the index outlasts a reboot, and the process may look the same, too.
		if r := f.replica; !r.receives() && (!r.applies() || r.replays()) && r["master_server_id"] == "0" {
			fmt.Fprint(h, " never started")
		}
	}
	return strconv.FormatUint(h.Sum64(), 16)
}

// relayIndex finds the relay log's index. The server names it only if relay_log is set. After a
// power cut the name of the applier's file may be torn. The default follows from pid_file.
func (pr *probe) relayIndex(f facts) string {
	inData := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(cmp.Or(f.set["datadir"], pr.o.Data), path)
	}
	stem := func(file string) string { return strings.TrimSuffix(file, filepath.Ext(file)) }
	if index := f.set["relay_log_index"]; index != "" {
		return inData(index)
	}
	index := inData(stem(f.replica["relay_log_file"]) + ".index")
	if _, err := os.Lstat(index); err == nil {
		return index
	}
	return inData(stem(filepath.Base(f.set["pid_file"])) + "-relay-bin.index")
}

func (pr *probe) lastSettings() map[string]string {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.last.set
}

// logPosition is the server's position for db status.
func (pr *probe) logPosition(f facts) *lag.Position {
	if f.writable() {
		return pr.host.PrimaryPosition(f.position().String(), f.set["log_bin_index"])
	}
	return mysqlbase.ReplicaPosition(f.position().String(), f.replica)
}

func (pr *probe) Progress(ctx context.Context) (database.Progress, error) {
	return pr.host.Progress(ctx, "Rpl_semi_sync_master_")
}

func (pr *probe) HasReceived(ctx context.Context, at string) (bool, error) {
	want, err := parsePosition(at)
	if err != nil || len(want) == 0 {
		return false, fmt.Errorf("%q is not a valid heartbeat position", at)
	}
	r, err := mysqlbase.Once(ctx, pr.host.Watch, "SHOW SLAVE STATUS")
	if err != nil {
		return false, err
	}
	received, err := parsePosition(r["gtid_io_pos"])
	return received.reaches(want), err
}

// Check implements [database.Probe].
func (pr *probe) Check(ctx context.Context) dbstate.State {
	return pr.host.Observe(func() dbstate.State { return pr.observe(ctx) })
}

// Jobs implements [database.Probe].
func (pr *probe) Jobs(ctx context.Context) ([]dbstate.Job, error) {
	return pr.db.mover().Jobs(ctx, &pr.jobs)
}

// Unfinished implements [database.Probe].
func (pr *probe) Unfinished(ctx context.Context) ([]database.Work, error) {
	return pr.db.mover().Unfinished(ctx)
}
