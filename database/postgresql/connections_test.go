package postgresql

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func warnsOf(code problem.Code) func(dbstate.State) bool {
	return func(s dbstate.State) bool {
		return slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Code == code && p.Warns })
	}
}

// restartDaemon drops all that solevip keeps, and calls a function while it has no connection.
func (n *node) restartDaemon(meanwhile func()) {
	n.Stop()
	meanwhile()
	s, err := New(n.pg.o)
	must(n.t, err)
	n.Server, n.upkeep = s, new(drivertest.Upkeep)
}

// fill takes every connection, as an application does that is a superuser.
func (n *node) fill() {
	for refusals := 0; refusals < 5; { // a session that was closed takes a moment to end
		c, err := n.pg.endpoint().Dial(n.ctx(), "postgres", kept.Ordinary)
		if kept.Full(err) {
			refusals++
			time.Sleep(5 * pause)
			continue
		}
		must(n.t, err)
		n.t.Cleanup(c.Drop)
	}
}

// TestAFullServerIsSteered: clients have every connection of the new writer, and both daemons have
// restarted. The former writer is compared, rewound and paired all the same.
func TestAFullServerIsSteered(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("CREATE TABLE public.large AS SELECT n, repeat('x', 500) FROM generate_series(1, 5000) AS n")
	_, err := b.CatchUp(b.ctx())
	must(t, err)
	a.unconfirmed("INSERT INTO public.orders VALUES (1, 'a')", "DELETE FROM public.large WHERE n % 3 = 0")
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.do("INSERT INTO public.orders VALUES (2, 'b')", "CHECKPOINT")
	a.restartDaemon(func() {})
	b.restartDaemon(b.fill)

	b.sees("the warning", warnsOf(problem.ConnectionsFull))
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
	_, err = b.CommitHeartbeat(b.ctx(), heartbeat(1))
	must(t, err)
	const data = "SELECT (SELECT string_agg(who, '') FROM public.orders) || count(*) FROM public.large"
	a.await("it has the primary's data", func() bool { return a.get(data) == "b5000" })
	if p, err := b.Progress(b.ctx()); err != nil || !p.Waits {
		t.Errorf("the meter says %+v, %v", p, err)
	}

	must(t, a.Kill(a.ctx()))
	ended := b.heartbeatInVain(b.ctx(), 2)
	must(t, b.DisableSync(b.ctx()))
	if err := <-ended; err != nil && !errors.Is(err, database.ErrUnconfirmed) {
		t.Error(err)
	}
	must(t, b.Demote(b.ctx(), true))
}

// TestSlowLoginsAreNoDeath: no step needs a login, and no time-out costs a connection.
func TestSlowLoginsAreNoDeath(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	if a.get("current_setting('server_version_num')::int >= 140000") == "true" {
		a.change("ALTER SYSTEM SET idle_session_timeout = '1s'")
	}
	_, err := a.CommitHeartbeat(a.ctx(), heartbeat(1))
	must(t, err)
	a.change("ALTER SYSTEM SET pre_auth_delay = 60")
	step := a.get("pg_backend_pid()")
	brief, cancel := context.WithTimeout(a.ctx(), 5*pause)
	defer cancel()
	if a.conns.with(func(c *session, ctx context.Context) error { return c.Do(ctx, "SELECT pg_sleep(600)") })(brief) == nil {
		t.Error("the query wasn't given up")
	}
	a.await("the warning", func() bool {
		s := a.Check(a.ctx())
		if s.Hangs || !s.Up && s.Process == dbstate.ProcessGone {
			t.Fatalf("%+v", s)
		}
		return s.Up && warnsOf(problem.LoginsSlow)(s)
	})
	quick, cancel := context.WithTimeout(a.ctx(), 45*time.Second) // less than a login
	defer cancel()
	must(t, a.DisableSync(quick))
	must(t, a.EnableSync(quick, b.peer))
	must(t, a.Fix(quick))
	_, err = a.CommitHeartbeat(quick, heartbeat(2))
	must(t, errors.Join(err, quick.Err()))
	if now := a.get("pg_backend_pid()"); now != step {
		t.Errorf("the connection for steps was %s, and is %s", step, now)
	}

	a.restartDaemon(func() {})
	first := a.pg.postmaster()
	if s := a.Check(a.ctx()); s.Up || s.Process != dbstate.ProcessUnknown {
		t.Errorf("a server that only keeps solevip waiting: %+v", s)
	}
	brief, cancel = context.WithTimeout(a.ctx(), 5*pause)
	defer cancel()
	if a.Start(brief, database.Primary); !first.Runs() {
		t.Error("a start has killed it")
	}
}

// A late check doesn't report the server as down, and a single session that hangs is replaced.
func TestALateCheckKeepsTheServerUp(t *testing.T) {
	tier.Lab(t)
	a := lone(t)
	a.await("the last answer stands in", func() bool {
		a.change()
		c, err := a.conns.take(a.ctx(), a.conns.checks)
		must(t, err)
		process := a.pg.kernel().Child(fmt.Sprint(c.Conn().PID()))
		c.Close()
		must(t, process.Signal(syscall.SIGSTOP))
		defer process.Signal(syscall.SIGCONT)
		s := a.Check(a.ctx())
		a.change()
		return s.Up && s.Writable && s.Unsure != ""
	})
}

// TestAPostmasterThatAcceptsNobodyHangs: a debugger holds it, and sessions go on.
func TestAPostmasterThatAcceptsNobodyHangs(t *testing.T) {
	tier.Lab(t)
	a := lone(t)
	a.change()
	id := a.pg.postmaster().ID
	held := make(chan error)
	go func() { // the thread ends with the goroutine, and that lets the process go
		runtime.LockOSThread()
		held <- errors.Join(unix.PtraceSeize(id), unix.PtraceInterrupt(id))
		<-held
	}()
	defer close(held)
	if err := <-held; err != nil {
		need.Missing(t, "needs ptrace: %v", err)
	}
	a.await("it hangs", func() bool { s := a.Check(a.ctx()); return !s.Up && s.Hangs && s.Process == dbstate.ProcessRuns })
	held <- nil
	a.change()
}

// beginSmartShutdown waits until the postmaster has seen the promotion end, and has started the WAL
// writer. With an earlier signal PostgreSQL never stops its background writer, and waits for it.
func (n *node) beginSmartShutdown() {
	n.t.Helper()
	n.await("the WAL writer runs", func() bool {
		return n.get("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walwriter'") == "1"
	})
	must(n.t, n.pg.postmaster().Signal(syscall.SIGTERM))
}

// TestASmartShutdownWaitsForClientsOnly: neither solevip's sessions nor its partner's hold it up.
func TestASmartShutdownWaitsForClientsOnly(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	b.change()
	a.change()
	client, _ := a.visitor()
	a.beginSmartShutdown()
	a.isDown(dbstate.ProcessRuns)
	must(t, client.Do(a.ctx(), "INSERT INTO public.orders VALUES (1)"))
	client.Drop()
	a.isDown(dbstate.ProcessGone)
}

// TestABusyCheckpointer: it switches the waiting on and off, and reads no settings during a long sync.
func TestABusyCheckpointer(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	a.awaitBackground() // for the checkpoint that follows the promotion
	a.do("CHECKPOINT")
	const checkpoint = "SELECT checkpoint_lsn FROM pg_control_checkpoint()"
	before := a.get(checkpoint)
	must(t, a.EnableSync(a.ctx(), b.peer))
	a.awaitBackground() // and nothing that it has begun makes one
	if a.get(checkpoint) != before {
		t.Error("the pairing has made a checkpoint")
	}
	orders := a.shop(2)
	checkpointer := a.checkpointer()
	must(t, checkpointer.Signal(syscall.SIGSTOP))
	must(t, a.EnableSync(a.ctx(), b.peer)) // commits that wait are the proof
	must(t, b.Kill(b.ctx()))
	must(t, a.DisableSync(a.ctx()))
	orders.more(20)

	t.Log("a new daemon goes on with that")
	a.restartDaemon(func() {})
	a.sees("commits wait in vain", func(s dbstate.State) bool { return named(s, "only after the running checkpoint").Fixable })
	orders.more(20) // by the task alone
	a.upkeep.Stop()
	a.await("commits wait again", func() bool { return a.Server.Check(a.ctx()).Waiting == 2 })
	must(t, a.Fix(a.ctx()))
	orders.more(20)

	t.Log("no wait is cancelled once there is a standby again")
	must(t, a.conns.with(func(c *session, ctx context.Context) error {
		return a.pg.exclusively(ctx, func() error { return a.replication.sync.setNames(ctx, c, standbys.Nobody) })
	})(a.ctx()))
	a.sees("both clients wait", func(s dbstate.State) bool { return s.Waiting == 2 })
	count := orders.count()
	time.Sleep(releaseAfter)
	if orders.count() > count+2 { // two answers may have been on their way
		t.Error("commits end without the standby")
	}
}

func TestASetupDoesNotHoldUpASmartShutdown(t *testing.T) {
	tier.Lab(t)
	a := lone(t)
	f, err := a.conns.facts(a.ctx())
	must(t, err)
	restart := a.installer.restart(a.ctx(), database.Plan{}, f, nil)
	a.beginSmartShutdown()
	a.await("the server ends", func() bool { return !restart.Check(a.ctx()).Up && !restart.Runs() })
}
