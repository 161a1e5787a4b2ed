package netns_test

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// clientFirewall tracks connections and drops invalid packets, as ufw does.
const clientFirewall = `table inet fw { chain in { type filter hook input priority 0;
	ct state established,related accept; meta l4proto tcp drop; }; }`

// TestWaitingClientsAreReleased has clients without timeouts or keepalives wait at a holder that
// is cut off from everything, and that either still runs or is fenced.
func TestWaitingClientsAreReleased(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	lease := func(o *lab.Options) { o.Protection = "lease" }
	for name, change := range map[string][]func(*lab.Options){
		"raft and a fence":      nil,
		"raft without failsafe": {lease, noFailsafe},
		"etcd":                  {lease, ownEtcd},
		"arbiters":              {lease, remoteArbiters},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, append(change, func(o *lab.Options) {
				if o.IPv6 = true; o.OwnEtcd {
					need.Available(t, lab.EtcdAvailable())
				}
			})...)
			_, err := c.in("client", "nft", clientFirewall)
			c.must(err)
			for part, address := range map[string]string{"db1": "fd77::11/64", "db2": "fd77::12/64", "client": "fd77::99/64"} {
				_, err := c.in(part, "ip", "address", "add", address, "dev", "eth0", "nodad")
				c.must(err)
			}
			holder := c.holder()
			clients := c.waitingClients(holder, 7000, lab.VIP, lab.VIP6)
			time.Sleep(min(tier.Limit(2*time.Second), 4*time.Second)) // until the connections are covered
			c.must(c.Cut(c.FromAll(holder)...))
			if c.Protection == "fence" {
				c.must(c.PowerOff(holder))
			}
			c.answers(lab.Other(holder))
			c.areReset(clients)
		})
	}
}

// TestClientsOfAHolderWithoutPeersAreReleased also has clients that connect after the cut.
func TestClientsOfAHolderWithoutPeersAreReleased(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, func(o *lab.Options) { o.Protection, o.TTL = "lease", 5*time.Second })
	holder := c.holder()
	clients := c.waitingClients(holder, 7000, lab.VIP)
	time.Sleep(2 * time.Second)
	c.must(c.Cut(c.FromPeers(holder)...))
	clients = append(clients, c.waitingClients(holder, 7001, lab.VIP)...)
	c.answers(lab.Other(holder))
	c.areReset(clients)
}

func (c *cluster) areReset(clients []net.Conn) {
	c.t.Helper()
	deadline := time.Now().Add(tier.Limit(2 * time.Second))
	for _, conn := range clients {
		c.must(conn.SetReadDeadline(deadline))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			c.t.Errorf("a client of %v gets %v", conn.RemoteAddr(), err)
		}
	}
}

// waitingClients connects to each of a holder's addresses.
func (c *cluster) waitingClients(holder string, port uint16, vips ...netip.Addr) (all []net.Conn) {
	c.t.Helper()
	ctx, cancel := c.within()
	defer cancel()
	for _, vip := range vips {
		at := netip.AddrPortFrom(vip, port).String()
		server, err := c.Listen(holder, at)
		c.must(err)
		c.t.Cleanup(func() { server.Close() })
		conn, err := c.Dial(ctx, "client", at)
		c.must(err)
		c.t.Cleanup(func() { conn.Close() })
		c.must(conn.(*net.TCPConn).SetKeepAlive(false))
		all = append(all, conn)
	}
	return all
}
