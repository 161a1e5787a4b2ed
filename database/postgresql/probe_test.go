package postgresql

import (
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/test/kit/tier"
)

// change runs statements, and returns the very next look that is whole.
func (n *node) change(statements ...string) dbstate.State {
	n.t.Helper()
	must(n.t, n.conns.with(func(c *session, ctx context.Context) error { return c.Reload(ctx, statements...) })(n.ctx()))
	return n.sees("it answers", func(s dbstate.State) bool { return s.Unsure == "" })
}

// The next check shows each way in which commits stop waiting for only the standby.
func TestTheNextCheckShowsIt(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	own := a.get("current_setting('synchronous_standby_names')")
	for _, names := range []string{"", "*", "ANY 1 (" + own + ", other)", own + ", other", "other", pgsql.Ident(standbys.StandbyPrefix + "OTHER")} {
		if a.change("ALTER SYSTEM SET synchronous_standby_names = " + pgsql.Quote(names)).Waits {
			t.Errorf("%q counts as the wait for the standby", names)
		}
	}
	if !a.change("ALTER SYSTEM SET synchronous_standby_names = " + pgsql.Quote(own)).Waits {
		t.Error("the wait for the standby doesn't count")
	}

	t.Log("a setting of solevip's own role hides nothing")
	s := a.change("ALTER ROLE CURRENT_USER SET synchronous_commit = on", "ALTER SYSTEM SET synchronous_commit = off")
	if p := named(s, "synchronous_commit is off"); s.Waits || !p.Breaks || !p.Fixable {
		t.Errorf("%+v", s)
	}
	must(t, a.Promote(a.ctx(), true))
	if s := a.change(); !s.Waits || a.awaited() != b.ownName() {
		t.Errorf("the wait for the standby isn't on again: %+v", s)
	}

	t.Log("a session keeps its role's setting")
	if s := a.change("ALTER ROLE app SET synchronous_commit = off"); !named(s, "role app").Warns {
		t.Errorf("%+v", s)
	}
	client, err := a.client(a.ctx())
	must(t, err)
	defer client.Close(a.ctx())
	p := named(a.change("ALTER ROLE app RESET synchronous_commit"), "1 sessions of role app")
	if !p.Warns || p.Breaks {
		t.Fatalf("the session isn't named, or costs the standby: %+v", p)
	}
	a.do(strings.TrimPrefix(p.Remedy, "unless that is intended: "))
	a.sees("it has ended", func(s dbstate.State) bool { return named(s, "role app").Text == "" })

	t.Log("a mistake in a file stops every reload")
	for _, n := range []*node{a, b} {
		good, err := os.ReadFile(n.pg.data().Path("postgresql.conf"))
		must(t, err)
		must(t, n.pg.data().Write("postgresql.conf", "wrok_mem = 4MB\n"+string(good)))
		if p := named(n.change(), "postgresql.conf, line 1"); !p.Warns || p.Breaks != (n == b) {
			t.Errorf("on %s: %+v", n.name, p)
		}
	}
	if err := a.DisableSync(a.ctx()); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("the wait goes on, and ending it says %v", err)
	}
}

// A cursor keeps its page pinned, and the wait for that has another name in version 19.
func TestAPinnedBufferBlocksReplay(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "max_standby_streaming_delay = -1")
	a.do("INSERT INTO public.orders VALUES (1)", "BEGIN; INSERT INTO public.orders VALUES (2); ROLLBACK", "INSERT INTO public.orders VALUES (3)")
	b.await("the rows have arrived", func() bool { return b.get("SELECT count(*) FROM public.orders") == "2" })
	b.begin("BEGIN; DECLARE c CURSOR FOR SELECT * FROM orders; FETCH c")
	a.do("VACUUM (TRUNCATE off) public.orders", "SELECT pg_switch_wal()")
	b.await("replay waits for the page", func() bool {
		return strings.HasPrefix(b.get("SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'"), "Buffer")
	})
	b.sees("a query blocks replay", func(s dbstate.State) bool { return !s.Applying && s.Replay.Blocked != "" })
}

// TestAStandbyThatDoesNotApply says so.
func TestAStandbyThatDoesNotApply(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "max_standby_streaming_delay = -1")
	stands := func(words string) {
		t.Helper()
		b.sees(words, func(s dbstate.State) bool { return !s.Applying && named(s, words).Text != "" })
	}
	b.change("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
	b.sees("a delay ends the standby role",
		func(s dbstate.State) bool { return named(s, "recovery_min_apply_delay").Breaks })
	b.change("ALTER SYSTEM RESET recovery_min_apply_delay")

	reader, err := b.client(b.ctx())
	must(t, err)
	_, err = reader.Exec(b.ctx(), "BEGIN; SELECT FROM orders").ReadAll()
	must(t, err)
	a.do("TRUNCATE public.orders")
	stands("a query blocks replay")
	must(t, reader.Close(b.ctx()))
	b.sees("it applies again", func(s dbstate.State) bool { return s.Applying })

	b.do("SELECT pg_wal_replay_pause()")
	b.sees("a promotion would resume replay", func(s dbstate.State) bool {
		return strings.Contains(s.Replay.Blocked, "pg_wal_replay_pause()") && s.Replay.SmallBacklog
	})
	f, err := b.conns.facts(b.ctx())
	must(t, err)
	if f.Settings["max_connections"] = "1"; b.pg.limits().Suffice(b.ctx(), f.Settings) {
		t.Error("a pause for a low limit counts as an operator's")
	}

	must(t, b.process.Shutdown(b.ctx()))
	must(t, b.pg.autoconf().Configure(autoconf.Set("recovery_target_name", "here")))
	must(t, b.Start(b.ctx(), database.Replica))
	if s := b.change(); !named(s, "recovery_target_name is set").Breaks {
		t.Errorf("%+v", s)
	}
	a.do("SELECT pg_create_restore_point('here')", "INSERT INTO public.orders VALUES (1, 'later')")
	stands("has reached recovery_target_name")
	brief, cancel := context.WithTimeout(b.ctx(), 10*time.Second)
	defer cancel()
	if err := b.Follow(brief, a.peer, true); err == nil || b.change().Writable {
		t.Errorf("ending the pause would open it without its last writes; it follows with %v", err)
	}
}

// The first check after the server's death finds it gone, even while a child has no title yet.
func TestTheFirstCheckAfterItsDeath(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.awaitBackground()
	silent, err := new(net.Dialer).DialContext(a.ctx(), "unix", a.pg.endpoint().Socket())
	must(t, err)
	defer silent.Close()
	_, err = silent.Write([]byte{0, 0, 0, 8, 4, 210, 22, 47}) // SSLRequest, which its own process answers
	must(t, err)
	_, err = silent.Read(make([]byte, 1))
	must(t, err)
	first := a.pg.postmaster()
	if a.PID() == 0 || a.PID() != first.ID {
		t.Fatalf("PID is %d, and the postmaster %d", a.PID(), first.ID)
	}
	for _, p := range a.pg.processes() {
		if p != first {
			must(t, p.Signal(syscall.SIGSTOP))
		}
	}
	must(t, first.Kill(a.ctx()))
	if s := a.Check(a.ctx()); s.Up || s.Process != dbstate.ProcessGone || a.PID() != 0 {
		t.Errorf("PID is %d: %+v", a.PID(), s)
	}
}
