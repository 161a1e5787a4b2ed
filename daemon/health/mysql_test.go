package health

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestMySQL asks a real MariaDB server, on a socket in a directory of its own.
func TestMySQL(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadbd", "mariadb-install-db")
	need.OtherUsers(t)
	dir, err := os.MkdirTemp("", "svdb") // a socket's path must be a short one
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	data, socket := filepath.Join(dir, "data"), filepath.Join(dir, "sock")
	if err := mariadbd.Initialize(data); err != nil {
		t.Fatal(err)
	}
	server := exec.Command("mariadbd", "--no-defaults", "--user=root", "--datadir="+data, "--tmpdir="+dir, "--socket="+socket, "--skip-networking",
		"--pid-file="+filepath.Join(dir, "pid"), "--innodb-buffer-pool-size=16M", "--innodb-log-file-size=4M", "--performance-schema=OFF")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	stopped := false
	stop := func() {
		if !stopped {
			stopped = true
			server.Process.Kill()
			server.Wait()
		}
	}
	t.Cleanup(stop)

	ask := func(o MySQLOptions, text string) {
		t.Helper()
		if o.DSN == "" {
			o.DSN = "root@unix(" + socket + ")/"
		}
		p, err := NewMySQL(o)
		if err != nil {
			t.Fatal(err)
		}
		want(t, p, text)
	}
	up, err := NewMySQL(MySQLOptions{DSN: "root@unix(" + socket + ")/"})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for poll := time.NewTicker(50 * time.Millisecond); up.Probe(t.Context()) != nil; <-poll.C {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("the server doesn't come up: %v", up.Probe(t.Context()))
		}
	}

	on, off := true, false
	ask(MySQLOptions{}, "")
	ask(MySQLOptions{ReadOnly: &off}, "")
	ask(MySQLOptions{ReadOnly: &on}, "read_only is false")
	ask(MySQLOptions{Query: "SELECT 1", Expect: "1"}, "")
	ask(MySQLOptions{Query: "SELECT 1, 2", Expect: "2"}, `returned "1", not "2"`)
	ask(MySQLOptions{Query: "SELECT NULL", Expect: "1"}, `returned "", not "1"`)
	ask(MySQLOptions{Query: "SELECT 1 FROM mysql.user WHERE 1 = 0"}, "no row")
	ask(MySQLOptions{Query: "SELECT FROM"}, "query: error 1064; run it by hand")
	ask(MySQLOptions{Query: "SELECT 'a card'", Expect: "1"}, `the query returned another value than "1"`)
	ask(MySQLOptions{Query: "SELECT * FROM mysql.missing"}, "mysql.missing")
	ask(MySQLOptions{DSN: "nobody:s3cr3t@unix(" + socket + ")/"}, "Access denied")
	stop()
	ask(MySQLOptions{}, "connect")
}

// TestMySQLThatRepeatsThePassword: a proxy before the server may log in its own words, and they go into the status.
func TestMySQLThatRepeatsThePassword(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		const refusal = "\xff\x15\x04" + `#28000no "s3cr3t\/pass" here` // error 1045
		if c, err := l.Accept(); err == nil {
			c.Write(append([]byte{byte(len(refusal)), 0, 0, 0}, refusal...))
			c.Close()
		}
	}()
	p, err := NewMySQL(MySQLOptions{DSN: "check:s3cr3t/pass@tcp(" + l.Addr().String() + ")/"})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Probe(t.Context()); err == nil || !strings.Contains(err.Error(), `no "***" here`) {
		t.Errorf("it says %v", err)
	}
}
