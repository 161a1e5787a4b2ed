package postgresql

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
	"github.com/solevip/solevip/test/kit/postgres"
)

// patience is for what must happen, on a busy machine too.
const patience = 90 * time.Second

// node is one real server, as its Control starts it, and what drives it.
type node struct {
	*Server
	t    *testing.T
	name string
	dir  string
	peer dbstate.Peer

	upkeep *drivertest.Upkeep
}

// Check returns the server's state as the keeper reports it, and starts the tasks that are due.
func (n *node) Check(ctx context.Context) dbstate.State { return n.upkeep.Check(ctx, n.Server) }

// Stop ends the tasks first, as the keeper does.
func (n *node) Stop() {
	n.upkeep.Stop()
	n.Server.Stop()
}

// awaitBackground waits for the driver's background work.
func (n *node) awaitBackground() {
	for _, lane := range n.lanes {
		lane.Wait(context.Background())
	}
}

var programs, owner = postgres.Programs, postgres.Owner

var (
	dirs   []string
	dirsMu sync.Mutex
)

// newDir is kept in memory where that is possible: nobody cuts the power here.
func newDir() (string, error) {
	dir, err := os.MkdirTemp("/dev/shm", "pg")
	if err != nil {
		if dir, err = os.MkdirTemp("/tmp", "pg"); err != nil {
			return "", err
		}
	}
	dirsMu.Lock()
	dirs = append(dirs, dir)
	dirsMu.Unlock()
	out, err := exec.Command("sh", "-c", `chmod 755 "$0" && install -d -o "$1" -g "$1" -m 700 "$0/data" "$0/run"`, dir, owner()).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return dir, err
}

func TestMain(m *testing.M) {
	postgres.Isolate()
	flag.Parse()
	flag.Set("test.parallel", "4") // they wait most of the time
	code := m.Run()
	for _, dir := range dirs {
		os.RemoveAll(dir)
	}
	postgres.Remove()
	os.Exit(code)
}

// template is the data of a server that solevip has set up, made once.
var template = sync.OnceValues(func() (string, error) {
	dir, err := newDir()
	if err != nil {
		return "", err
	}
	bin, err := programs()
	if err != nil {
		return "", err
	}
	port, err := ports.Reserve()
	if err != nil {
		return "", err
	}
	initdb := exec.Command("setpriv", "--reuid="+owner(), "--regid="+owner(), "--init-groups", bin+"/initdb", "-D", dir+"/data", "--auth=peer", "--no-sync", "--wal-segsize=1")
	initdb.Dir = "/"
	if out, err := initdb.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	access := "local all app trust\nlocal all,replication all peer\n"
	if err := errors.Join(os.WriteFile(dir+"/data/pg_hba.conf", []byte(access), 0o600), furnish(dir, bin, port)); err != nil {
		return "", err
	}
	s, err := New(Options{Socket: dir + "/run", Data: dir + "/data", Port: port, Control: dir + "/control", Programs: bin})
	if err != nil {
		return "", err
	}
	defer s.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := s.Start(ctx, database.Primary); err != nil {
		log, _ := os.ReadFile(dir + "/log")
		return "", fmt.Errorf("%w: %s", err, log)
	}
	if _, err := s.CatchUp(ctx); err != nil {
		return "", err
	}
	if err := s.Promote(ctx, false); err != nil {
		return "", err
	}
	steps, err := s.Setup(ctx, database.Plan{Group: "shop", Data: true})
	for _, step := range steps {
		setupSteps = append(setupSteps, step.Text)
		if err == nil {
			err = step.Do(ctx)
		}
	}
	if err != nil {
		log, _ := os.ReadFile(dir + "/log")
		return "", fmt.Errorf("%w: %s", err, log)
	}
	err = s.conns.with(func(c *session, ctx context.Context) error {
		s.replication.dropIdleSlots(ctx, c) // copies of these data are new servers
		return c.Do(ctx, "CREATE ROLE app LOGIN", "CREATE TABLE public.orders (id bigint PRIMARY KEY, who text)", "GRANT ALL ON public.orders TO app")
	})(ctx)
	return dir, errors.Join(err, s.process.Shutdown(ctx))
})

var setupSteps []string

// furnish writes a server's settings, and the program that starts it.
func furnish(dir, bin string, port uint16, more ...string) error {
	settings := fmt.Sprintf("listen_addresses = '127.0.0.1'\nport = %d\nunix_socket_directories = '%s/run'\nshared_buffers = 16MB\n"+
		"wal_keep_size = 64MB\nmax_wal_size = 32MB\nautovacuum = off\nfsync = off\ndynamic_shared_memory_type = mmap\n%s\n", port, dir, strings.Join(more, "\n"))
	control := fmt.Sprintf("#!/bin/sh\ncd /\nsetsid setpriv --reuid=%[1]s --regid=%[1]s --init-groups %[2]s/postgres -D %[3]s/data >>%[3]s/log 2>&1 </dev/null &\n", owner(), bin, dir)
	return errors.Join(os.WriteFile(dir+"/data/postgresql.conf", []byte(settings), 0o600), local.ChownLike(dir+"/data", dir+"/run"), writeProgram(dir+"/control", control))
}

// writeProgram holds ForkLock: a child that another test forks now would keep the file busy.
func writeProgram(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o700)
}

func newNode(t *testing.T, name string, more ...string) *node {
	t.Helper()
	need.OtherUsers(t)
	bin, err := programs()
	need.Available(t, err)
	from, err := template()
	must(t, err)
	dir, err := newDir()
	must(t, err)
	if out, err := exec.Command("cp", "-a", from+"/data/.", dir+"/data").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	port, err := ports.Reserve()
	must(t, err)
	must(t, furnish(dir, bin, port, more...))
	s, err := New(Options{Socket: dir + "/run", Data: dir + "/data", Port: port, Control: dir + "/control", Log: slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", name)})
	must(t, err)
	must(t, s.pg.autoconf().Configure(autoconf.Set("fsync", "off"), autoconf.Set("listen_addresses", "127.0.0.1")))
	n := &node{s, t, name, dir, dbstate.Peer{Node: name, Address: netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)}, new(drivertest.Upkeep)}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(dir + "/log")
			t.Logf("log of %s:\n%s", name, log[max(0, len(log)-4000):])
		}
		n.Stop()
		n.Kill(context.Background())
		os.RemoveAll(dir)
	})
	return n
}

func (n *node) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(n.t.Context()), patience)
	n.t.Cleanup(cancel)
	return ctx
}

// must ends the test unless a step succeeded.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a server and opens it, as the keeper does.
func (n *node) promote() {
	n.t.Helper()
	must(n.t, n.Start(n.ctx(), database.Primary))
	n.takeOver()
}

// takeOver opens a standby with all that it has.
func (n *node) takeOver() {
	n.t.Helper()
	_, err := n.CatchUp(n.ctx())
	must(n.t, err)
	must(n.t, n.Promote(n.ctx(), false))
}

// newServers are a writer and a standby that has connected as its partner.
func newServers(t *testing.T, more ...string) (a, b *node) {
	t.Helper()
	t.Parallel()
	a, b = newNode(t, "a", more...), newNode(t, "b", more...)
	a.promote()
	must(t, b.Start(b.ctx(), database.Replica))
	must(t, b.Follow(b.ctx(), a.peer, true))
	return a, b
}

// newPair is a writer and its partner.
func newPair(t *testing.T, more ...string) (a, b *node) {
	t.Helper()
	a, b = newServers(t, more...)
	must(t, a.EnableSync(a.ctx(), b.peer))
	return a, b
}

// do runs statements as the server's user, on one connection.
func (n *node) do(statements ...string) {
	n.t.Helper()
	must(n.t, n.conns.with(func(c *session, ctx context.Context) error { return c.Do(ctx, statements...) })(n.ctx()))
}

// get returns the answer to a question that has one, called x.
func (n *node) get(query string) (out string) {
	n.t.Helper()
	must(n.t, n.conns.with(func(c *session, ctx context.Context) error {
		r, err := c.Row(ctx, "SELECT ("+query+")::text AS x")
		out = r["x"]
		return err
	})(n.ctx()))
	return out
}

func (n *node) major() int { return n.pg.data().Major() }

func (n *node) await(what string, is func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			n.t.Fatalf("%s: not within %v: %s", n.name, patience, what)
		}
	}
}

// client is a connection as an ordinary user.
func (n *node) client(ctx context.Context) (*pgconn.PgConn, error) {
	return pgconn.Connect(ctx, fmt.Sprintf("host=%s port=%d user=app dbname=postgres", n.pg.o.Socket, n.pg.o.Port))
}

// customers insert rows on a server, and remember which were acknowledged.
type customers struct {
	n     *node
	end   context.CancelFunc
	done  sync.WaitGroup
	mu    sync.Mutex
	acked []int64
}

var lastOrder atomic.Int64

func (n *node) shop(count int) *customers {
	ctx, end := context.WithCancel(n.t.Context())
	s := &customers{n: n, end: end}
	for range count {
		s.done.Go(func() {
			for ctx.Err() == nil {
				if c, err := n.client(ctx); err == nil {
					s.buy(ctx, c)
					brief, cancel := context.WithTimeout(context.Background(), pause) // its server may wait for a partner
					c.Close(brief)
					cancel()
				}
				time.Sleep(pause)
			}
		})
	}
	n.t.Cleanup(s.stop)
	return s
}

func (s *customers) buy(ctx context.Context, c *pgconn.PgConn) {
	for ctx.Err() == nil {
		id := lastOrder.Add(1)
		if _, err := c.Exec(ctx, fmt.Sprintf("INSERT INTO orders VALUES (%d, '%s')", id, s.n.name)).ReadAll(); err != nil {
			return
		}
		s.mu.Lock()
		s.acked = append(s.acked, id)
		s.mu.Unlock()
		time.Sleep(2 * time.Millisecond) // other tests need the processor, too
	}
}

func (s *customers) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acked)
}

// more waits for so many more acknowledged orders.
func (s *customers) more(count int) {
	s.n.t.Helper()
	from := s.count()
	s.n.await("orders are acknowledged", func() bool { return s.count() >= from+count })
}

func (s *customers) stop() { s.end(); s.done.Wait() }

// has fails unless a server has every acknowledged order.
func (n *node) has(s *customers) {
	n.t.Helper()
	s.stop()
	there := map[string]bool{}
	for id := range strings.SplitSeq(n.get("SELECT string_agg(id::text, ' ') FROM public.orders"), " ") {
		there[id] = true
	}
	lost := slices.DeleteFunc(slices.Clone(s.acked), func(id int64) bool { return there[fmt.Sprint(id)] })
	if len(lost) > 0 || len(s.acked) == 0 {
		n.t.Fatalf("%s lacks %d of %d acknowledged orders: %v", n.name, len(lost), len(s.acked), lost[:min(len(lost), 10)])
	}
	n.t.Logf("%s has all %d acknowledged orders", n.name, len(s.acked))
}
