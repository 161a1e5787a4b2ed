//go:build linux

// Package examples_test runs the hooks of packaging/examples against the servers that they are for, as far as those are installed.
package examples_test

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	programs "github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// postgres is two servers, each of which follows whoever has the address: the one whose socket is where a link points.
type postgres struct {
	t    *testing.T
	dir  string
	bin  string
	user string

	script string // the example
}

func newPostgres(t *testing.T) *postgres {
	t.Helper()
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	unpacked, _ := filepath.Glob("../../bin/tools/usr/lib/postgresql/*/bin/initdb") // as test/setup.sh does
	need.OtherUsers(t)
	if len(installed)+len(unpacked) == 0 {
		need.Missing(t, "no PostgreSQL on this machine: run test/setup.sh, or apt-get install postgresql")
	}
	t.Parallel()                           // they wait more than they work
	dir, err := os.MkdirTemp("/tmp", "pg") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	script, err := filepath.Abs("../../packaging/examples/postgresql.sh")
	if err != nil {
		t.Fatal(err)
	}
	p := &postgres{t: t, dir: dir, user: "postgres", script: script}
	t.Cleanup(func() {
		for _, node := range []string{"a", "b"} {
			p.try("pg_ctl", "-D", p.data(node), "stop", "-m", "immediate")
		}
		os.RemoveAll(dir)
	})
	if len(installed) > 0 {
		p.bin = filepath.Dir(slices.Max(installed))
	} else { // copied, as its user may not see what is in here
		p.run("sh", "-c", `cd ../../bin/tools && cp -r --parents usr/lib/postgresql usr/share/postgresql "$0"`, dir)
		version := filepath.Base(filepath.Dir(filepath.Dir(slices.Max(unpacked))))
		p.bin = filepath.Join(dir, "usr/lib/postgresql", version, "bin")
	}
	if _, err := user.Lookup(p.user); err != nil {
		p.user = "daemon" // every system has it, with a group of that name
	}
	p.run("chown", p.user, dir)
	p.unit("{ path=/etc/solevip/postgresql.sh ; argv[]=/etc/solevip/postgresql.sh start ; ignore_errors=no }")
	p.write("logger", "#!/bin/sh\n")
	p.run("ln", "-s", p.bin+"/postgres", dir+"/postmaster") // some systems start it by this name
	for node, program := range map[string]string{"a": p.bin + "/postgres", "b": dir + "/postmaster"} {
		p.copyData(node)
		p.write(node+"/postgresql.conf", fmt.Sprintf("listen_addresses = ''\nunix_socket_directories = '%s'\n"+
			"fsync = off\nwal_log_hints = on\nwal_retrieve_retry_interval = 100ms\nprimary_conninfo = 'host=%s/vip'\n", p.socket(node), dir))
		// As the server's unit does with the drop-in that the hook asks for.
		p.write("start-"+node, fmt.Sprintf("#!/bin/sh\nset -e\nPGDATA='%[3]s' PGUSER=%[1]s %[4]s start\n"+
			"setpriv --reuid=%[1]s --regid=%[1]s --init-groups %[2]s/pg_ctl -D '%[3]s' -p %[5]s -l '%[3]s.log' start >/dev/null || { tail '%[3]s.log'; exit 1; }\n",
			p.user, p.bin, p.data(node), p.script, program))
		p.as("mkdir", p.socket(node))
	}
	return p
}

// base is a data directory that no server has used yet. To make one takes longer than most tests.
var base struct {
	sync.Once
	dir string
}

func TestMain(m *testing.M) {
	code := m.Run()
	os.RemoveAll(base.dir)
	programs.Remove()
	os.Exit(code)
}

// copyData gives a node its data. They are the same on both, so that one can follow the other.
func (p *postgres) copyData(node string) {
	p.t.Helper()
	base.Do(func() {
		dir, err := os.MkdirTemp("/tmp", "pg")
		if err != nil {
			p.t.Fatal(err)
		}
		base.dir = dir
		p.run("chown", p.user, dir)
		p.as("initdb", "-D", dir+"/data", "--auth=trust", "--no-sync", "--wal-segsize=1")
	})
	p.as("cp", "-r", base.dir+"/data", filepath.Join(p.dir, node))
	p.as("ln", "-s", node, p.data(node))
}

// data is a symbolic link with spaces in its name, as somebody's may be.
func (p *postgres) data(node string) string   { return filepath.Join(p.dir, "data of "+node) }
func (p *postgres) socket(node string) string { return filepath.Join(p.dir, "socket-"+node) }

func (p *postgres) write(name, text string) {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := writeProgram(path, text); err != nil {
		p.t.Fatal(err)
	}
	p.run("chown", p.user, path)
}

// writeProgram holds ForkLock: a child that another test forks now would keep the file busy.
func writeProgram(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o755)
}

// unit has systemd answer what it does before it starts a server.
func (p *postgres) unit(steps string) {
	p.t.Helper()
	p.write("systemctl", "#!/bin/sh\n[ \"$1 $2 $3\" = 'show -p ExecStartPre' ] && echo 'ExecStartPre="+steps+"'\n")
}

func (p *postgres) run(command ...string) string {
	p.t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// try runs a program of the server's as its user.
func (p *postgres) try(command ...string) (string, error) {
	cmd := exec.Command("setpriv", append([]string{"--reuid=" + p.user, "--regid=" + p.user, "--init-groups"}, command...)...)
	cmd.Dir, cmd.Env = "/", append(os.Environ(), "PATH="+p.bin+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (p *postgres) as(command ...string) {
	p.t.Helper()
	if out, err := p.try(command...); err != nil {
		p.t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
}

func (p *postgres) ask(node, query string) (string, error) {
	return p.try("psql", "-XAtq", "-h", p.socket(node), "-d", "postgres", "-c", query)
}

// eventually waits until a server answers so.
func (p *postgres) eventually(node, query, want string) {
	p.t.Helper()
	var got string
	for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if got, _ = p.ask(node, query); got == want {
			return
		}
	}
	log, _ := os.ReadFile(p.data(node) + ".log")
	p.t.Fatalf("%s on %s: %q, not %q; its log:\n%s", query, node, got, want, log)
}

// command is the example as the daemon runs it, with this much time left.
func (p *postgres) command(node, stage string, left time.Duration, env ...string) *exec.Cmd {
	cmd := exec.Command(p.script, stage)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append([]string{
		"PATH=" + p.dir + ":" + os.Getenv("PATH"), "PGDATA=" + p.data(node), "PGBIN=" + p.bin, "PGUSER=" + p.user, "START=" + filepath.Join(p.dir, "start-"+node),
		"SOLEVIP_NODE=" + node, "GROUP_FILE=" + filepath.Join(p.dir, node+".json"), fmt.Sprintf("SOLEVIP_DEADLINE_MS=%d", left.Milliseconds()),
	}, env...)
	return cmd
}

func (p *postgres) hook(node, stage string, left time.Duration, env ...string) {
	p.t.Helper()
	if out, err := p.command(node, stage, left, env...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s on %s: %v\n%s", stage, node, err, out)
	}
}

// refuses has a stage fail, for this reason.
func (p *postgres) refuses(node, stage, reason string) {
	p.t.Helper()
	if out, err := p.command(node, stage, 0).CombinedOutput(); err == nil || !strings.Contains(string(out), reason) {
		p.t.Fatalf("%s on %s: %v, not %q:\n%s", stage, node, err, reason, out)
	}
}

// moves has the address go to a node, and ends the connections to it, as solevip does: a standby may have found itself at it.
func (p *postgres) moves(node string) {
	p.t.Helper()
	link := filepath.Join(p.dir, "vip")
	os.Remove(link)
	if err := os.Symlink(p.socket(node), link); err != nil {
		p.t.Fatal(err)
	}
	for _, node := range []string{"a", "b"} {
		p.ask(node, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
	}
}

// pair has a primary with the address, and a standby that follows it.
func (p *postgres) pair() {
	p.t.Helper()
	p.run(filepath.Join(p.dir, "start-a"))
	p.hook("a", "promote", time.Minute)
	p.moves("a")
	p.run(filepath.Join(p.dir, "start-b"))
	p.do("a", "CREATE TABLE orders (id int); INSERT INTO orders VALUES (1)")
	p.eventually("b", count, "1")
}

func (p *postgres) do(node, query string) {
	p.t.Helper()
	if out, err := p.ask(node, query); err != nil {
		p.t.Fatal(err, out)
	}
}

const writable, count = "SELECT NOT pg_is_in_recovery()", "SELECT count(*) FROM orders"

func TestPostgreSQL(t *testing.T) {
	tier.Lab(t)
	p := newPostgres(t)
	p.pair()
	for range 2 { // once is as good as twice
		p.hook("a", "promote", time.Minute)
		p.eventually("a", writable, "t")
	}

	// A planned move, with the address up until the demotion is done.
	p.do("a", "INSERT INTO orders VALUES (2)")
	p.hook("a", "demote", time.Minute)
	p.moves("b")
	p.hook("b", "promote", time.Minute)
	p.eventually("b", count, "2")
	p.do("b", "INSERT INTO orders VALUES (3)")
	p.eventually("a", count, "3")
	p.hook("a", "demote", 0)
	p.eventually("a", writable, "f")

	// The primary's machine loses its power, and comes back: as a standby.
	p.as("pg_ctl", "-D", p.data("b"), "stop", "-m", "immediate")
	p.moves("a")
	p.hook("a", "promote", time.Minute)
	p.run(filepath.Join(p.dir, "start-b"))
	p.eventually("b", writable, "f")
	p.do("a", "INSERT INTO orders VALUES (4)")
	p.eventually("b", count, "4")

	// The lease is over, and the service still up; then it is dead.
	p.hook("a", "demote", 0)
	p.eventually("a", writable, "f")
	p.stops("a")
	p.hook("a", "demote", 0)
	p.eventually("a", writable, "f")
}
