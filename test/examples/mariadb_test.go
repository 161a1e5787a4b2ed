//go:build linux

package examples_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
	"github.com/solevip/solevip/test/kit/tier"
)

// pair is two servers that replicate from each other, each through a link that can be cut, and the
// hook that decides which of them takes writes.
type pair struct {
	t     *testing.T
	kind  kind
	dir   string
	epoch int
	nodes map[string]*server
}

// kind is what MariaDB and MySQL have different names for.
type kind struct {
	hook      string
	client    string // a folder with the client, if it isn't in the PATH
	install   func(data string) error
	start     []string
	user      string // for replication
	follow    string // with a port
	slowly    string // makes a receiver pause long between two attempts
	connected string // the field of the replica's status
}

type server struct {
	name    string
	id      int
	port    int
	link    *link // what the other server's receiver connects to
	options []string
	cmd     *exec.Cmd
	ended   chan struct{}
	db      *sql.DB
}

// patience is for what must happen, on a busy machine too.
const patience = 60 * time.Second

func newMariaDB(t *testing.T, options ...string) *pair {
	t.Helper()
	need.Programs(t, "mariadbd", "mariadb", "mariadb-install-db")
	dir, err := os.MkdirTemp("/tmp", "db") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	return newPair(t, dir, kind{
		hook:    "../../packaging/examples/mariadb.sh",
		install: func(data string) error { return mariadbd.Initialize(data) },
		start:   []string{"mariadbd", "--no-defaults", "--gtid-strict-mode", "--read-only"},
		user:    "CREATE USER copy@'127.0.0.1' IDENTIFIED BY 'copy'",
		follow: "CHANGE MASTER TO master_host = '127.0.0.1', master_port = %d, master_user = 'copy', master_password = 'copy', " +
			"master_use_gtid = slave_pos, master_connect_retry = 1",
		slowly:    "CHANGE MASTER TO master_connect_retry = 60",
		connected: "Slave_IO_Running",
	}, options)
}

func newPair(t *testing.T, dir string, k kind, options []string) *pair {
	t.Helper()
	p := &pair{t: t, dir: dir, kind: k, nodes: map[string]*server{}}
	t.Cleanup(func() {
		for _, s := range p.nodes {
			s.db.Close()
			s.link.cut()
			s.kill()
		}
		os.RemoveAll(dir)
	})
	if err := k.install(filepath.Join(dir, "a")); err != nil {
		t.Fatal(err)
	}
	p.run("cp", "-a", filepath.Join(dir, "a"), filepath.Join(dir, "b"))
	os.Remove(filepath.Join(dir, "b", "auto.cnf")) // MySQL's name of a server
	for i, name := range []string{"a", "b"} {
		s := &server{name: name, id: i + 1, port: freePort(t), options: options}
		s.link = newLink(t, s.port)
		p.nodes[name] = s
	}
	p.boot("a", "b")
	for name := range p.nodes {
		p.unlogged(name, k.user, "GRANT REPLICATION SLAVE ON *.* TO copy@'127.0.0.1'", "CREATE USER app@localhost", "GRANT ALL ON shop.* TO app@localhost",
			"CREATE DATABASE shop", "CREATE TABLE shop.orders (id BIGINT PRIMARY KEY) ENGINE=InnoDB")
	}
	for name := range p.nodes {
		p.do(name, fmt.Sprintf(k.follow, p.nodes[other(name)].link.at), "START REPLICA")
	}
	for name := range p.nodes {
		p.await(name+" follows", func() bool { return p.connected(name) })
	}
	return p
}

func other(name string) string { return map[string]string{"a": "b", "b": "a"}[name] }

// listen waits for a port that was just closed: a child that another test forks holds it for a moment.
func listen(t *testing.T, port int) net.Listener {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			return l
		}
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func freePort(t *testing.T) int {
	port, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return int(port)
}

func (p *pair) run(command ...string) {
	p.t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
}

func (p *pair) socket(name string) string { return filepath.Join(p.dir, name+".sock") }

// boot starts servers, read-only, as their machines' boot would.
func (p *pair) boot(names ...string) {
	p.t.Helper()
	for _, name := range names {
		p.start(name)
	}
	for _, name := range names {
		p.await(name+" answers", func() bool { return p.nodes[name].db.Ping() == nil })
	}
}

func (p *pair) start(name string) {
	p.t.Helper()
	s := p.nodes[name]
	log, err := os.OpenFile(filepath.Join(p.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	defer log.Close()
	data := filepath.Join(p.dir, name)
	command := slices.Concat(p.kind.start, []string{"--user=root", "--datadir=" + data, "--tmpdir=" + data, "--socket=" + p.socket(name),
		"--pid-file=" + filepath.Join(p.dir, name+".pid"), "--bind-address=127.0.0.1", "--port=" + strconv.Itoa(s.port), "--server-id=" + strconv.Itoa(s.id),
		"--log-bin=binlog", "--log-slave-updates", "--skip-name-resolve", "--innodb-buffer-pool-size=32M", "--innodb-flush-log-at-trx-commit=2"}, s.options)
	s.cmd = exec.Command(command[0], command[1:]...)
	s.cmd.Stdout, s.cmd.Stderr = log, log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := s.cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	s.ended = make(chan struct{})
	go func(cmd *exec.Cmd, ended chan struct{}) { cmd.Wait(); close(ended) }(s.cmd, s.ended)
	s.db = p.connect(name, "root", 4)
}

func (s *server) kill() {
	s.cmd.Process.Kill()
	<-s.ended
}

func (p *pair) connect(name, user string, most int) *sql.DB {
	p.t.Helper()
	c := mysql.NewConfig()
	c.User, c.Net, c.Addr, c.Logger, c.InterpolateParams = user, "unix", p.socket(name), &mysql.NopLogger{}, true
	connector, err := mysql.NewConnector(c)
	if err != nil {
		p.t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(most)
	db.SetMaxIdleConns(most)
	return db
}

func (p *pair) await(what string, is func() bool) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			p.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// do runs statements on one connection.
func (p *pair) do(name string, statements ...string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	conn, err := p.nodes[name].db.Conn(ctx)
	if err != nil {
		p.t.Fatal(err)
	}
	defer conn.Close()
	for _, s := range statements {
		if _, err := conn.ExecContext(ctx, s); err != nil {
			p.t.Fatalf("%s on %s: %v", s, name, err)
		}
	}
}

// ask returns the first column of the first row; "" without one, and the error's text when it fails.
func (p *pair) ask(name, query string) string {
	var out sql.NullString
	if err := p.nodes[name].db.QueryRow(query).Scan(&out); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err.Error()
	}
	return out.String
}

// unlogged runs statements that are not replicated, on a server that may be closed.
func (p *pair) unlogged(name string, statements ...string) {
	p.t.Helper()
	closed := p.ask(name, "SELECT @@global.read_only")
	p.do(name, slices.Concat([]string{"SET GLOBAL read_only = OFF", "SET sql_log_bin = 0"}, statements,
		[]string{"SET sql_log_bin = 1", "SET GLOBAL read_only = " + closed})...)
}

// connected reports whether a server's receiver is.
func (p *pair) connected(name string) bool {
	rows, err := p.nodes[name].db.Query("SHOW REPLICA STATUS")
	if err != nil {
		return false
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	values := make([]sql.NullString, len(columns))
	into := make([]any, len(columns))
	for i := range values {
		into[i] = &values[i]
	}
	return rows.Next() && rows.Scan(into...) == nil && values[slices.Index(columns, p.kind.connected)].String == "Yes"
}

// call runs a stage of the hook on a node, at the current epoch, with more in its environment.
func (p *pair) call(name, stage string, env ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := p.hook(ctx, name, stage, env...)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	p.t.Logf("%s %s at epoch %d %v: %v after %v %s", stage, name, p.epoch, env, err, time.Since(began).Round(time.Millisecond), out)
	return string(out), err
}

// hook is a stage that dies with all that it started when its context ends, as at the daemon's time-out.
func (p *pair) hook(ctx context.Context, name, stage string, env ...string) *exec.Cmd {
	user := "root"
	if i := slices.Index(env, "USER=nobody"); i >= 0 {
		user = "nobody"
	}
	cmd := exec.CommandContext(ctx, p.kind.hook, stage, "--no-defaults", "--user="+user, "--socket="+p.socket(name))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Env = append([]string{"PATH=" + p.kind.client + ":" + os.Getenv("PATH"), "SOLEVIP_HOOK_FILES=" + filepath.Join(p.dir, "run"), "SOLEVIP_GROUP=db", "SOLEVIP_NODE=" + name,
		"SOLEVIP_EPOCH=" + strconv.Itoa(p.epoch), "PATIENCE=10"}, env...)
	return cmd
}

// file is one that the hook keeps about a node.
func (p *pair) file(name, what string) string {
	return filepath.Join(p.dir, "run", "db."+name+"."+what)
}

// timesOut is a promotion at the next epoch that can't succeed, and is cut off a while after it has begun.
func (p *pair) timesOut(name, evidence string, after time.Duration) {
	p.t.Helper()
	p.epoch++
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	cmd := p.hook(ctx, name, "promote", "SOLEVIP_PREVIOUS="+other(name), "SOLEVIP_EVIDENCE="+evidence)
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.await("the promotion begins", func() bool { tries, _ := os.ReadFile(p.file(name, "tries")); return len(tries) > 0 })
	time.Sleep(after)
	cancel()
	if cmd.Wait() == nil || p.open(name) {
		p.t.Fatalf("%s was promoted", name)
	}
}

// promote is a promotion at the next epoch, with what the ledger says about the former holder.
func (p *pair) promote(name, evidence string, env ...string) (string, error) {
	p.epoch++
	return p.call(name, "promote", append(env, "SOLEVIP_PREVIOUS="+other(name), "SOLEVIP_EVIDENCE="+evidence)...)
}

func (p *pair) open(name string) bool { return p.ask(name, "SELECT @@global.read_only") == "0" }

// must fails the test unless a stage succeeded.
func (p *pair) must(_ string, err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// link is a way to a port that can be cut. While its gate is locked, nothing comes back.
type link struct {
	gate     sync.Mutex
	delay    atomic.Int64 // of each answer, in nanoseconds
	to       int
	mu       sync.Mutex
	at       int
	listener net.Listener
	conns    []net.Conn
}

func newLink(t *testing.T, to int) *link {
	l := &link{to: to, at: freePort(t)} // nobody else gets it while the link is cut
	l.mend(t)
	return l
}

func (l *link) mend(t *testing.T) {
	listener := listen(t, l.at)
	l.listener = listener
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", l.to))
			if err != nil {
				in.Close()
				continue
			}
			l.mu.Lock()
			l.conns = append(l.conns, in, out)
			l.mu.Unlock()
			go func() { io.Copy(out, in); out.Close(); in.Close() }()
			go func() { io.Copy(gated{in, l}, out); out.Close(); in.Close() }()
		}
	}()
}

type gated struct {
	io.Writer
	link *link
}

func (g gated) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(g.link.delay.Load()))
	g.link.gate.Lock()
	defer g.link.gate.Unlock()
	return g.Writer.Write(b)
}

// cut has connections refused.
func (l *link) cut() {
	l.listener.Close()
	l.end()
}

// hush has nobody answer them.
func (l *link) hush(t *testing.T) {
	l.listener.Close()
	l.listener = listen(t, l.at)
	l.end()
}

func (l *link) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		c.Close()
	}
	l.conns = nil
}

// shoppers insert orders wherever they are taken, and remember which were acknowledged.
type shoppers struct {
	stop  context.CancelFunc
	done  sync.WaitGroup
	mu    sync.Mutex
	acked []int64
	next  atomic.Int64
}

func (p *pair) shop(n int) *shoppers {
	ctx, stop := context.WithCancel(p.t.Context())
	s := &shoppers{stop: stop}
	for range n {
		s.done.Go(func() {
			dbs := []*sql.DB{p.connect("a", "app", 1), p.connect("b", "app", 1)}
			defer dbs[0].Close()
			defer dbs[1].Close()
			for i := 0; ctx.Err() == nil; {
				id := s.next.Add(1)
				if _, err := dbs[i].ExecContext(ctx, "INSERT INTO shop.orders VALUES (?)", id); err != nil {
					i = 1 - i
					time.Sleep(5 * time.Millisecond) // a client's own pause
					continue
				}
				s.mu.Lock()
				s.acked = append(s.acked, id)
				s.mu.Unlock()
			}
		})
	}
	return s
}

func (s *shoppers) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.acked)
}

// lost ends the shopping and counts acknowledged orders that a server lacks.
func (p *pair) lost(s *shoppers, name string) int {
	p.t.Helper()
	s.stop()
	s.done.Wait()
	rows, err := p.nodes[name].db.Query("SELECT id FROM shop.orders")
	if err != nil {
		p.t.Fatal(err)
	}
	defer rows.Close()
	have := map[int64]bool{}
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			p.t.Fatal(err)
		}
		have[id] = true
	}
	lost := 0
	for _, id := range s.acked {
		if !have[id] {
			lost++
		}
	}
	p.t.Logf("%d orders acknowledged, %d lost", len(s.acked), lost)
	return lost
}

func TestMariaDB(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newMariaDB(t, "--rpl-semi-sync-master-enabled=ON", "--rpl-semi-sync-slave-enabled=ON", "--rpl-semi-sync-master-wait-point=AFTER_SYNC",
		"--rpl-semi-sync-master-timeout=31536000000", "--slave-parallel-threads=4")
	p.story("SET GLOBAL rpl_semi_sync_slave_enabled = OFF", "SET GLOBAL rpl_semi_sync_master_enabled = OFF")
}

// From MariaDB 12 on, read_only is a word. A wrapper of the client makes an older server answer so.
func TestMariaDBWhoseReadOnlyIsAWord(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	p := newMariaDB(t)
	client, err := exec.LookPath("mariadb")
	if err != nil {
		t.Fatal(err)
	}
	p.kind.client = t.TempDir()
	wrapper := `#!/bin/sh
sed "s/@@global.read_only/IF(CONCAT(&) IN ('0', 'OFF'), 'OFF', 'ON')/g" | ` + client + ` "$@"`
	p.run("sh", "-c", `printf '%s\n' "$1" >"$0" && chmod +x "$0"`, filepath.Join(p.kind.client, "mariadb"), wrapper)
	p.switchover()
	p.must(p.call("a", "check"))
}

// story is what befalls a pair. It begins with both roles of semi-sync in both files, and a wait that never ends.
func (p *pair) story(semisyncOff ...string) {
	p.t.Helper()
	p.switchover()
	p.crash()
	p.do("b", semisyncOff...) // while no receiver runs that began with it
	p.nodes["a"].options, p.nodes["b"].options = nil, nil
	p.boot("a")
	p.await("the former primary follows", func() bool { return p.connected("a") })
	p.must(p.call("b", "demote"))
	p.must(p.promote("a", "released"))
	p.late()
	p.stillConnecting()
	p.withoutItsPrimary()
	p.must(p.call("a", "demote"))
	p.must(p.promote("a", "released")) // the other one held the group meanwhile, and its attempt failed
	p.do("b", "STOP REPLICA", p.kind.slowly, "START REPLICA")
	p.await("the replica follows", func() bool { return p.connected("b") })
	p.cannotBeAsked()
	// The primary was down and is up again, and the replica's receiver is in a long pause between two attempts.
	order := p.order("a")
	p.must(p.call("a", "demote"))
	p.must(p.promote("b", "released"))
	if got := p.ask("b", "SELECT MAX(id) FROM shop.orders"); got != order {
		p.t.Errorf("the last order is %s, not %s", got, order)
	}
	// A person decides that a replica without its primary is better than none.
	p.do("a", "STOP REPLICA IO_THREAD")
	if err := os.WriteFile(p.file("a", "accept-loss"), nil, 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.must(p.promote("a", "power-off-verified"))
}

// switchover moves the primary while orders are taken.
func (p *pair) switchover() {
	p.t.Helper()
	p.must(p.promote("a", ""))
	s, at := p.shop(4), "a"
	for range 2 {
		before := s.count()
		p.await("orders", func() bool { return s.count() > before+300 })
		p.must(p.call(at, "demote"))
		at = other(at)
		p.must(p.promote(at, "released"))
	}
	if n := p.lost(s, at); n > 0 {
		p.t.Errorf("%d acknowledged orders are lost by a switchover", n)
	}
}

// order commits one on a server, and returns its number.
func (p *pair) order(name string) string {
	p.t.Helper()
	p.do(name, "INSERT INTO shop.orders SELECT MAX(id) + 1 FROM shop.orders")
	return p.ask(name, "SELECT MAX(id) FROM shop.orders")
}

// stillConnecting: a switchover soon after the last one finds the receiver between its login and the first event.
func (p *pair) stillConnecting() {
	p.t.Helper()
	p.do("b", "STOP REPLICA IO_THREAD")
	order := p.order("a")
	p.must(p.call("a", "demote"))
	p.nodes["a"].link.delay.Store(int64(50 * time.Millisecond))
	p.do("b", "START REPLICA IO_THREAD")
	p.must(p.promote("b", "released"))
	p.nodes["a"].link.delay.Store(0)
	if got := p.ask("b", "SELECT MAX(id) FROM shop.orders"); got != order {
		p.t.Errorf("the last order is %s, not %s", got, order)
	}
	p.must(p.call("b", "demote"))
	p.must(p.promote("a", "released"))
}

// late: at a switchover the replica waits for what is still on its way.
func (p *pair) late() {
	p.t.Helper()
	p.nodes["a"].link.gate.Lock()
	order := p.order("a")
	p.must(p.call("a", "demote"))
	done := make(chan error)
	go func() { _, err := p.promote("b", "released"); done <- err }()
	select {
	case err := <-done:
		p.nodes["a"].link.gate.Unlock()
		p.t.Errorf("the replica did not wait for order %s: %v", order, err)
	case <-time.After(time.Second):
		p.nodes["a"].link.gate.Unlock()
		p.must("", <-done)
	}
	if got := p.ask("b", "SELECT MAX(id) FROM shop.orders"); got != order {
		p.t.Errorf("the last order is %s, not %s", got, order)
	}
	p.must(p.call("b", "demote"))
	p.must(p.promote("a", "released"))
}

// withoutItsPrimary: a replica that got nothing since long before the primary died is not opened, whatever the reason. Nor is it at
// a switchover, and then the former primary can be opened again.
func (p *pair) withoutItsPrimary() {
	p.t.Helper()
	primary := p.nodes["a"].link
	forgotten := p.file("b", "accept-loss")
	if err := errors.Join(os.WriteFile(forgotten, nil, 0o600), os.Chtimes(forgotten, time.Time{}, time.Now().Add(-2*time.Hour))); err != nil {
		p.t.Fatal(err)
	}
	for _, broken := range []struct {
		how         string
		cut, mended func()
	}{
		{"a receiver that was stopped", func() { p.do("b", "STOP REPLICA IO_THREAD") }, func() {}},
		{"a password that was changed", func() {
			p.unlogged("a", "ALTER USER copy@'127.0.0.1' IDENTIFIED BY 'changed'")
			p.do("b", "STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD")
		}, func() { p.unlogged("a", "ALTER USER copy@'127.0.0.1' IDENTIFIED BY 'copy'") }},
		{"a link that was cut", func() {
			p.must(p.call("b", "check", "SOLEVIP=true"))
			primary.hush(p.t)
			if _, err := p.call("b", "check", "SOLEVIP=false", "PATIENCE=0"); err != nil {
				p.t.Error("a replica without a primary is unfit, though no other node holds the group")
			}
			p.await("the check notices that", func() bool { _, err := p.call("b", "check", "SOLEVIP=true", "PATIENCE=1"); return err != nil })
		}, func() { primary.cut(); primary.mend(p.t) }},
	} {
		broken.cut()
		order := p.order("a")
		if _, err := p.promote("b", "power-off-verified", "PATIENCE=1"); err == nil || p.open("b") {
			p.t.Fatalf("%s: the replica is open without order %s", broken.how, order)
		}
		if broken.how == "a password that was changed" {
			p.must(p.call("a", "demote"))
			if _, err := p.promote("b", "released", "PATIENCE=1"); err == nil || p.open("b") {
				p.t.Fatalf("%s: the replica is open without order %s after a switchover", broken.how, order)
			}
			p.must(p.promote("a", "released"))
		}
		broken.mended()
		p.must(p.call("b", "demote"))
		p.await("the replica has order "+order, func() bool { return p.ask("b", "SELECT MAX(id) FROM shop.orders") == order })
	}
}

// cannotBeAsked: no answer is no proof that a server is dead.
func (p *pair) cannotBeAsked() {
	p.t.Helper()
	// Nobody knows its process, so the hook says no.
	if _, err := p.call("a", "demote", "PATIENCE=0", "SOLEVIP_HOOK_FILES="+p.t.TempDir(), "USER=nobody"); err == nil {
		p.t.Error("a server that refuses the hook's user counts as closed")
	}
	if !p.open("a") {
		p.t.Fatal("the server is closed, though nobody could ask it")
	}
	a := p.nodes["a"]
	a.link.cut()
	a.cmd.Process.Signal(syscall.SIGSTOP)
	p.must(p.call("a", "demote", "PATIENCE=1"))
	select {
	case <-a.ended:
	case <-time.After(patience):
		p.t.Fatal("a server that hangs counts as closed, and may go on")
	}
	p.must(p.call("a", "demote")) // a dead one is closed
	// While the holder lives without its server, the replica misses nothing and stays fit.
	if err := os.WriteFile(p.file("b", "seen"), []byte("1 1\n"), 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.await("the replica is fit", func() bool { _, err := p.call("b", "check", "SOLEVIP=true"); return err == nil })
	// The server is the only one left, and takes long to start. The time-out uses up an epoch.
	p.nodes["b"].link.cut()
	p.timesOut("a", "released", 0)
	p.boot("a")
	p.must(p.promote("a", "released"))
	a.link.mend(p.t)
	p.nodes["b"].link.mend(p.t)
}

// crash: what the replica had received is applied before it opens, whatever it waits for. When that takes too long for one attempt,
// the next one succeeds.
func (p *pair) crash() {
	p.t.Helper()
	reader, err := p.nodes["b"].db.Conn(p.t.Context())
	if err != nil {
		p.t.Fatal(err)
	}
	defer reader.Close()
	if _, err := reader.ExecContext(p.t.Context(), "LOCK TABLES shop.orders READ"); err != nil {
		p.t.Fatal(err)
	}
	order := p.order("a")
	p.await("the replica has received it", func() bool {
		return p.ask("b", "SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'") != "0"
	})
	p.nodes["a"].kill()
	p.timesOut("b", "power-off-verified", time.Second)
	reader.ExecContext(p.t.Context(), "UNLOCK TABLES")
	p.must(p.promote("b", "released")) // by itself
	if got := p.ask("b", "SELECT MAX(id) FROM shop.orders"); got != order {
		p.t.Errorf("the last order is %s, not %s", got, order)
	}
}
