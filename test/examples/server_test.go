// Package examples_test runs the PgBouncer script of packaging/examples against real pools.
package examples_test

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	programs "github.com/solevip/solevip/test/kit/postgres"
)

// postgres is the server behind the pools.
type postgres struct {
	t    *testing.T
	dir  string
	bin  string
	user string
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
	p := &postgres{t: t, dir: dir, user: "postgres"}
	t.Cleanup(func() {
		p.try("pg_ctl", "-D", p.data(), "stop", "-m", "immediate")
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
	p.as("initdb", "-D", p.data(), "--auth=trust", "--no-sync", "--wal-segsize=1")
	p.as("pg_ctl", "-D", p.data(), "-l", dir+"/log", "-o", "-c listen_addresses= -c fsync=off -k "+dir, "start")
	return p
}

func TestMain(m *testing.M) {
	code := m.Run()
	programs.Remove()
	os.Exit(code)
}

func (p *postgres) data() string { return filepath.Join(p.dir, "data") }

// writeProgram holds ForkLock: a child that another test forks now would keep the file busy.
func writeProgram(path, text string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(text), 0o755)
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
