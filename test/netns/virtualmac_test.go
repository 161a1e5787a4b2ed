package netns_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

const virtualMAC = "00:00:5e:00:01:32" // of virtual router 50

// newVirtualMACCluster has the VIP on a virtual MAC, and a route from it. It has no judge: who knows a holder by its MAC
// address sees only one here. The switch knows them by their ports.
func newVirtualMACCluster(t *testing.T) *cluster {
	t.Helper()
	c := newClusterOff(t, func(o *lab.Options) {
		o.Instance = fmt.Sprintf("virtual_mac: true, routes: [{to: 198.18.0.0/15, via: 10.77.0.100, source: %v}]", lab.VIP)
	})
	c.must(c.judge.Stop())
	c.judge = nil
	c.must(c.Up())
	ctx, cancel := c.within()
	defer cancel()
	c.must(c.AwaitWhole(ctx))
	return c
}

// in runs a command in a namespace of the lab.
func (c *cluster) in(part string, command ...string) (string, error) {
	out, err := exec.Command("ip", append([]string{"netns", "exec", c.Namespace(part)}, command...)...).CombinedOutput()
	return string(out), err
}

// eventually waits for something to hold.
func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	check := time.NewTicker(20 * time.Millisecond)
	defer check.Stop()
	for end := time.Now().Add(patience); !holds(); <-check.C {
		if time.Now().After(end) {
			c.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// answersAt waits until the VIP answers, and the switch sends frames for its MAC address to a machine.
func (c *cluster) answersAt(node string) {
	c.t.Helper()
	c.eventually("the VIP answers at "+node, func() bool {
		_, err := c.in("client", "ping", "-n", "-c1", "-W0.2", lab.VIP.String())
		ports, _ := c.in("sw", "bridge", "fdb", "show", "br", "br0")
		return err == nil && strings.Contains(ports, virtualMAC+" dev "+node+" ")
	})
	if got, _ := c.in("client", "ip", "neigh", "show", lab.VIP.String()); !strings.Contains(got, virtualMAC) {
		c.t.Errorf("the client's neighbour table: %s", got)
	}
	for _, member := range []string{"db1", "db2"} {
		routes, _ := c.in(member, "ip", "route", "show", "proto", "112")
		if has := strings.Contains(routes, "198.18.0.0/15"); c.Powered(member) && has != (member == node) {
			c.t.Errorf("%s holds, and %s has the route: %v", node, member, has)
		}
	}
}

var transmitted = regexp.MustCompile(`(\d+) packets transmitted, (\d+) received`)

// A client that pings all the while: a planned move costs it next to nothing, and its neighbour table stays as it is.
func TestVirtualMACMoves(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newVirtualMACCluster(t)
	holder := lab.GroupOf(c.status("arb")).Holder
	successor := lab.Other(holder)
	c.answersAt(holder)
	// Whatever announcements say, the client keeps what it has: it is the switch that learns.
	if out, err := c.in("client", "ip", "neigh", "replace", lab.VIP.String(), "lladdr", virtualMAC, "dev", "eth0", "nud", "permanent"); err != nil {
		t.Fatal(out)
	}
	const every = 10 * time.Millisecond
	ping := exec.Command("ip", "netns", "exec", c.Namespace("client"), "ping", "-n", "-q", "-i", "0.01", lab.VIP.String())
	var said strings.Builder
	ping.Stdout = &said
	c.must(ping.Start())
	ctx, cancel := c.within()
	defer cancel()
	c.must(c.Switchover(ctx, successor))
	c.answersAt(successor)
	c.must(ping.Process.Signal(syscall.SIGINT))
	if err := ping.Wait(); err != nil {
		t.Fatal(err)
	}
	m := transmitted.FindStringSubmatch(said.String())
	if m == nil {
		t.Fatalf("ping said: %s", said.String())
	}
	sent, _ := strconv.Atoi(m[1])
	got, _ := strconv.Atoi(m[2])
	t.Logf("%d of %d pings lost, one each %v", sent-got, sent, every)
	if lost := time.Duration(sent-got) * every; lost > tier.Limit(c.TTL) {
		t.Errorf("an outage of about %v; want less than %v, which a holder that is silent is given", lost, c.TTL)
	}
}

// The holder's daemon is killed while nobody can fence it: its kernel takes the virtual MAC off the wire with the VIP, and the
// route from it, and only then can somebody else have them.
func TestVirtualMACOfAKilledDaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newVirtualMACCluster(t)
	holder := lab.GroupOf(c.status("arb")).Holder
	successor := lab.Other(holder)
	c.answersAt(holder)
	bmc, err := c.BMC(holder)
	c.must(err)
	c.must(bmc.Freeze())
	killed := time.Now()
	c.must(c.Kill(holder))
	c.eventually("the VIP is off "+holder, func() bool {
		has, err := c.HasVIP(holder)
		return err == nil && !has
	})
	t.Logf("off its link %v after the kill", time.Since(killed).Round(10*time.Millisecond))
	if out, err := c.in("client", "ping", "-n", "-c3", "-i0.1", "-W0.2", lab.VIP.String()); err == nil {
		t.Errorf("it answers: %s", out)
	}
	if routes, err := c.in(holder, "ip", "route"); err != nil || strings.Contains(routes, "198.18.0.0/15") {
		t.Errorf("the route from the VIP is left: %s", routes)
	}
	link, err := c.in(holder, "ip", "link", "show", "vrrp.50")
	if err != nil || !strings.Contains(link, ",UP") {
		t.Errorf("the link is down, so that the guard over it had nothing to prove: %s", link)
	}
	sentBefore := c.sentBy(holder, "vrrp.50")
	c.in(holder, "ping", "-n", "-c2", "-i0.1", "-W0.1", "-I", "vrrp.50", "10.77.0.100")
	if after := c.sentBy(holder, "vrrp.50"); after != sentBefore {
		t.Errorf("%d frames left from the virtual MAC", after-sentBefore)
	}
	c.says(successor, func(s api.Status) bool { return lab.GroupOf(s).Suspect == holder })
	c.must(bmc.Thaw())
	c.answersAt(successor)
}

// sentBy counts the packets that an interface has sent.
func (c *cluster) sentBy(part, link string) int {
	c.t.Helper()
	out, err := c.in(part, "cat", "/sys/class/net/"+link+"/statistics/tx_packets")
	n, errNumber := strconv.Atoi(strings.TrimSpace(out))
	if err != nil || errNumber != nil {
		c.t.Fatalf("packets of %s: %s", link, out)
	}
	return n
}
