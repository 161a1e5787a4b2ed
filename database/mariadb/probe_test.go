package mariadb

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// sendingHeartbeats commits heartbeats, as the keeper does, until stop is called.
func (n *node) sendingHeartbeats() (stop func()) {
	ctx, cancel := context.WithCancel(n.ctx())
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		for number := uint64(1); ctx.Err() == nil; number++ {
			if _, err := n.LastHeartbeat(ctx); err == nil {
				n.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "shop", Number: number})
			}
		}
	})
	stop = func() { cancel(); heartbeats.Wait() }
	n.t.Cleanup(stop)
	return stop
}

// awaitStall waits until the heartbeat is said to wait for something.
func (n *node) awaitStall(on dbstate.Obstacle, detail string) (s dbstate.State) {
	n.t.Helper()
	n.await("the heartbeat waits for "+detail, func() bool {
		s = n.Check(n.ctx())
		return s.Stall.On == on && strings.Contains(s.Stall.Detail, detail)
	})
	return s
}

func TestACheckSaysWhatTheHeartbeatWaitsFor(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--performance-schema", "--performance-schema-instrument=wait/lock/metadata/sql/mdl=ON")
	a.heartbeat(1)
	a.sendingHeartbeats()
	for _, lock := range []string{"FLUSH TABLES WITH READ LOCK", "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT",
		"LOCK TABLES solevip.heartbeat WRITE", "BEGIN; SELECT 1 FROM solevip.heartbeat FOR UPDATE"} {
		holder, id := a.client("root"), ""
		must(t, holder.QueryRow("SELECT CONNECTION_ID()").Scan(&id))
		for statement := range strings.SplitSeq(lock, ";") {
			_, err := holder.Exec(statement)
			must(t, err)
		}
		held := a.awaitStall(dbstate.OnLock, "session "+id).Commits
		if now := a.check().Commits; now != held || held == "" {
			t.Errorf("%s: the commits went from %q to %q", lock, held, now)
		}
		holder.Close()
		a.await("commits end again", func() bool { return a.check().Commits != held })
	}
	must(t, b.Kill(b.ctx()))
	a.awaitStall(dbstate.OnStandby, "")
	if s := b.Check(b.ctx()); s.Process != dbstate.ProcessGone {
		t.Errorf("a killed server: %+v", s)
	}
}

// fillConnections takes all that the server gives to an administrator.
func (n *node) fillConnections() {
	n.t.Helper()
	for {
		if err := n.client("root").Ping(); mysqlbase.IsFull(err) {
			return
		} else {
			must(n.t, err)
		}
	}
}

func (n *node) awaitProblem(code problem.Code) (s dbstate.State) {
	n.t.Helper()
	n.await(string(code), func() bool {
		s = n.Check(n.ctx())
		return slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Code == code && p.Warns })
	})
	return s
}

func TestAFullServerIsUpAndIsDriven(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--max-connections=15")
	a.check()
	a.fillConnections()
	if s := a.awaitProblem(problem.ConnectionsFull); !s.Up {
		t.Fatalf("a full server: %+v", s)
	}

	t.Log("a query that is given up ends in the server, and keeps its connection")
	c, err := a.session(a.ctx())
	must(t, err)
	before, err := c.Row(a.ctx(), "SELECT CONNECTION_ID() AS id")
	must(t, err)
	brief, cancel := context.WithTimeout(a.ctx(), 100*time.Millisecond)
	defer cancel()
	if err := c.Exec(brief, "SELECT SLEEP(3600)"); err == nil {
		t.Fatal("it has slept")
	}
	if after, err := c.Row(a.ctx(), "SELECT CONNECTION_ID() AS id"); err != nil || after["id"] != before["id"] {
		t.Fatalf("the session was %v, and is %v: %v", before, after, err)
	}

	t.Log("a tool kills all but one of solevip's sessions, and clients take their places")
	f, err := c.facts(a.ctx())
	must(t, err)
	for _, thread := range f.threads {
		if a.host.Owns(thread["id"], f.process) {
			must(t, c.Exec(a.ctx(), "KILL "+thread["id"]))
		}
	}
	a.await("they are gone", func() bool {
		f, err := c.facts(a.ctx())
		return err == nil && !slices.ContainsFunc(f.threads, func(t map[string]string) bool { return t["command"] == "Killed" })
	})
	a.fillConnections()
	c.Close()
	must(t, b.Kill(b.ctx()))
	a.sendingHeartbeats()
	waiting := a.awaitStall(dbstate.OnStandby, "").Commits
	must(t, a.DisableSync(a.ctx()))
	a.await("commits end", func() bool { return a.check().Commits != waiting })
	a.await("the limit is put back", func() bool { return a.get("SELECT @@max_connections") == "15" })
}

// The kept connections are enough afterwards, so nothing but a test logs in again.
func TestARefusedLoginIsReportedOnlyWhileItLasts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.await("the connections are made", func() bool {
		a.check()
		return a.get(fmt.Sprint("SELECT COUNT(*) >= ", mysqlbase.Kept, " FROM information_schema.processlist WHERE user = SUBSTRING_INDEX(USER(), '@', 1)")) == "1"
	})
	a.do("ALTER USER CURRENT_USER() WITH MAX_USER_CONNECTIONS 1")
	var busy []*mysqlbase.Session
	for _, take := range slices.Repeat([]func(context.Context) (*mysqlbase.Session, error){a.host.Session, a.host.Watch}, 4) {
		brief, cancel := context.WithTimeout(a.ctx(), 300*time.Millisecond)
		if c, err := take(brief); err == nil {
			busy = append(busy, c)
		}
		cancel()
	}
	for _, c := range busy {
		c.Close()
	}
	a.awaitProblem(problem.LoginsRefused)
	a.do("ALTER USER CURRENT_USER() WITH MAX_USER_CONNECTIONS 0")
	a.await("the warning ends", func() bool {
		return !slices.ContainsFunc(a.check().Problems, func(p dbstate.Problem) bool { return p.Code == problem.LoginsRefused })
	})
}

// Each place that comes free is taken at once, as by a pool whose clients queue.
func TestAFullServerGivesACopy(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", 1, "--max-connections=15")
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do("CREATE USER greedy@localhost")
	a.check()
	pool := a.client("greedy")
	pool.SetMaxOpenConns(0)
	ctx, stop := context.WithCancel(a.ctx())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	clients.Go(func() {
		for ctx.Err() == nil {
			if conn, err := pool.Conn(ctx); err == nil {
				defer conn.Close()
			} else {
				time.Sleep(time.Millisecond)
			}
		}
	})
	a.awaitProblem(problem.ConnectionsFull)
	must(t, a.Send(a.ctx(), io.Discard))
}

func TestFullServersMakeRoomForEachOther(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a", 1, "--max-connections=15"), newNode(t, "b", 2, "--max-connections=15")
	for n, other := range map[*node]*node{a: b, b: a} {
		o := *n.o
		o.Account = &account.Options{Self: n.name, Members: []dbstate.Peer{a.peer, b.peer},
			Exchange: func(ctx context.Context, _ string, m account.Message) (account.Message, error) {
				return other.Admit(ctx, n.name, netip.Addr{}, m)
			}}
		n.Stop()
		var err error
		n.Server, err = New(o)
		must(t, err)
		must(t, n.Start(n.ctx(), database.Primary))
	}
	must(t, a.Promote(a.ctx(), false))
	a.fillConnections()
	b.fillConnections()
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	for _, n := range []*node{a, b} {
		n.await("the limit is put back", func() bool { return n.get("SELECT @@max_connections") == "15" })
	}
}

func TestASlowLoginAtTheStandbyServesTheNextAttempt(t *testing.T) {
	tier.Lab(t)
	a, b := newServers(t)
	b.do("SET GLOBAL init_connect = 'DO SLEEP(2)'")
	a.await("they are paired", func() bool {
		brief, cancel := context.WithTimeout(a.ctx(), 1900*time.Millisecond)
		defer cancel()
		c, err := a.session(a.ctx())
		must(t, err)
		defer c.Close()
		there, err := a.probe.db.remote(brief, c, b.peer)
		if err == nil {
			there.Close()
		}
		return err == nil
	})
	must(t, a.EnableSync(a.ctx(), b.peer))
}

func TestAPrimaryWithAFullDiskSaysSoAndIsDemoted(t *testing.T) {
	tier.Lab(t)
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"); err != nil {
		need.Missing(t, "needs the right to mount: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	t.Parallel()
	a := newNode(t, "a", 1, "--log-bin="+disk+"/binlog", "--tmpdir="+disk)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.check()
	if err := os.WriteFile(disk+"/full", make([]byte, 5<<20), 0o600); err == nil {
		t.Fatal("the disk isn't full")
	}
	stop := a.sendingHeartbeats()
	var last dbstate.State
	a.await("commits stand", func() bool {
		was := last.Commits
		time.Sleep(200 * time.Millisecond)
		last = a.awaitStall(dbstate.OnStorage, "no free space on the disk of "+disk)
		return last.Commits == was
	})
	for range 2 * mysqlbase.Kept { // no look leaves a connection behind
		if s := a.check(); s.Unsure != "" || s.Stall.On != dbstate.OnStorage {
			t.Fatalf("on a full disk: %+v", s)
		}
	}
	stop()
	brief, cancel := context.WithTimeout(a.ctx(), 4*time.Second)
	defer cancel()
	if err := a.Demote(brief, false); err != nil && !tier.Exhaustive() {
		a.await("the killed server has ended", a.host.Gone) // that takes longer on a busy machine
	} else {
		must(t, err)
	}
	if s := a.Check(a.ctx()); s.Writable {
		t.Fatalf("it is open: %+v", s)
	}
}
