package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// lookTime is how long the whole of [Server.Look] may take, less a little to end what it gives up.
const lookTime = 900 * time.Millisecond

// facts are what the server says about itself.
type facts struct {
	set     map[string]string // global variables
	counts  map[string]string // global status
	threads []map[string]string
	replica replica
	others  []replica // connections with a name; solevip makes none
	process process
}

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
	ctx, cancel := context.WithTimeoutCause(ctx, lookTime, errors.New("no response within a second"))
	defer cancel()
	if s.host.Gone() || s.host.Exiting() {
		return s.host.Down(errors.New("the server process is not running"))
	}
	s.host.Keep()
	log := s.knownLog()
	f, err := s.ask(ctx)
	if err != nil && ctx.Err() == nil {
		f, err = s.ask(ctx) // a connection that was idle may have been ended
	}
	if f.set == nil {
		return s.host.Down(err)
	}
	var stall database.Stall
	if f.open() && f.threads != nil { // only from what the server says now
		stall = s.host.Stall(mysqlbase.Activity{Threads: f.threads, Commits: f.commits(), LogIndex: f.set["log_bin_index"], FullDisk: s.host.FullDisk(f.set)})
	}
	commits := f.commits()
	f = s.fill(f, err == nil)
	if err == nil {
		log, err = s.watchLog(ctx, f, log)
	} else if log.process != f.process {
		log = binlog{}
	}
	s.tend(ctx, f)
	state := s.state(f)
	state.Stall, state.Commits = stall, commits
	if err != nil {
		state.Unsure = "the server's state could not be read completely: " + err.Error()
		state.Problems = append(state.Problems, database.Problem{Code: problem.Unconfirmed, Text: state.Unsure})
	} else {
		state.Log = s.logPosition(f)
		s.watchApplier(ctx, &state, f, log)
		state.Unsure = cmp.Or(state.Unsure, mysqlbase.BlockedApplier(f.threads))
		state.Replay = mysqlbase.Replay(f.replica, f.threads, f.replica.paused())
	}
	state.Problems = slices.Concat(state.Problems, log.problems(f), s.problems(f), s.host.AccountProblems(ctx, state), s.unitProblems(), s.exchange().Kept())
	state.Problems = append(state.Problems, s.host.LoginProblems(f.set, f.counts, f.threads)...)
	return state
}

// fill takes what the server didn't say from what it said last. Its replication keeps silent while
// it is being stopped, for seconds where the source is dead: that is no new life of it.
func (s *Server) fill(f facts, whole bool) facts {
	s.mu.Lock()
	defer s.mu.Unlock()
	if whole {
		s.last = f
	} else if s.last.process == f.process {
		if f.counts == nil {
			f.counts = maps.Clone(s.last.counts)
			delete(f.counts, "rpl_semi_sync_master_status") // it may be from before the wait was switched on
		}
		if f.threads == nil {
			f.threads = s.last.threads
		}
		f.replica, f.others = s.last.replica, s.last.others
	}
	return f
}

// ask reads the facts in the order of their weight: a statement of somebody else may block the last
// of them.
func (s *Server) ask(ctx context.Context) (facts, error) {
	c, err := s.wrap(s.host.Pulse(ctx))
	if err != nil {
		return facts{}, err
	}
	f, err := c.variables(ctx)
	if c.Close(); err != nil {
		return f, err
	}
	if c, err = s.wrap(s.host.Watch(ctx)); err != nil {
		return f, err
	}
	defer c.Close()
	return c.activity(ctx, f)
}

func (c *session) facts(ctx context.Context) (facts, error) {
	f, err := c.variables(ctx)
	if err != nil {
		return f, err
	}
	return c.activity(ctx, f)
}

// activity adds what the server is doing.
func (c *session) activity(ctx context.Context, f facts) (_ facts, err error) {
	if f.counts, err = c.Pairs(ctx, `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_status
		WHERE variable_name LIKE 'Rpl\_semi\_sync%' OR variable_name IN ('Slave_skipped_errors', 'Threads_connected', 'Binlog_snapshot_file', 'Binlog_snapshot_position')`); err != nil {
		f.counts = nil
		return f, err
	}
	if f.threads, err = c.threads(ctx, f); err != nil {
		return f, err
	}
	sources, err := c.Rows(ctx, "SHOW ALL SLAVES STATUS")
	for _, r := range sources {
		if r["connection_name"] == "" {
			f.replica = r
		} else {
			f.others = append(f.others, r)
		}
	}
	return f, err
}

// open reports whether clients can write.
func (f facts) open() bool { return f.set["read_only"] == "OFF" }

// commits is the place in the log of the last commit that has ended. The GTIDs advance earlier.
func (f facts) commits() string {
	if f.counts["binlog_snapshot_file"] == "" {
		return ""
	}
	return f.counts["binlog_snapshot_file"] + ":" + f.counts["binlog_snapshot_position"]
}

// count is the value of a status variable.
func (f facts) count(name string) int {
	n, _ := strconv.Atoi(f.counts[name])
	return n
}

// ownLast is the log's last transaction in the domain in which this server writes.
func (f facts) ownLast() position {
	logged, _ := parsePosition(f.set["gtid_binlog_pos"])
	return slices.DeleteFunc(logged, func(g gtid) bool { return fmt.Sprint(g.domain) != f.set["gtid_domain_id"] })
}

// lasts reports whether a session's statement has taken longer than a commit should.
func lasts(thread map[string]string) bool {
	ms, _ := strconv.ParseFloat(thread["time_ms"], 64)
	return ms > float64(stuckAfter.Milliseconds())
}

func (c *session) replica(ctx context.Context) (replica, error) {
	row, err := c.Row(ctx, "SHOW SLAVE STATUS")
	return replica(row), err
}

func (s *Server) state(f facts) database.State {
	out := database.State{
		Up:       true,
		Writable: f.set["read_only"] == "OFF",
		Life:     s.life(f),
		Copy:     s.copyID(),
		Position: f.position().String(),
		Received: f.replica["gtid_io_pos"],
		Lag:      -1,
		Waits:    f.waits(),
		Version:  f.set["version"],
	}
	if out.Waits {
		out.Waiting = len(f.committing())
	}
	s.addAnswers(&out, f)
	if f.replica != nil {
		out.Source = f.replica.source()
		out.Connected = f.replica["slave_io_running"] == "Yes"
		out.Applying = f.replica["slave_sql_running"] == "Yes"
		out.Acknowledges = f.set["rpl_semi_sync_slave_enabled"] == "ON"
		if seconds, err := strconv.Atoi(f.replica["seconds_behind_master"]); err == nil {
			out.Lag = time.Duration(seconds) * time.Second
		}
	}
	return out
}

// addAnswers says who acknowledges, and what the partner may lack all the same.
func (s *Server) addAnswers(out *database.State, f facts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out.Answering, out.Unsure = s.answering(f), s.unconfirmed(f)
	s.doubtOf(f).answers = f.count("rpl_semi_sync_master_get_ack")
	if out.Unsure == "" && out.Waits && len(s.members()) > 0 && !s.roll.explains(f) {
		out.Unsure = "solevip has not yet identified which replica acknowledges commits"
	}
	if n := len(out.Answering); n > 1 {
		out.Problems = append(out.Problems, database.Problem{
			Code:   problem.Stranger,
			Text:   fmt.Sprintf("%d semi-sync replicas acknowledge commits, so the synchronous standby may not have the latest commit", n),
			Remedy: "on all replicas but the synchronous standby: SET GLOBAL rpl_semi_sync_slave_enabled = OFF; STOP SLAVE IO_THREAD; START SLAVE IO_THREAD",
			Breaks: true,
		})
	}
	for _, b := range s.bars {
		out.Problems = append(out.Problems, b.problem())
	}
}

// position is the end of the log, or what was received by a server whose log is empty.
func (f facts) position() position {
	logged, _ := parsePosition(f.set["gtid_binlog_pos"])
	applied, _ := parsePosition(f.set["gtid_slave_pos"])
	return append(logged, applied...).last()
}

// committing are the clients whose commit waits for a replica, or behind one that does: only the
// first says so.
func (f facts) committing() []map[string]string {
	if f.firstWaiting() == nil {
		return nil
	}
	var out []map[string]string
	for _, t := range f.threads {
		if t["state"] == "Commit" || strings.Contains(t["state"], "semi-sync ACK") {
			out = append(out, t)
		}
	}
	return out
}

// firstWaiting is the client for whose commit the others wait, too, or nil.
func (f facts) firstWaiting() map[string]string {
	for _, t := range f.threads {
		if strings.Contains(t["state"], "semi-sync ACK") {
			return t
		}
	}
	return nil
}

// life changes with the server's process, and with the relay log: when the server throws that away,
// it makes a new index file. A log that only goes on in the next file keeps its index.
func (s *Server) life(f facts) string {
	h := fnv.New64a()
	fmt.Fprint(h, f.process)
	if f.replica != nil {
		log, err := local.Born(s.relayIndex(f))
		if log == "" || err != nil {
			// This file system has no times of birth. A log survives as long as one of the threads,
			// so one that is as old has it.
			log = cmp.Or(f.applierThread(), "?")
		}
		fmt.Fprint(h, " ", log)
		// With skip-slave-start the index outlasts a reboot, and the process may look the same, too.
		if !f.replica.receives() && !f.replica.applies() && f.replica["master_server_id"] == "0" {
			fmt.Fprint(h, " never started")
		}
	}
	return strconv.FormatUint(h.Sum64(), 16)
}

// copyID goes by InnoDB's first file, which every restore replaces. Where that has another name or
// place, it goes by the directory of the server's own tables.
func (s *Server) copyID() string {
	return cmp.Or(local.CopyID(filepath.Join(s.o.Data, "ibdata1")), local.CopyID(filepath.Join(s.o.Data, "mysql")))
}

func (s *Server) relayIndex(f facts) string {
	index := f.set["relay_log_index"]
	if index == "" {
		file := f.replica["relay_log_file"]
		index = strings.TrimSuffix(file, filepath.Ext(file)) + ".index"
	}
	if filepath.IsAbs(index) {
		return index
	}
	return filepath.Join(cmp.Or(f.set["datadir"], s.o.Data), index)
}
