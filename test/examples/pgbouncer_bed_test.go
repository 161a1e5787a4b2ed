package examples_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
	programs "github.com/solevip/solevip/test/kit/postgres"
)

const poolPassword = "pool-secret"

// heldSolevip lets a test decide when and how a switchover ends. test/db has the real program.
const heldSolevip = `#!/bin/sh
cd "$(dirname "$0")"
case $* in *--dry-run) echo checked; [ ! -e refuse ]; exit ;; esac
echo "$*" >moving
until [ -s result ] || [ ! -e solevip ]; do sleep 0.05; done
echo ended
exit "$(cat result)"
`

// poolBed is two PgBouncers in front of one server, and one run of the script.
type poolBed struct {
	*testing.T
	server *postgres
	dir    string
	ports  []string
	pools  []*os.Process
	script *exec.Cmd
}

func newPoolBed(t *testing.T, server *postgres, settings string) *poolBed {
	program, err := programs.PgBouncer()
	need.Available(t, err)
	b := &poolBed{T: t, server: server}
	b.dir, err = os.MkdirTemp(server.dir, "pools")
	b.must(err)
	b.must(os.Chmod(b.dir, 0o755))
	b.write("solevip", heldSolevip)
	b.write("logger", "#!/bin/sh\ncat >>"+b.dir+"/syslog\n")
	b.write("users", fmt.Sprintf("\"admin\" %[1]q\n\"viewer\" %[1]q\n", poolPassword))
	for range 2 {
		number, err := ports.Reserve()
		b.must(err)
		port := fmt.Sprint(number)
		b.write(port, fmt.Sprintf("[databases]\nshop = %[1]s\nshop-eu = %[1]s\nother = %[1]s\n[pgbouncer]\n"+
			"listen_addr = 127.0.0.1\nlisten_port = %s\nunix_socket_dir =\nauth_type = md5\nauth_file = %s/users\n"+
			"admin_users = admin\nstats_users = viewer\npool_mode = transaction\n%s\n",
			"dbname=postgres host="+server.dir+" user="+server.user, port, b.dir, settings))
		pool := exec.Command(program, "--user", server.user, filepath.Join(b.dir, port))
		b.must(pool.Start())
		t.Cleanup(func() { pool.Process.Kill(); pool.Wait() })
		b.ports, b.pools = append(b.ports, port), append(b.pools, pool.Process)
		b.await("PgBouncer listens", func() bool {
			conn, err := net.Dial("tcp", "127.0.0.1:"+port)
			return err == nil && conn.Close() == nil
		})
	}
	return b
}

func (b *poolBed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatalf("%v; the script printed:\n%s", err, b.read("output"))
	}
}

func (b *poolBed) write(name, text string) { b.must(writeProgram(filepath.Join(b.dir, name), text)) }

func (b *poolBed) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(b.dir, name))
	return string(text)
}

func (b *poolBed) await(what string, is func() bool) {
	b.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.must(fmt.Errorf("timed out waiting until %s", what))
		}
	}
}

// query leaves its connection open.
func (b *poolBed) query(pool int, database, statement string) (*pgconn.PgConn, *pgconn.Result) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	conn, err := pgconn.Connect(ctx, fmt.Sprintf("postgres://admin:%s@127.0.0.1:%s/%s?sslmode=disable", poolPassword, b.ports[pool], database))
	b.must(err)
	b.Cleanup(func() { conn.Conn().Close() })
	results, err := conn.Exec(ctx, statement).ReadAll()
	b.must(err)
	return conn, results[0]
}

// paused lists the paused databases of a pool.
func (b *poolBed) paused(pool int) string {
	conn, table := b.query(pool, "pgbouncer", "SHOW DATABASES")
	defer conn.Close(b.Context())
	column := slices.IndexFunc(table.FieldDescriptions, func(f pgconn.FieldDescription) bool { return f.Name == "paused" })
	var names []string
	for _, row := range table.Rows {
		if string(row[column]) == "1" {
			names = append(names, string(row[0]))
		}
	}
	return strings.Join(names, " ")
}

func (b *poolBed) bothPaused() bool {
	return b.paused(0) == "shop shop-eu" && b.paused(1) == "shop shop-eu"
}

// prepare sets timeouts that outlast every wait of a test, unless args shortens them.
func (b *poolBed) prepare(args ...string) {
	b.script = exec.CommandContext(b.Context(), "../../packaging/examples/pgbouncer-switchover.sh", append([]string{
		"orders", "--pool", "127.0.0.1:" + b.ports[0], "--pool", "127.0.0.1:" + b.ports[1], "--database", "shop", "--database=shop-eu",
		"--user", "admin", "--pause-timeout", "200", "--switchover-timeout", "200",
	}, args...)...)
	b.script.Env = []string{"PATH=" + b.dir + ":" + b.server.bin + ":" + os.Getenv("PATH"), "PGPASSWORD=" + poolPassword, "TMPDIR=" + b.dir}
	output, err := os.Create(filepath.Join(b.dir, "output"))
	b.must(err)
	b.Cleanup(func() { output.Close() })
	b.script.Stdout, b.script.Stderr, b.script.SysProcAttr = output, output, &syscall.SysProcAttr{Setsid: true}
}

func (b *poolBed) start(args ...string) {
	b.prepare(args...)
	b.must(b.script.Start())
}

// awaitMove returns during the switchover, for which exactly the named databases must be paused.
func (b *poolBed) awaitMove() {
	b.Helper()
	b.await("the switchover begins", func() bool { return b.read("moving") != "" })
	if !b.bothPaused() {
		b.Fatalf("paused during the switchover: %q and %q", b.paused(0), b.paused(1))
	}
}

// awaitWorker waits for the worker's last step, which removes its directory.
func (b *poolBed) awaitWorker() {
	b.Helper()
	b.await("the worker ends", func() bool {
		left, _ := filepath.Glob(b.dir + "/solevip-pool.*")
		return len(left) == 0
	})
}

func (b *poolBed) exits(code int, message string) {
	b.Helper()
	b.script.Wait()
	b.awaitWorker()
	output := b.read("output")
	b.Log(output)
	if got := b.script.ProcessState.ExitCode(); got != code || !strings.Contains(output, message) || strings.Contains(output, poolPassword) {
		b.Fatalf("exit status %d, want %d with %q and no password", got, code, message)
	}
}

func (b *poolBed) exitsUnmoved(code int, message string) {
	b.Helper()
	b.exits(code, message)
	if b.read("moving") != "" {
		b.Error("the script began a switchover")
	}
}

// delayPause relays to the second pool, and holds back each PAUSE until release is closed.
func (b *poolBed) delayPause(release <-chan struct{}) (port string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	b.must(err)
	b.Cleanup(func() { listener.Close() })
	address := "127.0.0.1:" + b.ports[1]
	relay := func(client net.Conn) {
		defer client.Close()
		pool, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		defer pool.Close()
		go io.Copy(client, pool)
		packet := make([]byte, 4096)
		for n, err := client.Read(packet); err == nil; n, err = client.Read(packet) {
			if bytes.Contains(packet[:n], []byte("PAUSE")) {
				<-release
			}
			pool.Write(packet[:n])
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)
}
