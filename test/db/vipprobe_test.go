package db_test

import (
	"bytes"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/vipprobe"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestTheClientsWay closes the VIP by a firewall, and by the servers' own settings.
func TestTheClientsWay(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{}, scenario{
		name: "probes and listeners", befall: inTurn(probesLeaveNoTrace, firewallClosesTheVIP, standbyLacksTheVIP),
	})
}

func (b *bed) daemonLog(node string) []byte {
	text, err := os.ReadFile(b.Log(node))
	b.must(err)
	return text
}

func (b *bed) awaitProbe(node string) {
	b.await(node+" gets an answer at the VIP", func() bool {
		return bytes.Contains(b.daemonLog(node), []byte("the database answers this node's probes"))
	})
}

// connectionErrors are a server's log, and its counters of failed connections.
func (b *bed) connectionErrors(node string) string {
	log, err := os.ReadFile(b.file(node, b.engine.logFile()))
	if b.must(err); b.isPostgreSQL() {
		return string(log)
	}
	const counters = "SELECT GROUP_CONCAT(variable_name, '=', variable_value) FROM %s.global_status " +
		"WHERE variable_name LIKE 'aborted_c%' OR variable_name LIKE 'connection_errors%'"
	out, err := b.do(node, strings.Replace(counters, "%s", "information_schema", 1))
	if err != nil { // MySQL
		out = b.mustDo(node, strings.Replace(counters, "%s", "performance_schema", 1))
	}
	const blocking = "SELECT COALESCE(SUM(sum_connect_errors + count_handshake_errors), 0) " +
		"FROM performance_schema.host_cache"
	return string(log) + out + " host_cache=" + b.mustDo(node, blocking)
}

func probesLeaveNoTrace(b *bed, primary, standby string) {
	b.load.eased.Store(true)
	b.awaitProbe(standby)
	b.shell(primary, `nft "table ip test { chain in { type filter hook input priority 0; $0; }; }"`,
		"ip saddr "+ownAddress(standby)+" ip daddr "+lab.VIP.String()+" tcp flags syn counter")
	before := b.connectionErrors(primary)
	b.await("three more probes arrive", func() bool {
		time.Sleep(time.Second)
		out, err := b.RunOn(b.t.Context(), primary, "nft", "list table ip test")
		return err == nil && strings.Contains(string(out), "packets 3 ")
	})
	if after := b.connectionErrors(primary); after != before {
		from := max(0, min(len(before), len(after))-600)
		b.t.Errorf("the probes have changed\n%s\ninto\n%s", before[from:], after[from:])
	}
	b.shell(primary, "nft delete table ip test")

	b.switchover(standby)
	b.awaitProbe(primary)
	for _, node := range []string{primary, standby} {
		if bytes.Contains(b.daemonLog(node), []byte("no longer answers")) {
			b.t.Errorf("a switchover has raised an alarm on %s", node)
		}
	}
}

func firewallClosesTheVIP(b *bed, primary, standby string) {
	untouched := b.untouched(primary)
	b.shell(primary, `nft "table ip test { chain in { type filter hook input priority 0; $0; }; }"`,
		"tcp dport "+b.engine.port()+" tcp flags syn drop")
	b.awaitCause(api.StateUnknown, problem.DatabaseUnanswered, primary)
	for node, want := range map[string]string{
		primary: "a rule against the database's TCP port", standby: "can't be reached for replication",
	} {
		if out, _ := b.ask(node, "doctor", "-c", b.ConfigFile(), "--node", node); !strings.Contains(out, want) {
			b.t.Errorf("doctor on %s doesn't say %q:\n%s", node, want, out)
		}
	}
	time.Sleep(2 * vipprobe.Every)
	b.shell(primary, "nft delete table ip test")
	b.needsNobody()
	untouched("for a failed probe")
}

// restartWith appends a line to a server's own file, and has solevip start the server again.
func (b *bed) restartWith(node, line string) {
	path, stop, pid := b.file(node, "my.cnf"), syscall.SIGTERM, b.serverPID(node)
	if b.isPostgreSQL() {
		path, stop = b.file(node, "data/postgresql.auto.conf"), syscall.SIGINT
	}
	text, err := os.ReadFile(path)
	b.must(err)
	b.must(os.WriteFile(path, append(text, "\n"+line+"\n"...), 0o600))
	b.signalServer(node, stop)
	b.awaitRestart(node, pid)
}

func standbyLacksTheVIP(b *bed, primary, standby string) {
	setting := func(value string) string {
		if b.isPostgreSQL() {
			return "listen_addresses = '" + value + "'"
		}
		return "[mysqld]\nbind_address = " + value
	}
	b.restartWith(standby, setting(ownAddress(standby)))
	b.awaitCause(api.StateNoFailover, problem.DatabaseNotListening, standby)
	b.noSwitchover(primary, standby, "to a server that doesn't listen on the VIP")

	b.succeeds(primary, "switchover", group, "--to", standby, "--force")
	b.awaitCause(api.StateDown, problem.DatabaseNotListening, standby)
	pid, epoch := b.serverPID(standby), b.epoch(standby)
	time.Sleep(2 * vipprobe.Every)
	if b.sameEpoch(standby, epoch); b.serverPID(standby) != pid {
		b.t.Error("the server was restarted for its missing listener")
	}
	b.switchover(primary)
	b.awaitCause(api.StateNoFailover, problem.DatabaseNotListening, standby) // it runs again by then
	b.restartWith(standby, setting("0.0.0.0"))
	b.needsNobody()
}

func ownAddress(node string) string {
	n, _ := lab.NodeNamed(node)
	return n.Addr.String()
}
