package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
	"github.com/solevip/solevip/test/kit/tier"
)

// patience is for what must happen, on a busy machine too.
const patience = 5 * time.Minute

// workshop has the programs, and the directories of all servers.
var workshop string

func TestMain(m *testing.M) {
	var err error
	if workshop, err = os.MkdirTemp("/tmp", "my"); err != nil { // a socket's path must be short
		panic(err)
	}
	defer os.RemoveAll(workshop)
	m.Run()
}

// node is one real server, and its adapter.
type node struct {
	*Server
	o          *Options
	db         connections
	files      dataDir
	upkeep     drivertest.Upkeep
	noEviction atomic.Bool  // makes Evict tasks fail
	recorded   atomic.Int32 // counts the RecordEvents tasks that have ended

	t    *testing.T
	ctx  context.Context
	dir  string
	peer dbstate.Peer
}

var nodes atomic.Uint32

// newNode has settings, but no data yet.
func newNode(t *testing.T, settings string) *node {
	id := nodes.Add(1)
	n := &node{t: t, dir: fmt.Sprintf("%s/%d", workshop, id)}
	port, err := ports.Reserve()
	must(t, err)
	at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)
	n.peer = dbstate.Peer{Node: fmt.Sprint("db", id), Address: at}
	must(t, os.MkdirAll(n.dir+"/conf.d", 0o700))
	must(t, os.Mkdir(n.dir+"/logs", 0o700))
	n.write("my.cnf", fmt.Sprintf("[mysqld]\n%sdatadir = DIR/data\ntmpdir = DIR\nsocket = DIR/sock\npid_file = DIR/pid\nskip_name_resolve\n"+
		"bind_address = %s\nport = %d\nserver_id = %d\n%s\n!includedir DIR/conf.d\n", mysqld.Small, at.Addr(), at.Port(), id+1, settings))
	// It ignores the options of a start, as a unit does: the persisted settings must suffice.
	n.write("control", `#!/bin/sh
[ $1 = start ] || { kill $(cat DIR/pid); exit; }
rm -f DIR/sock.lock
setsid mysqld --defaults-file=DIR/my.cnf >>DIR/log 2>&1 </dev/null &
`)
	n.Server, err = New(Options{Socket: n.dir + "/sock", Data: n.dir + "/data", Port: at.Port(), Control: n.dir + "/control",
		Settings: n.dir + "/conf.d/solevip.cnf", Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	must(t, err)
	n.o, n.db, n.files = n.probe.o, n.probe.db, n.probe.files
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	n.ctx = ctx
	t.Cleanup(func() {
		cancel()
		n.Kill(context.Background())
		n.upkeep.Stop()
		n.Stop()
		if log, _ := os.ReadFile(n.dir + "/log"); t.Failed() {
			t.Logf("log of %s:\n%s", n.peer.Node, log[max(0, len(log)-2000):])
		}
		os.RemoveAll(n.dir)
	})
	return n
}

// write holds ForkLock: a program that another test forks now would keep the file busy.
func (n *node) write(name, text string) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	must(n.t, os.WriteFile(n.dir+"/"+name, []byte(strings.ReplaceAll(text, "DIR", n.dir)), 0o700))
}

var makeTemplate sync.Once

// template returns the data of a server that was installed, filled, and set up.
func template(t *testing.T) string {
	_, err := mysqld.Root()
	need.Available(t, err)
	makeTemplate.Do(func() {
		must(t, mysqld.Install(workshop+"/bin"))
		n := newNode(t, "skip_networking\ngtid_mode = OFF\nenforce_gtid_consistency = OFF\nsync_binlog = 0\nlog_bin = DIR/logs/bin")
		must(t, mysqld.Initialize(n.o.Data))
		must(t, n.Start(n.ctx, database.Primary))
		n.do("CREATE USER app@localhost", "CREATE DATABASE shop", "GRANT ALL ON shop.* TO app@localhost",
			"CREATE TABLE shop.orders (id INT PRIMARY KEY, note LONGTEXT)")
		n.setUp()
		must(t, n.host.Stop(n.ctx))
		must(t, errors.Join(os.Remove(n.o.Data+"/auto.cnf"), os.Remove(n.o.Data+"/"+indexNote), os.Rename(n.o.Data, workshop+"/template")))
	})
	return workshop + "/template"
}

// setUp does what db init does. Afterwards the server is still open, and nothing is left to do.
func (n *node) setUp() {
	plan := database.Plan{Group: "orders", Data: true}
	steps, err := n.Setup(n.ctx, plan)
	must(n.t, err)
	for _, step := range steps {
		n.t.Log(step.Text)
		must(n.t, step.Do(n.ctx))
	}
	if again, err := n.Setup(n.ctx, plan); err != nil || len(again) > 0 || !n.check().Writable {
		n.t.Fatalf("after the setup: %v, %v, %+v", again, err, n.check())
	}
}

// newServer runs, closed, with the data of the template.
func newServer(t *testing.T, settings string) *node {
	from := template(t)
	n := newNode(t, settings)
	must(t, os.CopyFS(n.o.Data, os.DirFS(from)))
	n.start()
	return n
}

// newPair is a primary, its standby, and the link by which that receives.
func newPair(t *testing.T, settings string) (a, b *node, l *link) {
	t.Parallel()
	a, b = newServer(t, settings), newServer(t, settings)
	must(t, a.Promote(a.ctx, false))
	return a, b, a.pairWith(b)
}

// pairWith also waits for the primary's own background write, so that tests can count commits.
func (n *node) pairWith(standby *node) *link {
	n.t.Helper()
	l := n.link()
	must(n.t, standby.Follow(n.ctx, l.peer, true))
	n.check()
	must(n.t, n.upkeep.EnableSync(func() error { return n.EnableSync(n.ctx, standby.peer) }))
	recorded := n.recorded.Load()
	n.await("the standby answers", func() bool { return len(n.check().Answering) == 1 })
	n.await("the events are recorded", func() bool { n.check(); return n.recorded.Load() > recorded })
	return l
}

func (n *node) Upkeep(ctx context.Context, task dbstate.Task) error {
	if task == dbstate.Evict && n.noEviction.Load() {
		return errors.New("the test postpones the eviction")
	}
	if task == dbstate.RecordEvents {
		defer n.recorded.Add(1)
	}
	return n.Server.Upkeep(ctx, task)
}

// Demote first ends the running tasks, as the keeper does.
func (n *node) Demote(ctx context.Context, patient bool) error {
	n.upkeep.Stop()
	return n.Server.Demote(ctx, patient)
}

func (n *node) start() {
	n.t.Helper()
	must(n.t, n.Start(n.ctx, database.Replica))
	if s := n.check(); s.Writable || s.Connected || s.Applying {
		n.t.Fatalf("it writes or replicates after a start: %+v", s)
	}
}

// takeOver opens a replica, and returns the position at which it began.
func (n *node) takeOver() string {
	n.t.Helper()
	state, err := n.CatchUp(n.ctx)
	must(n.t, err)
	must(n.t, n.Promote(n.ctx, false))
	return state.Position
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, says string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Fatalf("got %v, want an error with %q", err, says)
	}
}

// tellsRoot wants extra transactions whose data are in the private text alone.
func tellsRoot(t *testing.T, err error, data string) {
	t.Helper()
	errant, is := errors.AsType[*database.Errant](err)
	if !is {
		t.Fatalf("got %v, want extra transactions", err)
	}
	if strings.Contains(err.Error(), data) || !strings.Contains(errant.Rows.Reveal(), data) {
		t.Fatalf("got %v, and for root %q; want %q for root alone", err, errant.Rows.Reveal(), data)
	}
}

func (n *node) do(statements ...string) {
	n.t.Helper()
	must(n.t, n.db.with(n.ctx, func(c session, _ facts) error { return c.Do(n.ctx, statements...) }))
}

func (n *node) get(query string) (out string) {
	n.t.Helper()
	must(n.t, n.db.with(n.ctx, func(c session, _ facts) (err error) {
		out, err = c.value(n.ctx, "("+query+")")
		return err
	}))
	return out
}

func (n *node) orders() string { return n.get("SELECT GROUP_CONCAT(id ORDER BY id) FROM shop.orders") }

func (n *node) has(orders string) {
	n.t.Helper()
	if got := n.orders(); got != orders {
		n.t.Fatalf("%s has the orders %q, want %q", n.peer.Node, got, orders)
	}
}

// check returns the server's state, and retries until a check is complete.
func (n *node) check() (s dbstate.State) {
	n.t.Helper()
	n.await("it answers", func() bool {
		s = n.upkeep.Check(n.ctx, n)
		return s.Up && !strings.Contains(fmt.Sprint(s.Problems), "could not be read completely")
	})
	return s
}

func (n *node) await(what string, is func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.t.Fatalf("%s: not within %v: %s; %+v", n.peer.Node, patience, what, n.Check(n.ctx))
		}
	}
}

// send runs a statement as a client, and delivers how it ended.
func (n *node) send(user, statement string) <-chan error {
	c := driver.NewConfig()
	c.User, c.Net, c.Addr, c.Logger = user, "unix", n.o.Socket, &driver.NopLogger{}
	connector, err := driver.NewConnector(c)
	must(n.t, err)
	ended := make(chan error, 1)
	go func() {
		db := sql.OpenDB(connector)
		defer db.Close()
		_, err := db.ExecContext(n.ctx, statement)
		ended <- err
	}()
	return ended
}

func (n *node) order(id int) <-chan error {
	return n.send("app", fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, '')", id))
}

func (n *node) awaitWaiting(commits int) {
	n.t.Helper()
	n.await("commits wait", func() bool { return n.check().Waiting >= commits })
}

// link is a cable to a server. Each direction passes so many more bytes, and loses the rest.
type link struct {
	peer     dbstate.Peer
	to, from atomic.Int64
}

func (l *link) heal() {
	l.to.Store(math.MaxInt64)
	l.from.Store(math.MaxInt64)
}

func (n *node) link() *link { return n.linkFrom("127.0.0.1") }

// linkFrom arrives at the server from an address.
func (n *node) linkFrom(address string) *link {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(n.t, err)
	n.t.Cleanup(func() { listener.Close() })
	l := &link{peer: dbstate.Peer{Node: n.peer.Node, Address: netip.MustParseAddrPort(listener.Addr().String())}}
	l.heal()
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			out, err := dialer.Dial("tcp", n.peer.Address.String())
			if err != nil {
				in.Close()
				continue
			}
			go carry(out, in, &l.to)
			go carry(in, out, &l.from)
		}
	}()
	return l
}

func carry(to, from net.Conn, budget *atomic.Int64) {
	defer to.Close()
	b := make([]byte, 4096)
	for n, err := from.Read(b); err == nil; n, err = from.Read(b) {
		if budget.Add(int64(-n)) >= 0 {
			to.Write(b[:n])
		}
	}
}

// TestStartingReadOnlyIsTakenBack: it is the last step of a setup, and can be undone.
func TestStartingReadOnlyIsTakenBack(t *testing.T) {
	tier.Lab(t)
	a := newServer(t, "")
	must(t, a.Promote(a.ctx, false))
	a.setUp() // the template has no option files
	a.do("RESET PERSIST read_only", "RESET PERSIST super_read_only")
	steps, err := a.Setup(a.ctx, database.Plan{Group: "orders", Data: true})
	must(t, err)
	last := steps[len(steps)-1]
	for _, row := range []struct {
		do   func(context.Context) error
		want int
	}{{last.Do, 0}, {last.Undo, 2}} {
		must(t, row.do(a.ctx))
		must(t, a.db.with(a.ctx, func(c session, _ facts) error {
			missing, err := c.missingAtStart(a.ctx)
			if len(missing) != row.want {
				t.Errorf("after %q: %v", last.Text, missing)
			}
			return err
		}))
	}
	if contents, err := a.Contents(a.ctx); err != nil || len(contents) != 1 || contents[0].Name != "shop" {
		t.Errorf("contents: %v, %v", contents, err)
	}
	if cautions, err := a.Cautions(a.ctx, database.Plan{Data: true}); err != nil || len(cautions) > 0 {
		t.Errorf("cautions: %v, %v", cautions, err)
	}
}
