package machines_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// The same virtual server for both programs. By their weights web1 alone is a quorum, and web2 isn't.
const (
	solevipWeb2     = "          - {address: 10.77.0.22, weight: 1}\n"
	solevipBalancer = `    virtual_servers:
      www:
        addresses: ["10.77.0.50:80"]
        forwarding: direct
        scheduler: rr
        quorum: 2
        sorry_server: 10.77.0.23
        checks: [{tcp: {}, interval: 1s, timeout: 5s}]
        real_servers:
          - {address: 10.77.0.21, weight: 2}
` + solevipWeb2 + `ipvs:
  sync: {interface: eth0, id: 50}
`

	keepalivedCheck    = "TCP_CHECK {\nconnect_timeout 5\n}\n"
	keepalivedWeb1     = "real_server 10.77.0.21 80 {\nweight 2\n" + keepalivedCheck + "}\n"
	keepalivedWeb2     = "real_server 10.77.0.22 80 {\nweight 1\n" + keepalivedCheck + "}\n"
	keepalivedBalancer = `global_defs {
    lvs_sync_daemon eth0 inst db id 50
}
virtual_server 10.77.0.50 80 {
    protocol TCP
    lvs_method DR
    lvs_sched rr
    quorum 2
    sorry_server 10.77.0.23 80
    delay_loop 1
` + keepalivedWeb1 + keepalivedWeb2 + "}\n"
)

// TestGuestsBalanceLoad logs a table of both balancers. Of keepalived it requires only that new
// connections reach the right servers.
func TestGuestsBalanceLoad(t *testing.T) {
	tier.Long(t)
	guesttest.Require(t)
	for _, program := range []string{lab.Solevip, lab.Keepalived} {
		t.Run(program, func(t *testing.T) {
			// Three missed adverts take about as long as the ttl.
			c := newCluster(t, lab.Options{Program: program, RealServers: true, TTL: 10 * time.Second, Advert: 3 * time.Second})
			c.editBalancer(func(text, balancer, _ string) string { return text + balancer })
			web1, web2 := c.serve("web1"), c.serve("web2")
			c.serve("sorry")
			c.must(c.Up())
			c.awaitServers("web1", "web2")

			c.step("a real server dies", func() { web2.Close() }, "web1")
			c.step("it returns", func() { c.serve("web2") }, "web1", "web2")
			holder := c.cutPowerUnderLoad()
			c.step("the quorum is lost", func() { web1.Close() }, "sorry")
			c.step("the quorum is back", func() { c.serve("web1") }, "web1", "web2")
			c.reloadWithoutWeb2(holder)
		})
	}
}

// editBalancer changes the program's files. The change gets the virtual server and web2 in their syntax.
func (c cluster) editBalancer(change func(text, balancer, web2 string) string) {
	if c.Program == lab.Solevip {
		c.edit(c.ConfigFile(), func(text string) string { return change(text, solevipBalancer, solevipWeb2) })
		return
	}
	for _, node := range []string{"db1", "db2"} {
		c.edit(c.KeepalivedFile(node), func(text string) string { return change(text, keepalivedBalancer, keepalivedWeb2) })
	}
}

// step does something, and waits until new connections reach the given servers.
func (c cluster) step(name string, do func(), servers ...string) {
	c.t.Helper()
	began := time.Now()
	do()
	c.awaitServers(servers...)
	c.t.Logf("%s: new connections reach %v after %.1f s", name, servers, time.Since(began).Seconds())
}

func (c cluster) expectAlive(conns []connection) {
	c.t.Helper()
	count := alive(conns)
	c.t.Logf("%d of %d open connections go on", count, len(conns))
	if len(conns) == 0 || count < len(conns) && c.Program == lab.Solevip {
		c.t.Error("want all of them, and at least one")
	}
}

// cutPowerUnderLoad returns the new holder.
func (c cluster) cutPowerUnderLoad() string {
	holder := "db1" // keepalived preempts
	if c.Program == lab.Solevip {
		holder, _ = c.roles()
	}
	backup := lab.Other(c.awaitHolder(holder))
	c.eventually(func() error {
		_, err := c.RunOn(c.ctx(), backup, "sh", "-c", "ipvsadm --list --daemon | grep backup")
		return err
	})
	conns := c.open(1000)
	c.eventually(func() error {
		known, _ := strconv.Atoi(c.sh(backup, "grep -c ESTABLISHED /proc/net/ip_vs_conn || true"))
		if known < len(conns) {
			return fmt.Errorf("%s knows %d connections", backup, known)
		}
		return nil
	})
	c.step("the holder's power is cut", func() {
		c.must(c.PowerOff(holder))
		c.awaitHolder(backup)
	}, "web1", "web2")
	c.expectAlive(conns)
	for _, conn := range conns {
		conn.Close()
	}
	return backup
}

func (c cluster) reloadWithoutWeb2(holder string) {
	conns := slices.DeleteFunc(c.open(20), func(conn connection) bool { return conn.server != "web2" })
	c.editBalancer(func(text, _, web2 string) string { return strings.Replace(text, web2, "", 1) })
	c.step("a reload removes a real server", func() { c.must(c.SignalDaemon(holder, syscall.SIGHUP)) }, "web1")
	c.expectAlive(conns)
}
