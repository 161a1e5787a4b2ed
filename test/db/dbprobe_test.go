package db_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// probeRun is a solevip db probe on the clients' host.
type probeRun struct {
	*exec.Cmd
	b      *bed
	table  string
	stdout strings.Builder
	stderr *bufio.Reader
}

type probeReport struct {
	Acknowledged   int
	Missing        *int
	MissingRows    []struct{ First, Last int } `json:"missing_rows"`
	LongestPauseMS int                         `json:"longest_pause_ms"`
	TableGone      bool                        `json:"table_gone"`
	Pauses         []struct{ Open bool }
	Waiting        *struct{}
}

// startProbe runs the command with one more variable, and waits until it has made its table.
func (b *bed) startProbe(variable string, stdin io.Reader, args ...string) *probeRun {
	b.t.Helper()
	argv := append([]string{"env", variable, b.Binary, "db", "probe", "-o", "json"}, args...)
	p := &probeRun{Cmd: b.On(b.t.Context(), appHost, argv...), b: b}
	stderr, err := p.StderrPipe()
	b.must(err)
	p.Stdin, p.Stdout, p.stderr = stdin, &p.stdout, bufio.NewReader(stderr)
	b.must(p.Start())
	b.t.Cleanup(func() { p.Wait() })
	for p.table == "" {
		line, err := p.stderr.ReadString('\n')
		if b.t.Log(line); err != nil {
			b.t.Fatalf("db probe %v ended", args)
		}
		if m := regexp.MustCompile(`writing to (\S+)`).FindStringSubmatch(line); m != nil {
			p.table = m[1]
		}
	}
	return p
}

// writesTo waits for ten more rows on a server.
func (p *probeRun) writesTo(node string) {
	p.b.t.Helper()
	count := func() int {
		n, _ := strconv.Atoi(p.b.mustDo(node, "SELECT COUNT(*) FROM "+p.table))
		return n
	}
	before := count()
	p.b.await("the probe writes to "+node, func() bool { return count() >= before+10 })
}

func (p *probeRun) interrupt(wantCode int) probeReport {
	p.b.t.Helper()
	p.b.must(p.Process.Signal(os.Interrupt))
	return p.ends(wantCode)
}

func (p *probeRun) ends(wantCode int) (r probeReport) {
	p.b.t.Helper()
	shown, _ := io.ReadAll(p.stderr)
	p.Wait()
	p.b.t.Logf("%s%s", shown, strings.Join(strings.Fields(p.stdout.String()), " "))
	if code := p.ProcessState.ExitCode(); code != wantCode {
		p.b.t.Fatalf("exit code %d, want %d", code, wantCode)
	}
	p.b.must(json.Unmarshal([]byte(p.stdout.String()), &r))
	return r
}

func (b *bed) probeCannotStart(url, why string) {
	b.t.Helper()
	c := b.On(b.t.Context(), appHost, b.Binary, "db", "probe", url, "--duration", "1s", "--timeout", "20s")
	if out, _ := c.CombinedOutput(); c.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), why) {
		b.t.Errorf("%s: exit code %d, want 2 and %q:\n%s", url, c.ProcessState.ExitCode(), why, out)
	}
}

// probeAccounts makes the user prober with a password, and an administrator without one. It returns
// the format of their URLs, and the variable for the password.
func (b *bed) probeAccounts(o options, primary string) (url, variable string) {
	if !o.postgresql {
		b.mustDo(primary, "CREATE USER prober IDENTIFIED BY 'let me:in'", "CREATE USER boss", "GRANT ALL ON *.* TO boss",
			"GRANT CREATE, INSERT, SELECT, DROP ON shop.* TO prober", "SET GLOBAL autocommit = 0")
		return o.kind() + "://%s@%s/shop", "MYSQL_PWD"
	}
	b.mustDo(primary, "CREATE USER prober PASSWORD 'let me:in'", "CREATE USER boss SUPERUSER",
		"GRANT CREATE ON SCHEMA public TO prober")
	for _, node := range b.servers {
		rules, err := os.ReadFile(b.file(node, "data/pg_hba.conf"))
		b.must(err)
		b.must(os.WriteFile(b.file(node, "data/pg_hba.conf"), append([]byte("host all prober all scram-sha-256\n"), rules...), 0o600))
		b.mustDo(node, "SELECT pg_reload_conf()")
	}
	_, params, _ := strings.Cut(b.runInit(o.kind(), "--node-port", appNodePort).libpqURL, "?")
	params += "&gssencmode=disable&load_balance_hosts=random&fallback_application_name=shop" // only libpq knows these
	return "postgresql://%s@%s/postgres?" + params, "PGPASSWORD"
}

// The probe must leave a database as it found it, however it ends.
func TestDBProbeDoesNoHarm(t *testing.T) {
	tier.Long(t)
	playBehindHAProxy(t, func(b *bed, o options, primary string) string {
		b.load.end()
		format, variable := b.probeAccounts(o, primary)
		address := zoneAddress[primary] + ":5000"
		url, password := fmt.Sprintf(format, "prober", address+","+address), variable+"=let me:in"
		if o.postgresql {
			b.mustDo(primary, "CREATE PUBLICATION everything FOR ALL TABLES")
			b.probeCannotStart(fmt.Sprintf(format, "boss", address), "the publication everything")
			b.mustDo(primary, "DROP PUBLICATION everything")
			b.probeBehindPgBouncer(primary, password)
		} else {
			b.mustDo(primary, "CREATE USER blind", "GRANT CREATE, INSERT, DROP ON shop.* TO blind")
			b.probeCannotStart(fmt.Sprintf(format, "blind", address), "SELECT command denied")
		}

		p := b.startProbe(password, nil, url)
		p.writesTo(primary)
		b.must(p.Process.Signal(syscall.SIGHUP))
		p.ends(0)

		reader, writer, err := os.Pipe()
		b.must(err)
		reader.Close()
		defer writer.Close()
		var stderr strings.Builder
		piped := b.On(b.t.Context(), appHost, "env", password, b.Binary, "db", "probe", url)
		piped.Stdout, piped.Stderr = writer, &stderr
		if err := piped.Run(); err != nil || !strings.Contains(stderr.String(), "missing:") {
			b.t.Errorf("without a reader of its output: %v\n%s", err, &stderr)
		}

		const tables = "SELECT COUNT(*) FROM information_schema.tables WHERE table_name LIKE 'solevip_probe_%'"
		if n := b.mustDo(primary, tables); n != "0" {
			b.t.Errorf("%s tables were left behind", n)
		}

		p = b.startProbe(password, nil, url, "--timeout", "1h", "--check-timeout", "1h")
		b.shell(zoneRouter, `ip route add blackhole "$0"`, zoneAddress[appHost])
		defer b.shell(zoneRouter, `ip route del blackhole "$0"`, zoneAddress[appHost])
		go func() {
			for p.Process.Signal(os.Interrupt) == nil {
				time.Sleep(300 * time.Millisecond)
			}
		}()
		if r := p.ends(2); r.Missing != nil {
			b.t.Error("want no verdict after a second Ctrl-C")
		}
		return primary
	})
}

// probeBehindPgBouncer has one server connection, which a waiting client would take from the writes.
func (b *bed) probeBehindPgBouncer(primary, password string) {
	program, err := postgres.PgBouncer()
	need.Available(b.t, err)
	config := fmt.Sprintf("[databases]\npostgres = host=%s port=5000 pool_size=1\n[pgbouncer]\n"+
		"pool_mode = transaction\nlisten_addr = 127.0.0.1\nunix_socket_dir =\nauth_file = %s/users\n",
		zoneAddress[primary], private)
	b.must(os.WriteFile(b.file(appHost, "pool.ini"), []byte(config), 0o644))
	b.must(os.WriteFile(b.file(appHost, "users"), []byte(`"prober" "let me:in"`+"\n"), 0o644))
	b.serveOnAppHost("6432", program, "--user", postgres.Owner(), private+"/pool.ini")
	pooled := b.startProbe(password, nil, "postgresql://prober@127.0.0.1:6432/postgres", "--timeout", "20s")
	pooled.writesTo(primary)
	if pooled.interrupt(0).Waiting != nil {
		b.t.Error("a waiting client occupied the pool")
	}
}

func TestDBProbe(t *testing.T) {
	tier.Long(t)
	playBehindHAProxy(t, func(b *bed, o options, primary string) string {
		b.load.end()
		standby := lab.Other(primary)
		format, variable := b.probeAccounts(o, primary)
		list := fmt.Sprintf(format, "prober", zoneAddress[primary]+":5000,"+zoneAddress[standby]+":5000")
		balanced := fmt.Sprintf(format, "prober", lab.VIP.String()+":"+b.engine.port())
		password, wrong := variable+"=let me:in", variable+"=wrong"
		file := filepath.Join(b.t.TempDir(), "password")
		b.must(os.WriteFile(file, []byte("\ufefflet me:in\r\n"), 0o600))

		b.probeCannotStart(list, "--password-file")
		b.probeCannotStart(fmt.Sprintf(format, "app", zoneAddress[primary]+":5000"), "must be able to create")
		b.await("the standby has the administrator", func() bool {
			query := "SELECT 1 FROM mysql.user WHERE user = 'boss' AND super_priv = 'Y'"
			if o.postgresql {
				query = "SELECT 1 FROM pg_roles WHERE rolname = 'boss'"
			}
			_, err := b.do(standby, query)
			return err == nil
		})
		b.leadsTo(appHost, zoneAddress[standby]+":5001", standby)
		b.probeCannotStart(fmt.Sprintf(format, "boss", zoneAddress[standby]+":5001"), "read-only")

		keyboard, terminal, err := pty.Open()
		b.must(err)
		defer keyboard.Close()
		defer terminal.Close()
		fmt.Fprintln(keyboard, "let me:in")
		if r := b.startProbe(variable+"=", terminal, list, "--duration", "1s").ends(0); r.Acknowledged == 0 {
			b.t.Error("a probe that asked for the password wrote nothing")
		}

		whole := b.startProbe(password, nil, list)
		robbed := b.startProbe(wrong, nil, balanced, "--password-file", file)
		vanished, unchecked := b.startProbe(password, nil, balanced), b.startProbe(password, nil, list, "--check-timeout", "1s")
		whole.writesTo(primary)
		robbed.writesTo(primary)
		b.must(b.by.paired(b))
		b.switchover(standby)
		primary, standby = standby, primary
		whole.writesTo(primary)
		b.must(b.by.paired(b))
		b.must(b.PowerOff(primary))
		for _, p := range []*probeRun{whole, robbed, vanished} {
			p.writesTo(standby)
		}

		if r := whole.interrupt(0); *r.Missing != 0 || len(r.Pauses) < 2 || r.LongestPauseMS < 1000 {
			b.t.Error("want two pauses, and no missing row")
		} else if r.Waiting == nil {
			b.t.Error("want a waiting client")
		}
		if _, err := b.do(standby, "SELECT COUNT(*) FROM "+whole.table); err == nil {
			b.t.Error("the table was left behind")
		}
		b.mustDo(standby, "DELETE FROM "+robbed.table+" WHERE n BETWEEN 3 AND 5", "COMMIT")
		if r := robbed.interrupt(1); *r.Missing != 3 || fmt.Sprint(r.MissingRows) != "[{3 5}]" {
			b.t.Error("want the rows 3 to 5 missing")
		}
		b.mustDo(standby, "DROP TABLE "+vanished.table)
		if r := vanished.ends(1); !r.TableGone || *r.Missing != r.Acknowledged {
			b.t.Error("want all rows missing")
		}
		b.shell(appHost, `ip route add blackhole "$0"`, zoneAddress[standby])
		if r := unchecked.interrupt(2); r.Missing != nil {
			b.t.Error("want no verdict without a primary")
		}
		return standby
	})
}
