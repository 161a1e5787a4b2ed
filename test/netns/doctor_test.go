package netns_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// commandPrints repeats a command of solevip in a namespace until each pattern matches in its output.
func commandPrints(t *testing.T, namespace string, args []string, patterns ...string) {
	t.Helper()
	var out []byte
	missing := func(pattern string) bool { return !regexp.MustCompile("(?m)" + pattern).Match(out) }
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		out, _ = exec.Command("ip", append([]string{"netns", "exec", namespace, solevip}, args...)...).CombinedOutput()
		if !slices.ContainsFunc(patterns, missing) {
			return
		}
	}
	t.Fatalf("solevip %s doesn't print %q:\n%s", args[0], patterns[slices.IndexFunc(patterns, missing)], out)
}

func (r *routers) prints(node, verb string, patterns ...string) {
	r.t.Helper()
	args := []string{verb, "--run-dir", filepath.Join(r.dir, node, "run")}
	if verb != "status" {
		args = append(args, "-c", r.file, "--node", node)
	}
	if verb == "doctor" {
		args = append(args, "--all", "--state-dir", filepath.Join(r.dir, node, "state"))
	}
	commandPrints(r.t, r.ns(node), args, patterns...)
}

// firewall is what has nft replace the table fw by one with these rules at a hook.
func firewall(hook, rules string) string {
	return "add table inet fw; delete table inet fw; table inet fw { chain c { type filter hook " + hook + " priority 0; " + rules + "; }; }"
}

// db2 drops adverts and rejects new connections from db1. The cluster goes on working, by the
// connections that it has and through the arbiter.
func TestDoctorTriesTheFirewall(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	c := newCluster(t, func(o *lab.Options) { o.Protection, o.TTL = "lease", 3*time.Second })
	doctor := func(node string, patterns ...string) {
		t.Helper()
		commandPrints(t, c.Namespace(node), []string{
			"doctor", "--all", "-c", c.ConfigFile(), "--node", node,
			"--run-dir", c.RunDir(node), "--state-dir", t.TempDir(),
		}, patterns...)
	}
	doctor("db2", `^ok +firewall`, `^ok +adverts db1`, `^ok +peer arb +connects to this node`)
	if out, err := c.in("db2", "nft", firewall("input", "ip protocol 112 drop; ip saddr 10.77.0.11 tcp dport 7420 tcp flags syn reject with tcp reset")); err != nil {
		t.Fatal(out)
	}
	doctor("db2", `^problem +firewall .*against VRRP`, `^problem +firewall .*tcp dport 7420`, `^problem +peer db1 +db1 can't connect to this node`)
	doctor("db1", `^problem +adverts db2 +db2 runs, but`, `^problem +peer db2 +the daemon is running, but`, `^unknown +firewall`)
}

// saysOf runs doctor, and wants a single line about another node, and none about a firewall. The
// first run that can read the ledger counts: an election or a stall suspends the quorum briefly.
func (c *cluster) saysOf(on, node, pattern string) {
	c.t.Helper()
	var out []byte
	c.until("doctor finds a quorum", func() bool {
		out, _ = exec.Command("ip", "netns", "exec", c.Namespace(on), solevip,
			"doctor", "--all", "-c", c.ConfigFile(), "--node", on,
			"--run-dir", c.RunDir(on), "--state-dir", c.t.TempDir()).CombinedOutput()
		return !strings.Contains(string(out), "has no quorum")
	})
	lines := regexp.MustCompile(`(?m)^\w+ +(\w+ `+node+`|firewall) .*`).FindAllString(string(out), -1)
	if len(lines) != 1 || !regexp.MustCompile(pattern).MatchString(lines[0]) {
		c.t.Errorf("doctor on %s has not one line of %s, like %q:\n%s", on, node, pattern, out)
	}
}

func TestDoctorKnowsTheLedger(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, up := range map[string]func(*testing.T) *cluster{
		"built in": func(t *testing.T) *cluster { return newCluster(t, longTTL) },
		"arbiters": func(t *testing.T) *cluster { return newCluster(t, longTTL, remoteArbiters) },
		"etcd":     func(t *testing.T) *cluster { return newClusterOnEtcd(t, longTTL).cluster },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := up(t)
			holder, backup := "db1", "db2"
			if c.holder() != holder {
				holder, backup = backup, holder
			}
			c.stopDaemon(backup) // it still counts as beating when doctor begins
			c.saysOf(holder, backup, `^warning +peer .*(the daemon is not running|the machine is up).* systemctl start solevip  # on `+backup+`$`)
			c.must(c.Start(backup))
			c.whole()
			c.must(c.PowerOff(holder))
			c.answers(backup)
			c.saysOf(backup, holder, `^problem +peer .* was fenced or confirmed dead, and has not rejoined \(by `+backup+`: the node stopped responding\)`)
		})
	}
}

const doctorsPair = `
cluster: {nodes: {lb1: {address: 192.0.2.1}, lb2: {address: 192.0.2.2}}}
groups:
  web:
    protection: vrrp
    preempt: true
    priority: {lb1: 200, lb2: 100}
    instances:
      - {interface: eth0, vrid: 51, addresses: [192.0.2.10/24], advert_interval: 200ms}
      - {interface: eth0, vrid: 52, addresses: [192.0.2.11/24], advert_interval: 200ms, unicast: true}
      - {interface: eth0, vrid: 53, addresses: ["fe80::10/64", "2001:db8::10/64"], advert_interval: 200ms}
`

func TestDoctorTriesEachPathOfAdverts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10")
	r.write(doctorsPair)
	r.start("lb1")
	r.start("lb2")
	r.prints("lb2", "doctor", `passed on eth0 by multicast$`, `passed on eth0 by unicast$`, `passed on eth0 by multicast over IPv6$`,
		`^ok +firewall`, `^ok +addresses +.*respond`, `^0 problems`)
	r.must(r.in("lb1", "nft", "table arp port { chain c { type filter hook output priority 0; arp saddr ip 192.0.2.10 drop; }; }"))
	r.prints("lb2", "doctor", `^problem +address 192.0.2.10 +lb1 holds this VIP, but no ARP or NDP reply`)
	r.must(r.in("lb1", "nft", firewall("output", "ip daddr 224.0.0.0/4 drop")))
	r.prints("lb1", "doctor", `^problem +adverts lb2 +can't be sent on eth0 by multicast:`, `passed on eth0 by unicast$`, `^unknown +firewall`)
	r.prints("lb1", "status", `adverts of virtual router 51 can't be sent`)
}

// Before its first start, lb2 has a file with the VRID of another cluster, an address that is in
// use, and one of another network.
func TestDoctorChecksTheNetworkWithoutADaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t, "192.0.2.10")
	r.write(doctorsPair)
	r.start("lb1")
	r.prints("lb1", "status", "holding")
	r.prints("lb2", "doctor", `^ok +firewall`, `^0 problems`)
	r.write(`
cluster: {name: other, nodes: {lb1: {}, lb2: {address: 192.0.2.2}}}
groups:
  mail: {protection: vrrp, instances: [{interface: eth0, vrid: 51, addresses: [192.0.2.11/24, 198.51.100.9/24]}]}
`)
	const astray = `198.51.100.9 would be on eth0, which has 192.0.2.2/24`
	r.prints("lb2", "doctor", `^problem +group mail +192.0.2.1 belongs to another cluster`, `^problem +address 192.0.2.11 +another host has this VIP`,
		`^problem +group mail +`+astray, `^warning +adverts lb1`)
	commandPrints(t, r.ns("lb2"), []string{"check", r.file, "--run-dir", t.TempDir()}, `^warning: .*groups.mail: `+astray)
}

// lb2 is the gateway, and ignores announcements for two of the addresses.
func TestGatewayThatDoesNotLearn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	r := newRouters(t)
	r.write(strings.Replace(doctorsPair, "unicast: true", "virtual_mac: true", 1))
	stale := map[string]string{"192.0.2.10": "192.0.2.2", "2001:db8::10": "fe80::2"}
	for address, gateway := range stale {
		r.ip("-n", r.ns("lb1"), "route", "add", "default", "via", gateway, "dev", "eth0")
		r.ip("-n", r.ns("lb2"), "neighbour", "add", address, "lladdr", "02:00:00:00:00:99", "dev", "eth0")
	}
	r.start("lb1")
	r.prints("lb1", "status", `up, but clients can't reach it`, `not learnt where 192.0.2.10 is`, `not learnt where 2001:db8::10 is`)
	r.prints("lb1", "doctor", `^problem +group web +192.0.2.10 is up on eth0, but the gateway 192.0.2.2`)
	r.prints("lb1", "check", `^warning: .*not learnt where 192.0.2.10 is`)
	for address := range stale {
		r.ip("-n", r.ns("lb2"), "neighbour", "del", address, "dev", "eth0")
	}
	r.eventually("all addresses count as reached", func() bool {
		g := r.group("lb1")
		return g.Up && len(g.Unreachable) == 0
	})
}
