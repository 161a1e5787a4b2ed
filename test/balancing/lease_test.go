package balancing

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

const leased = `cluster: {name: lb, insecure: true, nodes: {lb1: {address: 10.1.0.1}}}
ledger: {ttl: 60s}
groups:
  web:
    protection: lease
    instances: [{interface: eth0, vrid: 50, addresses: [10.1.0.100/24], excluded: ["fd01::100/64"]}]
    virtual_servers:
      direct: {addresses: ["10.1.0.100:7"], forwarding: direct, real_servers: [10.1.0.11]}
      stream: {addresses: ["10.1.0.100:9"], protocol: udp, forwarding: nat, real_servers: ["10.1.0.12:99"]}
      marked: {marks: [7], forwarding: direct, real_servers: [10.1.0.11]}
      marked6: {marks: [7], forwarding: direct, real_servers: ["fd01::11"]}
`

// The marked addresses are not the group's. The client and real2 go on sending to lb1 whatever
// happens, as neighbours with stale caches do.
const routed = `ip -n client route add 10.9.9.9 via 10.1.0.1; ip -n client route add fd09::9 via fd01::1
ip -n client route add 10.1.0.100 via 10.1.0.1; ip -n real2 route add 10.1.0.9 via 10.1.0.1
ip route add local 10.9.9.9 dev lo; ip route add local fd09::9 dev lo
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
nft 'table inet marks { chain in { type filter hook input priority mangle; ip daddr 10.9.9.9 meta mark set 7; ip6 daddr fd09::9 meta mark set 7; }; }'`

func TestGuestAnswersOnlyDuringTheLease(t *testing.T) {
	tier.Long(t)
	b, inside := inGuest(t)
	if !inside {
		return
	}
	b.on("lb1", routed)
	b.serve("real1")
	b.configure(leased)
	stop := b.daemon("lb1")
	addresses := []string{"10.1.0.100:7", "10.9.9.9:7", "[fd09::9]:7"}
	var open []net.Conn
	for _, a := range addresses {
		open = append(open, b.connect(a, "real1"))
	}
	push := b.stream()
	t.Log(b.on("lb1", "nft list chain inet solevip_lb balancedin; nft list chain inet solevip_lb balancedout"))

	stop(syscall.SIGKILL)
	b.must(push())
	for _, c := range open {
		b.must(answeredBy(c, "real1"))
	}
	b.shows("the lease ends", "lb1", "nft list set inet solevip_lb live4; nft list set inet solevip_lb live6", "set live6", "!elements")
	for i, a := range addresses {
		fmt.Fprintln(open[i], "who")
		if _, err := b.dial(a); err == nil || receives(open[i]) == nil {
			t.Errorf("%s is balanced after the lease", a)
		}
	}
	if push() == nil {
		t.Error("a NAT reply has the address as its source after the lease")
	}

	// It was the guard that stopped them.
	b.on("lb1", "nft flush chain inet solevip_lb balancedin; nft flush chain inet solevip_lb balancedout")
	b.eventually("without the guard, replies pass", push)
	b.connect(addresses[1], "real1")
	b.connect(addresses[2], "real1")

	stop = b.daemon("lb1")
	b.connect(addresses[0], "real1")
	stop(syscall.SIGTERM)
	b.must(match(b.table("lb1"), "!-A"))
}

// stream opens a UDP flow through NAT. Each push sends a datagram from the server to the client.
func (b bed) stream() (push func() error) {
	var server net.PacketConn
	var client net.Conn
	var errServer, errClient error
	b.in("real2", func() { server, errServer = net.ListenPacket("udp", "10.1.0.12:99") })
	b.in("client", func() { client, errClient = net.Dial("udp", "10.1.0.100:9") })
	b.must(errors.Join(errServer, errClient))
	push = func() error {
		server.WriteTo([]byte{1}, client.LocalAddr())
		return receives(client)
	}
	b.eventually("NAT works", func() error {
		client.Write([]byte{1})
		return push()
	})
	return push
}

func receives(c net.Conn) error {
	c.SetDeadline(time.Now().Add(3 * time.Second))
	_, err := c.Read(make([]byte, 1))
	return err
}
