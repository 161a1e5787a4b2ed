package db_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// zoneRouter connects the three subnets of docs/node-port.md.
const zoneRouter = "web1"

var zoneAddress = map[string]string{"db1": "10.0.1.5", "db2": "10.0.2.5", "arb": "10.0.3.5", appHost: "10.0.3.9"}

// behindHAProxy has each node in its own subnet, and node ports instead of a VIP. HAProxy runs on
// the clients' host, at the address that is the VIP of other beds.
type behindHAProxy struct{ builtIn }

func (m behindHAProxy) options(lo *lab.Options, e engine, o options) {
	m.builtIn.options(lo, e, o)
	lo.Init = []string{"sh", "-e", private + "/network"}
}

func (behindHAProxy) prepare(b *bed) error {
	for _, host := range []string{zoneRouter, appHost, "arb"} {
		b.must(os.MkdirAll(b.file(host), 0o755))
	}
	b.shell(zoneRouter, `cd /proc/sys/net/ipv4; echo 1 >ip_forward; echo 0 | tee conf/*/send_redirects
		for n in 1 2 3; do ip address add 10.0.$n.1/24 dev eth0; done`)
	for host, address := range zoneAddress {
		script := fmt.Sprintf("ip address add %s/24 dev eth0 && ip route add default via %s1", address, address[:len(address)-1])
		if slices.Contains(members, host) {
			b.must(os.WriteFile(b.file(host, "network"), []byte(script), 0o644))
		} else {
			b.shell(host, script)
		}
		if n, is := lab.NodeNamed(host); is {
			b.replaceInConfig(n.Addr.String(), address)
			b.must(b.Cut(b.FromPeers(host)...)) // only the router connects them
		}
	}
	b.replaceInConfig(`instances:\n.*`, "node_port: 5000")
	b.replaceInConfig(`\z`, "  readers: {protection: lease, reads: "+group+", node_port: 5001}\n")
	b.shell(appHost, `ip address add "$0" dev lo`, lab.VIP.String())
	b.startHAProxy(appHost, net.JoinHostPort(lab.VIP.String(), b.engine.port()), "5000")
	return nil
}

func (b *bed) replaceInConfig(pattern, with string) {
	text, err := os.ReadFile(b.ConfigFile())
	b.must(err)
	b.must(os.WriteFile(b.ConfigFile(), regexp.MustCompile(pattern).ReplaceAll(text, []byte(with)), 0o600))
}

// startHAProxy changes nothing in the file that init writes but the address to bind.
func (b *bed) startHAProxy(host, bind, nodePort string) {
	program, err := postgres.HAProxy()
	need.Available(b.t, err)
	dir := b.t.TempDir() + "/orders"
	b.shell("", `"$0" init --dir "$1" --cluster orders --members "$2" --arbiters "$3" --group orders --node-port "$4" \
		--database mysql --protection lease && sed -i "s/bind .*/bind $5/" "$1/haproxy.cfg"`,
		b.Binary, dir, "db1="+zoneAddress["db1"]+",db2="+zoneAddress["db2"], "arb="+zoneAddress["arb"], nodePort, bind)
	b.shell(host, `"$0" -D -n 500 -f "$1"`, program, dir+"/haproxy.cfg") // it ends with its machine
}

// serverBehind returns the node whose server a client on a host reaches at an address.
func (b *bed) serverBehind(host, address string) (node string, err error) {
	ctx, cancel := context.WithTimeout(b.t.Context(), b.patience())
	defer cancel()
	db := b.engine.open("app", func(ctx context.Context) (net.Conn, error) { return b.Dial(ctx, host, address) })
	defer db.Close()
	err = db.QueryRowContext(ctx, b.engine.say(whoAreYou)[0]).Scan(&node)
	return node, err
}

func (b *bed) leadsTo(host, address, node string) {
	b.t.Helper()
	b.await(address+" leads from "+host+" to "+node, func() bool { is, _ := b.serverBehind(host, address); return is == node })
}

func (b *bed) portIsOnlyOn(node, port string) {
	b.t.Helper()
	b.leadsTo(appHost, zoneAddress[node]+port, node)
	if _, err := b.serverBehind(appHost, zoneAddress[lab.Other(node)]+port); !errors.Is(err, syscall.ECONNREFUSED) {
		b.t.Errorf("%s%s: got %v, want a refusal", lab.Other(node), port, err)
	}
}

// playBehindHAProxy plays on all kinds of server. The scene returns the last primary.
func playBehindHAProxy(t *testing.T, scene func(b *bed, o options, primary string) string) {
	for _, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		t.Run(o.kind(), func(t *testing.T) {
			t.Parallel()
			o.protection = underLease
			b := newBed(t, behindHAProxy{}, o)
			last := scene(b, o, b.primaryNode())
			b.load.end()
			acks := slices.DeleteFunc(b.acked(), func(a ack) bool { return a.past })
			lost := b.rows(last).lost(acks)
			if t.Logf("%d of %d acknowledged writes lost", len(lost), len(acks)); len(lost) > 0 {
				t.Fail()
			}
		})
	}
}

func TestHAProxyFollowsTheNodePort(t *testing.T) {
	tier.Long(t)
	playBehindHAProxy(t, func(b *bed, _ options, primary string) string {
		b.startHAProxy("db2", ":6000", "5000")
		for range 20 {
			primary = lab.Other(primary)
			b.switchover(primary)
			b.takenBy(primary)
			b.portIsOnlyOn(primary, ":5000")
			b.leadsTo("db2", "127.0.0.1:6000", primary)
			b.must(b.by.paired(b))
		}
		standby := lab.Other(primary)
		b.portIsOnlyOn(standby, ":5001")
		b.must(b.PowerOff(primary))
		b.takenBy(standby)
		b.leadsTo(appHost, zoneAddress[standby]+":5001", standby)
		return standby
	})
}

// HAProxy lets two sections bind one port, and would then divide the clients between the clusters.
func TestHAProxyRefusesTwoClustersOnOnePort(t *testing.T) {
	tier.Long(t)
	program, err := postgres.HAProxy()
	need.Available(t, err)
	const script = `"$0" init --cluster "$1" --group "$1" --members a=10.0.1.5,b=10.0.2.5,c=10.0.3.5 --node-port 5000 \
		--database mysql --protection lease >/dev/null && cat "$1/haproxy.cfg" >>all.cfg && "$2" -c -f all.cfg`
	dir := t.TempDir()
	for i, cluster := range []string{"orders", "billing"} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script, solevip, cluster, program)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if i == 0 && err != nil || i == 1 && !strings.Contains(string(out), "same custom id") {
			t.Errorf("with %s: %v\n%s", cluster, err, out)
		}
	}
}

// MariaDB and MySQL block a host after 100 connections that end without a login.
func TestHAProxysChecksReachNoServer(t *testing.T) {
	tier.Long(t)
	playBehindHAProxy(t, func(b *bed, o options, primary string) string {
		b.load.end()
		if o.postgresql {
			b.clientsWaitForAPrimary(primary)
			return primary
		}
		aborted := func() (n int) {
			schema := map[bool]string{false: "information_schema", true: "performance_schema"}[o.mysql]
			fmt.Sscan(b.mustDo(primary, "SELECT variable_value FROM "+schema+".global_status WHERE variable_name = 'Aborted_connects'"), &n)
			return n
		}
		before := aborted()
		for port := range 5 {
			b.startHAProxy(appHost, fmt.Sprint(":700", port), "5000")
		}
		time.Sleep(10 * time.Second)
		if n := aborted() - before; n > 20 { // a check is completed if HAProxy stalls
			b.t.Errorf("the server counted %d of about 60 checks", n)
		}
		before = aborted()
		conn, err := b.Dial(b.t.Context(), appHost, zoneAddress[primary]+":5000")
		b.must(err)
		conn.Close()
		b.await("the server counts a complete connection", func() bool { return aborted() > before })
		return primary
	})
}

// clientsWaitForAPrimary connects while all members refuse. Only the client that stays may arrive.
func (b *bed) clientsWaitForAPrimary(node string) {
	b.startHAProxy(appHost, ":7000", "5002")
	time.Sleep(2 * time.Second) // until HAProxy has marked all members down
	for _, stays := range []bool{false, true} {
		conn, err := b.Dial(b.t.Context(), appHost, "127.0.0.1:7000")
		b.must(err)
		defer conn.Close()
		fmt.Fprintln(conn, stays)
		if time.Sleep(2 * time.Second); !stays {
			conn.Close()
		}
	}
	listener, err := b.Listen(node, ":5002")
	b.must(err)
	defer listener.Close()
	defer time.AfterFunc(b.patience(), func() { listener.Close() }).Stop()
	for stayed := false; !stayed; {
		conn, err := listener.Accept()
		b.must(err)
		defer conn.Close()
		if _, err := fmt.Fscan(conn, &stayed); err == nil && !stayed {
			b.t.Error("HAProxy passed on a connection that its client had closed")
		}
	}
}

func TestNodePortAcknowledgesNoCancelledCommit(t *testing.T) {
	tier.Long(t)
	playBehindHAProxy(t, func(b *bed, o options, primary string) string {
		b.hastyClients(o, primary)
		b.more(200)
		standby := lab.Other(primary)
		b.shell(zoneRouter, `for peer; do ip rule add from $0 to $peer blackhole && ip rule add from $peer to $0 blackhole; done`,
			zoneAddress[primary], zoneAddress[standby], zoneAddress["arb"])
		b.takenBy(standby)
		b.portIsOnlyOn(standby, ":5000")
		return standby
	})
}

func TestOperatingANodePort(t *testing.T) {
	tier.Long(t)
	b := newBed(t, behindHAProxy{}, options{postgresql: true, protection: underLease})
	b.load.end()
	primary := b.primaryNode()
	standby := lab.Other(primary)
	b.portIsOnlyOn(standby, ":5001")
	for _, args := range [][]string{
		{"status"},
		{"doctor", "--all", "-c", b.ConfigFile(), "--node", primary},
		{"check", "-c", b.ConfigFile(), "--node", primary},
	} {
		out, _ := b.ask(primary, args...)
		if t.Log(out); !strings.Contains(out, "port 5000") || regexp.MustCompile(`247\.86|VRRP|ARP|gateway`).MatchString(out) {
			t.Errorf("%s must name the port, and nothing that only a VIP needs", args[0])
		}
	}
	hosts := "postgresql://app@" + zoneAddress[standby] + ":5000," + zoneAddress[primary] + ":5000/postgres"
	resume := b.freeConnections() // psql tries only once
	b.shell(appHost, `"$0" -X "$1" -c "INSERT INTO shop.orders VALUES (1)"`, postgreSQL{}.programs()+"/psql", hosts)
	resume()
	reload := func(pattern, with string) {
		b.replaceInConfig(pattern, with)
		for _, node := range []string{"arb", standby, primary} {
			b.must(b.command(node, "reload"))
		}
	}

	other, err := b.Listen(primary, ":5002")
	b.must(err)
	b.replaceInConfig("port: 5000", "port: 5002")
	if out, err := b.ask(primary, "reload"); err == nil || !strings.Contains(out+err.Error(), "a program listens") {
		t.Errorf("a reload took another program's port: %v\n%s", err, out)
	}
	b.must(other.Close())
	reload("port: 5002", "port: 5003")
	b.await("the new port is open", func() bool {
		primary = b.primaryNode()
		is, _ := b.serverBehind(appHost, zoneAddress[primary]+":5003")
		return is == primary
	})
	b.must(b.by.paired(b))
	standby = lab.Other(primary)

	epoch := b.epoch(primary)
	reload("node_port: 5003", "node_port: 5003\n    instances: [{interface: eth0, vrid: 50, addresses: [10.77.0.51/24]}]")
	b.leadsTo(appHost, "10.77.0.51:"+b.engine.port(), primary)
	reload("node_port: 5003", "# no port")
	if _, err := b.serverBehind(appHost, zoneAddress[primary]+":5003"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the removed port: got %v, want a refusal", err)
	}
	reload("# no port", "node_port: 5000")
	b.portIsOnlyOn(primary, ":5000")
	reload("instances:.*", "")
	b.leadsTo(primary, "127.0.0.1:5000", primary)
	b.sameEpoch(primary, epoch)

	b.must(b.by.paired(b))
	b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
	b.portIsOnlyOn(standby, ":5000")
	b.must(b.SignalDaemon(primary, syscall.SIGCONT))
	b.must(b.by.paired(b))
	primary, standby = standby, primary

	_, err = b.do(standby, "ALTER SYSTEM SET listen_addresses = '"+zoneAddress[standby]+"'")
	b.must(err)
	b.signalServer(standby, syscall.SIGINT)
	b.tells(primary, "needs a database server that also listens on 247.86.")
}
