//go:build linux

package examples_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// has waits until a file exists, or its text does.
func (p *postgres) has(path, text string) {
	p.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if b, err := os.ReadFile(path); err == nil && strings.Contains(string(b), text) {
			return
		}
	}
	p.t.Fatalf("no %q in %s", text, path)
}

// stops is a power cut.
func (p *postgres) stops(node string) {
	p.t.Helper()
	p.as("pg_ctl", "-D", p.data(node), "stop", "-m", "immediate")
}

// A server that was asked to open does so later, whoever waits for it: a demotion must stop it, though it is still a standby.
func TestPostgreSQLPromotionThatTimedOutIsTakenBack(t *testing.T) {
	tier.Lab(t)
	for _, row := range []struct {
		name string
		lost []string // what must not be needed to notice it
	}{
		{"the hook asked, and the server has read it", []string{"rm", "promote"}},
		{"a person asked", []string{"truncate", "-s0", "standby.signal"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := newPostgres(t)
			p.write("b/postgresql.auto.conf", "max_standby_streaming_delay = -1\n")
			p.pair()

			// A report on the standby keeps it from applying what it received.
			report := p.report("b")
			p.do("a", "TRUNCATE orders")
			p.eventually("b", "SELECT pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()", "t")
			p.stops("a")
			promote := p.command("b", "promote", time.Minute)
			if err := promote.Start(); err != nil {
				t.Fatal(err)
			}
			p.has(filepath.Join(p.data("b"), "promote"), "") // the request
			syscall.Kill(-promote.Process.Pid, syscall.SIGKILL)
			promote.Wait()
			last := len(row.lost) - 1
			p.as(append(row.lost[:last:last], filepath.Join(p.data("b"), row.lost[last]))...)

			pid := p.postmaster("b")
			for range 2 { // once is as good as twice
				p.hook("b", "demote", 0)
			}
			report()
			p.eventually("b", count, "0")
			if p.postmaster("b") == pid {
				t.Error("the server was left alone")
			}
			for range 10 {
				if got, _ := p.ask("b", writable); got == "t" {
					t.Fatal("the server opened after it was demoted")
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
}

// One that hangs would go on as a primary, so it is killed.
func TestPostgreSQLThatHangsIsKilled(t *testing.T) {
	tier.Lab(t)
	p := newPostgres(t)
	p.run(filepath.Join(p.dir, "start-b"))
	p.hook("b", "promote", time.Minute)
	pid := p.postmaster("b")
	syscall.Kill(pid, syscall.SIGSTOP)
	p.hook("b", "demote", 0)
	p.eventually("b", writable, "f")
	if p.postmaster("b") == pid {
		t.Error("the server that hung was left alone")
	}
}

// report reads a table for as long as it isn't ended.
func (p *postgres) report(node string) (end func()) {
	p.t.Helper()
	const reports = "FROM pg_stat_activity WHERE query LIKE '%pg_sleep(1000)' AND pid <> pg_backend_pid()"
	go p.ask(node, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM orders; SELECT pg_sleep(1000)")
	p.eventually(node, "SELECT count(*) "+reports, "1")
	return func() { p.ask(node, "SELECT pg_terminate_backend(pid) "+reports) }
}

func (p *postgres) postmaster(node string) int {
	p.t.Helper()
	b, err := os.ReadFile(filepath.Join(p.data(node), "postmaster.pid"))
	if err != nil {
		p.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.Split(string(b), "\n")[0])
	if err != nil {
		p.t.Fatal(err)
	}
	return pid
}

// PostgreSQL starts all its processes again when one crashes, and reads standby.signal then.
func TestPostgreSQLPrimaryStaysWritableWhenAProcessCrashes(t *testing.T) {
	tier.Lab(t)
	p := newPostgres(t)
	p.hook("a", "demote", 0) // it was never started
	p.eventually("a", writable, "f")
	p.hook("a", "promote", time.Minute)
	p.write("a/standby.signal", "") // as an earlier version of the hook left it
	p.hook("a", "promote", time.Minute)

	backend, err := p.ask("a", "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
	if err != nil {
		t.Fatal(err, backend)
	}
	p.as("kill", "-KILL", backend)
	p.has(p.data("a")+".log", "reinitializing")
	p.eventually("a", writable, "t")

	// Without the drop-in the file has to stay, as the next start would make a second primary.
	for _, row := range []struct {
		name, steps string
		stays       bool
	}{
		{"no drop-in", "", true},
		{"another step", "{ path=/bin/mkdir ; argv[]=/bin/mkdir -p /run/postgresql ; ignore_errors=no }", true},
		{"the drop-in", "{ path=/etc/solevip/postgresql.sh ; argv[]=/etc/solevip/postgresql.sh start ; ignore_errors=no }", false},
	} {
		p.unit(row.steps)
		p.hook("a", "promote", time.Minute)
		if _, err := os.Stat(p.data("a") + "/standby.signal"); (err == nil) != row.stays {
			t.Errorf("%s: standby.signal: %v", row.name, err)
		}
	}
}

// A standby that lacks what the primary wrote must not be opened as if nothing had happened.
func TestPostgreSQLIncompleteStandbyIsNotPromoted(t *testing.T) {
	tier.Lab(t)
	p := newPostgres(t)
	p.pair()
	p.hook("a", "check", 0)
	p.hook("b", "check", 0)

	// The standby's account is gone. Whoever lists the processes sees no password.
	p.write("b/postgresql.auto.conf", "primary_conninfo = 'host="+p.dir+"/vip user=gone password=secret'\n")
	p.as("mkdir", p.dir+"/bin")
	p.as("ln", "-s", p.bin+"/psql", p.dir+"/bin")
	p.write("bin/pg_isready", "#!/bin/sh\necho \"$@\" >>"+p.dir+"/arguments\nexec "+p.bin+"/pg_isready \"$@\"\n")
	p.stops("b")
	p.run(filepath.Join(p.dir, "start-b"))
	p.eventually("b", writable, "f")
	p.do("a", "INSERT INTO orders VALUES (2)")
	for range 5 {
		p.hook("b", "check", 0, "PGBIN="+p.dir+"/bin")
	}
	if b, err := os.ReadFile(p.dir + "/arguments"); err != nil || strings.Contains(string(b), "secret") {
		t.Errorf("pg_isready was called with %s, %v", b, err)
	}
	p.refuses("b", "check", "is not replicating from the primary")
	p.stops("a")
	p.refuses("b", "promote", "is missing transactions of the last primary")
	p.eventually("b", writable, "f")

	// Somebody accepts the loss. The former primary has what this one never got.
	p.as("rm", p.data("b")+"/solevip.missed")
	p.hook("b", "promote", time.Minute)
	p.moves("b")
	p.run(filepath.Join(p.dir, "start-a"))
	p.has(p.data("a")+".log", "forked off")
	p.stops("b")
	p.refuses("a", "promote", "a later primary has other writes")

	// What the check says of a server that is not what its node is.
	p.write("a.json", "{\n  \"holder\": \"a\",\n  \"up\": true\n}\n")
	p.refuses("a", "check", "read-only, but has the VIP")
	p.as("pg_ctl", "-D", p.data("a"), "promote")
	p.hook("a", "check", 0)
	p.write("a.json", "{\n  \"holder\": \"b\",\n  \"up\": false\n}\n")
	p.refuses("a", "check", "SECOND PRIMARY")
	p.write("a.json.new", "") // the disk is full, so the file is old
	p.hook("a", "check", 0)
	p.as("rm", p.dir+"/a.json", p.dir+"/a.json.new")

	// It refuses this connection, as it does when its clients have all.
	p.as("psql", "-q", "-h", p.socket("a"), "-d", "template1", "-c", "ALTER DATABASE postgres ALLOW_CONNECTIONS false")
	p.hook("a", "check", 0)
	p.stops("a")
	p.refuses("a", "check", "is not responding")
}
