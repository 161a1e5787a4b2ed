package mariadb

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/signals"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
)

// patience is for what must happen, on a busy machine too.
const patience = 4 * time.Minute

// pause is between two looks at something that will happen soon.
const pause = 20 * time.Millisecond

// node is one real server, as its Control starts it, and what drives it.
type node struct {
	*Server
	t    *testing.T
	name string
	dir  string
	peer dbstate.Peer

	upkeep *drivertest.Upkeep
}

// Check and the next methods add the keeper's tracker and upkeep to the driver's methods.
func (n *node) Check(ctx context.Context) dbstate.State {
	return n.upkeep.Check(ctx, n.Server, n.probe.replicas.members()...)
}

func (n *node) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	return n.upkeep.EnableSync(func() error { return n.Server.EnableSync(ctx, standby) })
}

func (n *node) Stop() {
	n.upkeep.Stop()
	n.Server.Stop()
}

func (n *node) session(ctx context.Context) (*session, error) { return n.probe.db.session(ctx) }

// newDir is a folder with a link to its data, which are kept in memory where that is possible:
// nobody cuts the power here.
func newDir() (dir string, remove func(), err error) {
	if dir, err = os.MkdirTemp("/tmp", "mdb"); err != nil { // a socket's path must be short
		return "", func() {}, err
	}
	data, err := os.MkdirTemp("/dev/shm", "mdb")
	if err != nil {
		return dir, func() { os.RemoveAll(dir) }, os.Mkdir(dir+"/data", 0o700)
	}
	return dir, func() { os.RemoveAll(dir); os.RemoveAll(data) }, errors.Join(os.Mkdir(data+"/data", 0o700), os.Symlink(data+"/data", dir+"/data"))
}

// template is a data directory with the schema and the account that both servers of a pair have,
// made once.
var template = sync.OnceValues(func() (string, error) {
	dir, remove, err := newDir()
	removeTemplate = remove
	if err != nil {
		return "", err
	}
	data := filepath.Join(dir, "data")
	if err := mariadbd.Initialize(data, "--force", "--auth-root-authentication-method=socket"); err != nil {
		return dir, err
	}
	if err := writeControl(dir, 1, 3, "--skip-networking"); err != nil {
		return dir, err
	}
	s, err := New(Options{Socket: dir + "/sock", Data: data, Control: dir + "/control"})
	if err != nil {
		return dir, err
	}
	defer s.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := s.Start(ctx, database.Primary); err != nil {
		return dir, err
	}
	c, err := s.probe.db.session(ctx)
	if err != nil {
		return dir, err
	}
	_, create, err := s.host.AccountStep(ctx, c.Session)
	if err != nil {
		return dir, err
	}
	err = errors.Join(create(ctx, c.Session), c.Do(ctx, "CREATE USER app@localhost", "CREATE DATABASE shop", "GRANT ALL ON shop.* TO app@localhost",
		"CREATE TABLE shop.orders (id BIGINT PRIMARY KEY, who VARCHAR(20)) ENGINE = InnoDB"))
	c.Close()
	if err == nil {
		err = tool.Control(ctx, s.o.Control, "stop")
	}
	for _, f := range []string{"binlog.*", "*.pid", "ib_buffer_pool"} {
		files, _ := filepath.Glob(filepath.Join(data, f))
		for _, f := range files {
			os.Remove(f)
		}
	}
	return dir, err
})

var removeTemplate = func() {}

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Set("test.parallel", "6") // they wait most of the time
	bin, err := os.MkdirTemp("/tmp", "mdbbin")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(bin)
	os.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	playSystemd(bin)
	if root := os.Getenv("SOLEVIP_MARIADB"); root != "" {
		useOther(bin, root)
	}
	m.Run()
	removeTemplate()
}

// writeProgram holds ForkLock: a child that another test forks now would keep the file busy.
func writeProgram(path string, text []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, text, 0o755)
}

func program(path, text string) {
	if err := writeProgram(path, []byte("#!/bin/sh\n"+text+"\n")); err != nil {
		panic(err)
	}
}

// playSystemd makes a systemctl that knows a unit for each server of these tests, with its drop-in.
func playSystemd(bin string) {
	program(bin+"/systemctl", `dir=/tmp/${2%.service}
[ $1 != reset-failed ] || exit 0
if [ $1 = start ]; then
	sh -c "$(sed -n "s/^ExecStartPre=+.bin.sh -c '\(.*\)'$/\1/p" $dir/drop-in)" || exit 1
	. $(sed -n "s/^EnvironmentFile=-//p" $dir/drop-in)
fi
exec $dir/control $1 $MYSQLD_OPTS`)
}

// useOther has the tests run another release, which test/setup-mariadb.sh unpacked: in its own
// system, with this one's /tmp.
func useOther(bin, root string) {
	if err := os.Chmod(bin, 0o755); err != nil {
		panic(err)
	}
	for _, name := range []string{
		"mariadbd", "mariadb-install-db", "mariadb-backup", "mbstream", "mariadb-binlog", "mariadb-upgrade",
	} {
		program(bin+"/"+name, strings.NewReplacer("ROOT", root, "NAME", name).Replace(
			`if [ $(id -u) != 0 ]; then # the server's user can't change the root
	set -- ROOT/usr/lib/*/ld-linux* ROOT/usr/bin/NAME "$@"
	LD_LIBRARY_PATH=${1%/*} exec "$@"
fi
unshare -m true 2>/dev/null || set_as="--propagation unchanged" # the root is no mount of its own, as in some containers
exec unshare -m $set_as sh -c 'for dir in /tmp /dev /proc; do mount --rbind $dir ROOT$dir; done; PATH=/usr/sbin:/usr/bin:/sbin:/bin exec chroot ROOT "$0" "$@"' NAME "$@"`))
	}
}

// writeControl makes the program that starts and stops a server in dir.
func writeControl(dir string, id int, port int, options ...string) error {
	return writeProgram(dir+"/control", fmt.Appendf(nil, `#!/bin/sh
verb=$1
shift
case $verb in
start)
	mkdir -p %[1]s/tmp # a server that starts deletes the temporary tables of others
	setsid mariadbd --no-defaults --user=root --tmpdir=%[1]s/tmp --datadir=%[1]s/data --socket=%[1]s/sock --pid-file=%[1]s/pid --bind-address=127.0.0.1 --port=%[3]d --server-id=%[2]d \
		--log-bin=binlog --log-slave-updates --gtid-strict-mode --sync-binlog=1 --rpl-semi-sync-master-wait-point=AFTER_SYNC \
		--skip-name-resolve --innodb-buffer-pool-size=24M --innodb-log-file-size=8M --max-connections=60 %[5]s %[4]s "$@" >>%[1]s/log 2>&1 </dev/null &
	;;
stop)
	pid=$(cat %[1]s/pid)
	kill $pid
	while kill -0 $pid 2>/dev/null; do sleep 0.05; done
	;;
esac
`, dir, id, port, strings.Join(options, " "), "--"+strings.Join(signals.MariaDBOptions(), " --")))
}

func newNode(t *testing.T, name string, id int, options ...string) *node {
	t.Helper()
	need.Programs(t, "mariadbd", "mariadb-install-db")
	need.OtherUsers(t)
	from, err := template()
	if err != nil {
		t.Fatal(err)
	}
	dir, remove, err := newDir()
	t.Cleanup(remove)
	must(t, err)
	if out, err := exec.Command("cp", "-a", from+"/data/.", dir+"/data").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	port := freePort(t)
	if err := writeControl(dir, id, int(port), options...); err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Socket: dir + "/sock", Data: dir + "/data", Port: port, Control: dir + "/control", Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{s, t, name, dir, dbstate.Peer{Node: name, Address: netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port)}, new(drivertest.Upkeep)}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(dir + "/log")
			t.Logf("log of %s:\n%s", name, log[max(0, len(log)-2000):])
		}
		n.Kill(context.Background())
		n.Stop()
	})
	return n
}

func freePort(t *testing.T) uint16 {
	port, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return port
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

// newServers are a writer and a replica that can acknowledge.
func newServers(t *testing.T, options ...string) (a, b *node) {
	t.Helper()
	t.Parallel()
	a, b = newNode(t, "a", 1, options...), newNode(t, "b", 2, options...)
	started := make(chan error, 1)
	go func() { started <- b.Start(b.ctx(), database.Replica) }()
	must(t, errors.Join(a.Start(a.ctx(), database.Primary), <-started))
	must(t, a.Promote(a.ctx(), false))
	must(t, b.Follow(b.ctx(), a.peer, true))
	return a, b
}

// newPair is a writer and its partner.
func newPair(t *testing.T, options ...string) (a, b *node) {
	t.Helper()
	a, b = newServers(t, options...)
	must(t, a.EnableSync(a.ctx(), b.peer))
	return a, b
}

// do runs statements as root, on one connection.
func (n *node) do(statements ...string) {
	n.t.Helper()
	c, err := n.session(n.ctx())
	must(n.t, err)
	defer c.Close()
	must(n.t, c.Do(n.ctx(), statements...))
}

// get returns the first column of the first row.
func (n *node) get(query string) string {
	n.t.Helper()
	c, err := n.session(n.ctx())
	must(n.t, err)
	defer c.Close()
	var out sql.NullString
	if err := c.QueryRowContext(n.ctx(), query).Scan(&out); err != nil && !errors.Is(err, sql.ErrNoRows) {
		n.t.Fatalf("%s on %s: %v", query, n.name, err)
	}
	return out.String
}

// check returns the server's state, and retries until a check is complete.
func (n *node) check() (state dbstate.State) {
	n.t.Helper()
	n.await("it says how it stands", func() bool {
		state = n.Check(n.ctx())
		return state.Up && !strings.Contains(text(state), "no response within")
	})
	return state
}

func (n *node) await(what string, is func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			n.t.Fatalf("%s: not within %v: %s", n.name, patience, what)
		}
	}
}

// client is a connection as an ordinary user, or as root.
func (n *node) client(user string) *sql.DB {
	c := mysql.NewConfig()
	c.User, c.Net, c.Addr, c.Logger, c.InterpolateParams = user, "unix", n.o.Socket, &mysql.NopLogger{}, true
	connector, err := mysql.NewConnector(c)
	must(n.t, err)
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	n.t.Cleanup(func() { db.Close() })
	return db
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
		db := n.client("app")
		s.done.Go(func() {
			for ctx.Err() == nil {
				id := lastOrder.Add(1)
				if _, err := db.ExecContext(ctx, "INSERT INTO shop.orders VALUES (?, ?)", id, n.name); err != nil {
					time.Sleep(time.Millisecond)
					continue
				}
				s.mu.Lock()
				s.acked = append(s.acked, id)
				s.mu.Unlock()
			}
		})
	}
	n.t.Cleanup(s.stop)
	return s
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
	c, err := n.session(n.ctx())
	must(n.t, err)
	defer c.Close()
	rows, err := c.Rows(n.ctx(), "SELECT id FROM shop.orders")
	must(n.t, err)
	there := map[string]bool{}
	for _, r := range rows {
		there[r["id"]] = true
	}
	lost := slices.DeleteFunc(slices.Clone(s.acked), func(id int64) bool { return there[fmt.Sprint(id)] })
	if len(lost) > 0 || len(s.acked) == 0 {
		n.t.Fatalf("%s lacks %d of %d acknowledged orders: %v", n.name, len(lost), len(s.acked), lost[:min(len(lost), 10)])
	}
	n.t.Logf("%s has all %d acknowledged orders", n.name, len(s.acked))
}

// hang stops the server's process, and returns it. Its threads go on answering until one of them
// has taken the signal.
func (n *node) hang() local.Process {
	n.t.Helper()
	p := n.host.Find()
	must(n.t, p.Signal(syscall.SIGSTOP))
	n.await("all threads have stopped", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.ID))
		return len(threads) > 0 && !slices.ContainsFunc(threads, func(path string) bool {
			status, _ := os.ReadFile(path)
			return !strings.Contains(string(status), "State:\tT")
		})
	})
	return p
}
