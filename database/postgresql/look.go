package postgresql

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
)

// lookTime is how long the whole of [Server.Look] may take.
const lookTime = 900 * time.Millisecond

// facts are what the server says about itself.
type facts struct {
	row            // of its own state
	set      row   // settings
	receiver row   // of a standby; nil where none runs
	replicas []row // that are connected
	activity row   // of its processes
	source   row   // the words of primary_conninfo
	note     note
}

const question = `SELECT pg_is_in_recovery() AS standby, pg_last_wal_receive_lsn() AS received,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS at,
	CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END AS paused,
	EXTRACT(EPOCH FROM clock_timestamp() - pg_last_xact_replay_timestamp()) AS behind;
SELECT name, setting FROM pg_settings WHERE name IN ('server_version', 'synchronous_standby_names', 'primary_conninfo', 'synchronous_commit', 'fsync',
	'full_page_writes', 'wal_level', 'wal_log_hints', 'data_checksums', 'max_slot_wal_keep_size', 'wal_keep_size', 'restart_after_crash',
	'recovery_min_apply_delay', 'wal_segment_size', 'listen_addresses', 'max_wal_senders', 'hba_file', 'hot_standby',
	'wal_receiver_timeout', 'wal_retrieve_retry_interval', 'port', 'restore_command');
SELECT status, conninfo FROM pg_stat_wal_receiver;
SELECT application_name AS name, client_addr AS address, state, flush_lsn AS has FROM pg_stat_replication;
SELECT count(*) FILTER (WHERE wait_event = 'SyncRep') AS waiting, max(wait_event) FILTER (WHERE backend_type = 'startup') AS startup FROM pg_stat_activity`

func (c *session) facts(ctx context.Context) (f facts, err error) {
	all, err := c.all(ctx, question)
	if err != nil {
		return f, err
	}
	f.row, f.set, f.replicas, f.activity = all[0][0], row{}, all[3], all[4][0]
	for _, r := range all[1] {
		f.set[r["name"]] = r["setting"]
	}
	if len(all[2]) > 0 {
		f.receiver = all[2][0]
	}
	f.source, f.note = words(f.set["primary_conninfo"]), c.s.note()
	return f, nil
}

func (s *Server) ask(ctx context.Context) (facts, error) {
	c, err := s.session(ctx)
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
	state.Copy = local.CopyID(s.file(controlFile)) // the server and pg_rewind write it in place
	return state
}

func (s *Server) look(ctx context.Context) database.State {
	ctx, cancel := context.WithTimeoutCause(ctx, lookTime, errors.New("no answer within a second"))
	defer cancel()
	c, err := s.connect(ctx, "postgres") // a new one: sessions go on while the first process hangs
	if err != nil {
		if !s.runs() {
			err = errors.New("it doesn't run")
		}
		if s.ruined() {
			err = errRuined
		}
		return down(err)
	}
	defer c.drop()
	f, err := c.facts(ctx)
	if err != nil {
		return down(err)
	}
	state := f.state()
	state.Problems = append(s.problems(ctx, c, f), s.unitProblems()...)
	state.Problems = append(state.Problems, s.exchange().Kept()...)
	state.Problems = append(state.Problems, s.archivePaused(f)...)
	return state
}

func down(err error) database.State {
	return database.State{Lag: -1, Problems: []database.Problem{{Text: "PostgreSQL doesn't answer: " + err.Error(), Warns: true}}}
}

func (f facts) standby() bool { return f.row["standby"] == "t" }

func (f facts) state() database.State {
	out := database.State{
		Up: true, Writable: !f.standby(), Life: f.note.Life, Position: f.row["at"], Lag: -1,
		Waits: f.set["synchronous_standby_names"] != "" && f.insists(), Version: f.set["server_version"],
	}
	if !f.standby() {
		out.Waiting, _ = strconv.Atoi(f.activity["waiting"])
		out.Answering = f.answering()
		return out
	}
	out.Waits = false // a standby's commits are the writer's
	out.Source = f.follows()
	out.Connected = f.receiver["status"] == "streaming"
	out.Applying = f.row["paused"] == "f"
	out.Acknowledges = strings.HasPrefix(f.source["application_name"], partnerName)
	if seconds, err := strconv.ParseFloat(f.row["behind"], 64); err == nil && out.Connected {
		out.Lag = time.Duration(seconds * float64(time.Second))
	}
	if out.Connected && f.applied() {
		out.Lag = 0
	}
	return out
}

// insists reports whether commits wait for the partner's disk, unless their session says otherwise.
func (f facts) insists() bool {
	return f.set["synchronous_commit"] == "on" || f.set["synchronous_commit"] == "remote_apply"
}

// answering are the standbys that are connected as a partner.
func (f facts) answering() (out []netip.Addr) {
	for _, r := range f.replicas {
		if at, err := netip.ParseAddr(r["address"]); err == nil && strings.HasPrefix(r["name"], partnerName) && r["state"] == "streaming" {
			out = append(out, at.Unmap())
		}
	}
	return out
}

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
	at, err := parseLSN(f.row["at"])
	if err != nil {
		return false
	}
	received, err := parseLSN(f.row["received"])
	return err != nil || at >= received // it received nothing in this life of its process
}

// settled reports whether a standby has applied all that it has: it waits for more.
func (f facts) settled() bool {
	startup := f.activity["startup"]
	return f.applied() && (startup == "RecoveryWalStream" || startup == "RecoveryRetrieveRetryInterval")
}

// words splits a connection string as we write it, in which no value has spaces.
func words(text string) row {
	out := row{}
	for _, word := range strings.Fields(text) {
		name, value, _ := strings.Cut(word, "=")
		out[name] = strings.Trim(value, "'")
	}
	return out
}
