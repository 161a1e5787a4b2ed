package machines_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/guest/guesttest"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// stacked is an interface on top of eth0, with a group of its own in the network 10.78.ID.0/24.
type stacked struct {
	name   string
	id     int
	create string
}

var stackedLinks = []stacked{
	{"vlan7", 7, "ip link add link eth0 name vlan7 type vlan id 7"},
	{"bond8", 8, `[ -e /sys/class/net/port8 ] || ip link add link eth0 name port8 type vlan id 8
		ip link add bond8 type bond mode active-backup miimon 100
		ip link set port8 master bond8`},
}

func (s stacked) address() string { return fmt.Sprintf("10.78.%d.50", s.id) }

func TestGuestKernels(t *testing.T) {
	tier.Long(t)
	guesttest.Require(t)
	c := newCluster(t, lab.Options{TTL: 10 * time.Second})
	c.edit(c.ConfigFile(), func(text string) string {
		for _, s := range stackedLinks {
			text += fmt.Sprintf("  %[1]s: {protection: fence, instances: [{interface: %[1]s, vrid: %d, addresses: [%s/24]}]}\n", s.name, s.id, s.address())
		}
		return text
	})
	c.must(c.Up())
	c.roles()
	for _, s := range stackedLinks {
		c.story(s.name+" is recreated", func(c cluster) { c.followsInterface(s) })
	}
	c.story("clocks have the right rate", cluster.keepsTime)
	c.story("ruleset is flushed", cluster.keepsGuard)
	c.story("saved ruleset is loaded", cluster.replacesCopy)
	c.story("daemon is killed", cluster.fallsSilentAndIsFenced)
}

// followsInterface creates an interface after the daemons have started, and then deletes and
// recreates it on both members, as a restart of the network does.
func (c cluster) followsInterface(s stacked) {
	create := func(node string) {
		n, _ := lab.NodeNamed(node)
		c.sh(node, fmt.Sprintf("%s\nip address add 10.78.%d.%d/24 dev %[4]s\nip link set %[4]s up", s.create, s.id, n.Addr.As4()[3], s.name))
	}
	members := []string{"db1", "db2"}
	reachable := func() error {
		var addresses string
		for _, node := range members {
			addresses += c.sh(node, "ip -brief address show "+s.name) + "\n"
		}
		if strings.Count(addresses, s.address()) != 1 {
			return fmt.Errorf("want %s on one member:\n%s", s.address(), addresses)
		}
		_, err := c.RunOn(c.ctx(), "arb", "ping", "-c1", "-W2", s.address()) // the host may have no VLANs
		return err
	}
	for _, n := range c.Machines() {
		create(n.Name)
	}
	c.eventually(reachable)
	for _, node := range members {
		c.sh(node, "ip link delete "+s.name)
		create(node)
	}
	c.eventually(reachable)
}

// keepsGuard flushes the holder's firewall while its daemon stands still. From Linux 6.9 on the
// guard stays. Before that it goes, and the daemon installs it again.
func (c cluster) keepsGuard() {
	holder, _ := c.roles()
	tables := c.sh(holder, "pid=$(cat /run/daemon.pid); kill -STOP $pid; nft flush ruleset; nft list tables; kill -CONT $pid")
	if stayed, want := strings.Contains(tables, "solevip_lab"), c.Kernel != guest.Debian12; stayed != want {
		c.t.Errorf("on Linux %s the guard stayed: %v, want %v", c.sh(holder, "uname -r"), stayed, want)
	}
	c.eventually(func() error {
		_, err := c.RunOn(c.ctx(), holder, "sh", "-c", "nft list set inet solevip_lab live4 | grep -F "+lab.VIP.String())
		return err
	})
}

// replacesCopy loads the holder's ruleset on both members. Before Linux 6.9 that works, and puts a
// copy with an open address in the guard's place.
func (c cluster) replacesCopy() {
	holder, backup := c.roles()
	saved := c.sh(holder, "nft list ruleset")
	const table = "nft -a list table inet solevip_lab | head -n 1" // a new table has a new handle
	for _, node := range []string{holder, backup} {
		copied, err := c.RunOn(c.ctx(), node, "sh", "-c",
			`pid=$(cat /run/daemon.pid); trap "kill -CONT $pid" EXIT; kill -STOP $pid; printf 'flush ruleset\n%s\n' "$0" | nft -f - && `+table, saved)
		if loads := c.Kernel == guest.Debian12; (err == nil) != loads {
			c.t.Fatalf("on %s the file loads: %v, want %v", node, err, loads)
		} else if !loads {
			continue
		}
		c.eventually(func() error {
			live := c.sh(node, "nft list set inet solevip_lab live4")
			if c.sh(node, table) == strings.TrimSpace(copied) || strings.Contains(live, lab.VIP.String()) != (node == holder) {
				return fmt.Errorf("%s has the copy, or a wrong guard:\n%s", node, live)
			}
			return nil
		})
	}
}

// fallsSilentAndIsFenced checks that the guard outlives the daemon and closes by itself, even for an
// address without a lifetime. Only then does the BMC become reachable, and cut the power.
func (c cluster) fallsSilentAndIsFenced() {
	holder, backup := c.roles()
	c.must(c.Cut(c.FromAll(holder + "-bmc")...))
	c.must(c.Kill(holder))
	c.sh(holder, fmt.Sprintf("ip address replace %s/24 dev eth0 valid_lft forever preferred_lft forever", lab.VIP))
	c.must(c.observer.Await(c.ctx(), func(holders []string) bool { return len(holders) == 0 }))
	if has, err := c.HasVIP(holder); !has {
		c.t.Errorf("%s is silent because the address is gone, not because of the guard (%v)", holder, err)
	}
	c.must(c.Heal())
	c.expectTakeover(backup, "power-off-verified")
	if c.Powered(holder) {
		c.t.Errorf("%s still has power", holder)
	}
}

// keepsTime checks that the guests' clocks run as fast as the host's, which every lease assumes.
func (c cluster) keepsTime() {
	const pause, tolerance = 3 * time.Second, 50 * time.Millisecond
	for _, n := range c.Machines() {
		uptime := func() time.Duration {
			seconds, _, _ := strings.Cut(c.sh(n.Name, "cat /proc/uptime"), " ")
			d, err := time.ParseDuration(seconds + "s")
			c.must(err)
			return d
		}
		began := time.Now()
		first := uptime()
		c.must(c.observer.Watch(c.ctx(), pause))
		counted := uptime() - first
		if most := time.Since(began); counted < pause-tolerance || counted > most+tolerance {
			c.t.Errorf("%s counted %v while %v to %v passed", n.Name, counted, pause, most)
		}
	}
}
