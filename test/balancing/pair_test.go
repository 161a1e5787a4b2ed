package balancing

import (
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

const (
	plainPair = `cluster: {nodes: {lb1: {}, lb2: {}}}
ledger: {ttl: 60s}
metrics: {listen: "127.0.0.1:9420"}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth0, vrid: 50, advert_interval: 5s, addresses: [10.1.0.100/24]}]
`
	pair = plainPair + `    virtual_servers:
      echo:
        addresses: ["10.1.0.100:7"]
        forwarding: direct
        scheduler: rr
        checks: [{tcp: {}, timeout: 1m}]
        real_servers: [10.1.0.11, 10.1.0.12, 10.1.0.13]
ipvs: {sync: {interface: eth0, id: 50}, tcp_fin_timeout: 2s}
`
)

func TestGuestKeepsConnections(t *testing.T) {
	tier.Long(t)
	b, inside := inGuest(t)
	if !inside {
		return
	}
	const address, table, threads = "10.1.0.100:7", "ipvsadm -Sn", "ipvsadm -L --daemon"
	b.serve("real1")
	b.serve("real2")
	b.on("lb2", "ipvsadm -A -t 192.0.2.1:80") // another program's
	b.configure(pair)
	stop1 := b.daemon("lb1")
	b.shows("the holder only sends", "lb1", threads, "master", "!backup")
	stop2 := b.daemon("lb2")
	b.shows("the backup only receives", "lb2", threads, "backup", "!master")
	b.shows("the backup has the table", "lb2", table, "10.1.0.11", "10.1.0.12", "!10.1.0.13")

	one, two := b.connect(address, "real1"), b.connect(address, "real2")
	alive := func() {
		t.Helper()
		b.must(answeredBy(one, "real1"))
		b.must(answeredBy(two, "real2"))
	}
	alive()
	b.shows("the backup knows the connections", "lb2", "ipvsadm -Lnc", one.LocalAddr().String(), two.LocalAddr().String())
	stop1(syscall.SIGTERM)
	alive()
	b.must(match(b.on("lb1", table+";"+threads), "!-A", "!daemon"))
	b.shows("the new holder only sends", "lb2", threads, "master", "!backup")

	b.reload("lb2", strings.Replace(pair, "10.1.0.12, ", "", 1))
	b.shows("a removed server drains", "lb2", table, "12:7 -g -w 0", "11:7 -g -w 1", "!10.1.0.13")
	alive()
	stop2(syscall.SIGKILL)
	b.daemon("lb2")
	b.shows("it still does after a crash", "lb2", "solevip status --run-dir /run/lb2", "draining", "connection refused", "are down: 10.1.0.13")
	t.Log(b.sh("solevip status --run-dir /run/lb2 || true"))
	b.shows("the page shows it", "lb2", "wget -qO- http://127.0.0.1:9420/", "10.1.0.12:7<td>draining", "connection refused")
	b.shows("so do the metrics", "lb2", "wget -qO- http://127.0.0.1:9420/metrics", `real_server="10.1.0.12:7",sorry="false",state="active",virtual_server="echo"} 1`)
	alive()
	two.Close()
	b.shows("it goes with its last connection", "lb2", table, "10.1.0.11", "!10.1.0.12")

	b.on("lb2", "ipvsadm -E -t "+address+" -s lc; ipvsadm --stop-daemon master")
	b.shows("changes by hand are repaired", "lb2", table+";"+threads, "-s rr", "master")
	b.reload("lb2", plainPair)
	b.shows("a removed virtual server drains", "lb2", table, "11:7 -g -w 0")
	b.must(answeredBy(one, "real1"))
	one.Close()
	b.shows("only the other program's service is left", "lb2", table+";"+threads+"; ls /run/lb2", "192.0.2.1", "!"+address, "!sync daemon", "!ipvs.state")
}
