package postgresql

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/test/kit/tier"
)

// lone is an open server without a partner.
func lone(t *testing.T, more ...string) *node {
	t.Parallel()
	a := newNode(t, "a", more...)
	a.promote()
	return a
}

// visitor is a session of the server's own user, and its process.
func (n *node) visitor(statements ...string) (*session, local.Process) {
	n.t.Helper()
	c, err := n.conns.connect(n.ctx(), "postgres")
	must(n.t, err)
	n.t.Cleanup(c.Drop)
	must(n.t, c.Do(n.ctx(), append([]string{"SET application_name = visitor"}, statements...)...))
	r, err := c.Row(n.ctx(), "SELECT pg_backend_pid() AS id")
	must(n.t, err)
	id, _ := strconv.Atoi(r["id"])
	return c, local.ProcessOf(id)
}

func (n *node) checkpointer() local.Process {
	return n.pg.kernel().Child(n.get("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
}

func (n *node) isDown(want dbstate.Process) {
	n.t.Helper()
	n.await("it is down", func() bool { s := n.Check(n.ctx()); return !s.Up && s.Process == want })
}

// TestGoneAsSoonAsThatIsCertain: a child that lingers hides no crash, and a hang is none.
func TestGoneAsSoonAsThatIsCertain(t *testing.T) {
	tier.Lab(t)
	a := lone(t)
	_, lingers := a.visitor()
	_, crashes := a.visitor()
	first := a.pg.postmaster()
	a.change()

	must(t, first.Signal(syscall.SIGSTOP))
	a.isDown(dbstate.ProcessRuns)
	if !a.Check(a.ctx()).Hangs {
		t.Error("a stopped postmaster is no hang")
	}
	must(t, first.Signal(syscall.SIGCONT))
	a.change()

	checkpointer := a.checkpointer()
	must(t, lingers.Signal(syscall.SIGSTOP))
	must(t, crashes.Signal(syscall.SIGKILL))
	a.await("the checkpointer has ended", func() bool { return !checkpointer.Runs() })
	first.Signal(syscall.SIGSTOP) // it would kill the last child after some seconds
	if s := a.Check(a.ctx()); s.Up || s.Process != dbstate.ProcessGone {
		t.Errorf("after a crash: %+v", s)
	}
	first.Signal(syscall.SIGCONT)
	must(t, lingers.Kill(a.ctx()))
	a.promote()

	_, lingers = a.visitor()
	must(t, lingers.Signal(syscall.SIGSTOP))
	must(t, a.pg.postmaster().Kill(a.ctx()))
	a.isDown(dbstate.ProcessGone)
	a.promote()
}

// TestCommitsAndStalls: only a committed write counts, and the heartbeat's obstacle is named.
func TestCommitsAndStalls(t *testing.T) {
	tier.Lab(t)
	a := lone(t)
	old, _ := a.visitor("BEGIN", "INSERT INTO public.orders VALUES (1)")
	a.change()
	before := a.change().Commits
	a.do("SELECT 1", "BEGIN; INSERT INTO public.orders VALUES (2); ROLLBACK", "CHECKPOINT")
	if now := a.change().Commits; now != before || now == "" {
		t.Errorf("without a commit %q became %q", before, now)
	}
	must(t, old.Do(a.ctx(), "COMMIT"))
	if a.change().Commits == before {
		t.Error("the commit of an older transaction isn't seen")
	}

	before = a.change().Commits
	holder, process := a.visitor("BEGIN", "ALTER SEQUENCE solevip.heartbeat CACHE 1")
	ended := make(chan error, 1)
	go func() { _, err := a.CommitHeartbeat(a.ctx(), heartbeat(1)); ended <- err }()
	a.sees("the lock and its holder", func(s dbstate.State) bool {
		return s.Stall.On == dbstate.OnLock && strings.Contains(s.Stall.Detail, strconv.Itoa(process.ID))
	})
	a.change("ALTER SYSTEM SET synchronous_standby_names = '" + standbys.Nobody + "'")
	must(t, holder.Do(a.ctx(), "CHECKPOINT", "ROLLBACK"))
	if s := a.sees("the wait for the standby",
		func(s dbstate.State) bool { return s.Stall.On == dbstate.OnStandby }); s.Commits != before {
		t.Error("a commit that waits counts")
	}
	must(t, a.DisableSync(a.ctx()))
	must(t, <-ended)
	if s := a.change(); s.Commits == before || s.Stall != (dbstate.Stall{}) {
		t.Errorf("after the heartbeat: %+v", s)
	}
}
