package postgresql

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/test/kit/tier"
)

// begin opens a client's connection, and runs statements on it.
func (n *node) begin(statements string) *pgconn.PgConn {
	n.t.Helper()
	c, err := n.client(n.ctx())
	must(n.t, err)
	n.t.Cleanup(func() { c.Conn().Close() })
	_, err = c.Exec(n.ctx(), statements).ReadAll()
	must(n.t, err)
	return c
}

// within is a limit that only a wait for a stranger exceeds: the server's own is a minute.
func (n *node) within() context.Context {
	ctx, cancel := context.WithTimeout(n.ctx(), 40*time.Second)
	n.t.Cleanup(cancel)
	return ctx
}

// followsAsItIs starts a former primary, and fails if that needs a rewind to follow.
func (n *node) followsAsItIs(primary *node) {
	n.t.Helper()
	runID := n.pg.data().Note().RunID
	must(n.t, n.Start(n.ctx(), database.Replica))
	must(n.t, n.Follow(n.ctx(), primary.peer, true))
	if n.pg.data().Note().RunID != runID {
		n.t.Error("the former primary was rewound")
	}
}

// stalledReader starts one of the server's programs, and stops it by a signal once it reads.
func (n *node) stalledReader(program string, args ...string) {
	n.t.Helper()
	cmd := exec.Command("setpriv", append([]string{"--reuid=" + owner(), "--regid=" + owner(), "--init-groups", n.pg.programs.Dir() + "/" + program,
		"--host=" + n.pg.o.Socket, fmt.Sprintf("--port=%d", n.pg.o.Port)}, args...)...)
	cmd.Dir = "/"
	must(n.t, cmd.Start())
	n.t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	n.await(program+" reads", func() bool {
		return n.get("SELECT count(*) FROM pg_stat_replication WHERE state IN ('streaming', 'backup') AND application_name = "+pgsql.Quote(program)) != "0"
	})
	must(n.t, cmd.Process.Signal(syscall.SIGSTOP))
}

// A shutdown waits for no reader of the log but the standby. The data are still clean, and the
// standby has their last record.
func TestAStopWaitsForNoForeignReplica(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "wal_level = logical", "archive_mode = on", "archive_command = 'trap \"\" QUIT; sleep 60'")
	a.do("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
	a.stalledReader("pg_receivewal", "--directory="+a.dir+"/run")
	a.stalledReader("pg_recvlogical", "--dbname=postgres", "--slot=feed", "--start", "--file=/dev/null")
	a.stalledReader("pg_basebackup", "--pgdata="+a.dir+"/run/backup", "--wal-method=none", "--checkpoint=fast", "--max-rate=1M")
	a.do("INSERT INTO public.orders SELECT -i, repeat('x', 500) FROM generate_series(1, 3000) AS i") // it fills their sockets
	if work, err := a.Unfinished(a.ctx()); err != nil || len(work) > 0 {
		t.Errorf("a move would wait for %v, %v", work, err)
	}
	stop := a.process.shutdown()
	stop.Standby = append(stop.Standby, a.pg.kernel().Child(a.get("SELECT pid FROM pg_stat_replication WHERE sync_priority > 0")))
	must(t, stop.Run(a.within()))
	if c, err := a.pg.programs.Control(a.ctx()); err != nil || !c.Clean {
		t.Errorf("the shutdown isn't clean: %+v, %v", c, err)
	}
	b.takeOver()
	a.followsAsItIs(b)
}

// TestAMoveWaitsForNoCheckpoint, and moves commits that didn't wait for the partner, too.
func TestAMoveWaitsForNoCheckpoint(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "wal_writer_delay = 10s")
	a.awaitBackground() // a checkpointer that is stopped at its work may hold a lock
	must(t, a.Flush(a.ctx()))
	must(t, a.child("checkpointer").Signal(syscall.SIGSTOP))
	if b.major() < 19 { // later, PostgreSQL's promotion needs an answer from each process
		must(t, b.child("checkpointer").Signal(syscall.SIGSTOP))
	}
	must(t, a.child("walwriter").Signal(syscall.SIGSTOP))
	a.begin("SET synchronous_commit = off; INSERT INTO orders VALUES (1, 'hasty')")
	must(t, a.Demote(a.within(), true))
	_, err := b.CatchUp(b.within())
	must(t, err)
	must(t, b.Promote(b.within(), false))
	if b.get("SELECT count(*) FROM public.orders") != "1" {
		t.Error("a planned move has lost a commit")
	}
	must(t, b.child("checkpointer").Signal(syscall.SIGCONT))
	a.followsAsItIs(b)
}

// TestADrain waits for what has written, however long that is idle, and for nothing else.
func TestADrain(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	watch, err := a.OpenStandbyWatch(a.ctx(), b.peer)
	must(t, err)
	defer watch.Close()
	b.do("SELECT pg_wal_replay_pause()")
	b.await("the replay is paused", func() bool {
		a.do("SELECT pg_logical_emit_message(true, 'test', '')")
		return b.get("SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'") == "RecoveryPause"
	})
	a.begin("BEGIN; SELECT FROM orders")
	idle := a.begin("BEGIN; INSERT INTO orders VALUES (-1, 'idle')")
	session := fmt.Sprintf("session %d of app@", idle.PID())
	if work, err := a.Unfinished(a.ctx()); err != nil || len(work) != 1 || !strings.Contains(work[0].Session, session) {
		t.Errorf("unfinished: %v, %v", work, err)
	}
	a.do("INSERT INTO public.orders VALUES (-2, 'not applied')")
	brief, cancel := context.WithTimeout(a.ctx(), 300*time.Millisecond)
	defer cancel()
	if watch.AwaitApplied(brief) == nil {
		t.Error("a paused standby has applied everything")
	}
	b.do("SELECT pg_wal_replay_resume()")
	brief, cancel = context.WithTimeout(a.ctx(), 3*time.Second)
	defer cancel()
	if err := a.Drain(brief); err == nil || !strings.Contains(err.Error(), session) {
		t.Errorf("the drain doesn't name %s: %v", session, err)
	}
	late := a.begin("SELECT")
	if _, err := late.Exec(a.ctx(), "INSERT INTO orders VALUES (-3, 'late')").ReadAll(); !pgsql.HasCode(err, "25006") {
		t.Errorf("a new write during the drain: %v", err)
	}

	t.Log("a drain that nobody takes back is mended")
	a.sees("it is seen", func(s dbstate.State) bool { return named(s, "default_transaction_read_only").Fixable })
	must(t, a.Fix(a.ctx()))
	_, err = late.Exec(a.ctx(), "INSERT INTO orders VALUES (-3, 'late')").ReadAll()
	must(t, err)

	drained := make(chan error, 1)
	go func() { drained <- a.Drain(a.within()) }()
	a.await("the drain has begun to wait", func() bool {
		return a.get("SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query LIKE '%AS account%1 second%'") != "0"
	})
	a.begin("BEGIN READ WRITE; INSERT INTO orders VALUES (-4, 'insists')")
	_, err = idle.Exec(a.ctx(), "COMMIT").ReadAll()
	must(t, err)
	must(t, <-drained)
	again, err := a.OpenStandbyWatch(a.ctx(), b.peer)
	must(t, err)
	defer again.Close()
	must(t, again.AwaitApplied(a.ctx()))
	if b.get("SELECT who FROM public.orders WHERE id = -1") != "idle" {
		t.Error("the standby hasn't applied the last commit")
	}
	must(t, a.Demote(a.within(), true))
}

// TestATakeOverEndsWhatBlocksIt: a query, and a restore_command that hangs. The new timeline is none
// that the archive has.
func TestATakeOverEndsWhatBlocksIt(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "max_standby_streaming_delay = -1")
	taken := (wal.TimelineOf(a.switchLog()) + 1).HistoryFile()
	const history = "1\t0/100000\tsomebody tried a restore\n"
	must(t, os.WriteFile(b.dir+"/"+taken, []byte(history), 0o644))
	hangs := fmt.Sprintf("cp %s/%%f %%p 2>/dev/null || sleep 60", b.dir)
	b.change("ALTER SYSTEM SET restore_command = " + pgsql.Quote(hangs))
	b.begin("BEGIN; SELECT FROM orders")
	a.do("TRUNCATE public.orders", "INSERT INTO public.orders VALUES (1, 'behind the lock')")
	b.sees("it says what it waits for", func(s dbstate.State) bool { return strings.Contains(s.Unsure, "a query") })
	must(t, a.Kill(a.ctx()))
	_, err := b.CatchUp(b.within())
	must(t, err)
	must(t, b.Promote(b.within(), false))
	if b.get("SELECT count(*) FROM public.orders") != "1" || b.get("current_setting('restore_command')") != hangs {
		t.Error("the last commit is lost, or restore_command")
	}
	if text, _ := os.ReadFile(b.pg.data().WALPath(taken)); string(text) != history || wal.TimelineOf(b.switchLog()) <= wal.TimelineOf(taken) {
		t.Errorf("it has begun the archive's timeline: %q", text)
	}

	t.Log("the former primary follows, and takes over while it is in the command")
	must(t, a.pg.autoconf().Configure(autoconf.Set("restore_command", "sleep 60")))
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.within(), b.peer, true))
	must(t, b.EnableSync(b.within(), a.peer))
	b.do("INSERT INTO public.orders VALUES (2, 'b')")
	runID := a.check().RunID
	must(t, b.Kill(b.ctx()))
	a.await("it runs the command", func() bool {
		pid := a.get("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
		children, _ := os.ReadFile("/proc/" + pid + "/task/" + pid + "/children")
		return len(children) > 0
	})
	state, err := a.CatchUp(a.within())
	must(t, err)
	must(t, a.Promote(a.within(), false))
	if state.RunID != runID || a.get("SELECT count(*) FROM public.orders") != "2" {
		t.Errorf("its life was %s and is %s, or a commit is lost", runID, state.RunID)
	}
}

// TestADelayIsKept through a restart, a Follow, and a promotion.
func TestADelayIsKept(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.change("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
	delayed := func(when string) {
		t.Helper()
		text, _ := b.pg.data().Read(datadir.SettingsFile)
		if b.get("current_setting('recovery_min_apply_delay')") != "1h" || strings.Count(string(text), "recovery_min_apply_delay") != 1 {
			t.Fatalf("%s the delay is lost:\n%s", when, text)
		}
	}
	b.await("it holds a commit back", func() bool {
		a.do("SELECT pg_logical_emit_message(true, 'test', '')")
		return b.get("SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'") == "RecoveryApplyDelay"
	})
	a.do("INSERT INTO public.orders VALUES (1, 'a mistake')")
	must(t, b.process.Shutdown(b.ctx()))
	must(t, b.Start(b.ctx(), database.Replica))
	if err := b.Follow(b.ctx(), a.peer, false); err == nil || !strings.Contains(err.Error(), "recovery_min_apply_delay") {
		t.Errorf("it follows with %v", err)
	}
	delayed("after a restart")
	if b.get("SELECT count(*) FROM public.orders") != "0" || !named(b.check(), "recovery_min_apply_delay").Breaks {
		t.Error("it has applied the commit early, or may take over")
	}
	must(t, a.Kill(a.ctx()))
	b.takeOver() // as after accept-loss
	delayed("after it opened")
	if b.get("SELECT count(*) FROM public.orders") != "1" {
		t.Error("it has opened without its last commit")
	}
}

// TestACopyNeedsNoRestoreCommand: it comes with its log, and the command may hang.
func TestACopyNeedsNoRestoreCommand(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a"), newNode(t, "b", "restore_command = 'sleep 120'")
	a.promote()
	a.do("INSERT INTO public.orders VALUES (1, 'a')")
	must(t, a.copyTo(b, 0))
	must(t, b.Follow(b.within(), a.peer, true))
	must(t, a.EnableSync(a.within(), b.peer))
	if b.get("current_setting('restore_command')") != "sleep 120" {
		t.Error("its restore_command is lost")
	}
}

// TestASetupsRestartNeedsNoRestoreCommand, also where the unit makes each start one as a standby.
func TestASetupsRestartNeedsNoRestoreCommand(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.do("ALTER SYSTEM SET restore_command = 'sleep 120'")
	for _, standby := range []bool{false, true} {
		must(t, a.process.Shutdown(a.ctx()))
		if standby {
			must(t, a.pg.data().Write(datadir.StandbyFile, ""))
		}
		must(t, a.installer.startAsPrimary(a.within()))
		if !a.check().Writable || a.get("current_setting('restore_command')") != "sleep 120" {
			t.Errorf("started as a standby: %v; it is closed, or its restore_command is lost", standby)
		}
	}
}

// A new member is restarted as a standby before it is rebuilt. Its archive has the primary's timelines.
func TestANewMemberStartsWithoutTheArchive(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "new")
	must(t, n.pg.autoconf().Configure(autoconf.Set("restore_command", "sleep 120")))
	must(t, n.pg.data().Remove(datadir.NoteFile))
	must(t, n.Start(n.within(), database.Replica))
}
