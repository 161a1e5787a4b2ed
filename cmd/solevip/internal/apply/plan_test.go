package apply

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/config"
)

const configuration = `cluster:
  name: orders
  insecure: true
  nodes: {db1: {address: 10.0.0.5}, db2: {address: 10.0.0.6}, arb: {address: 10.0.0.7, role: arbiter}}
groups:
  orders: {protection: lease, instances: [{interface: eth0, vrid: 100, addresses: [10.0.0.100/24]}]}
`

func healthyStatus(name string) *api.Status {
	return &api.Status{
		Node: name, Cluster: "orders", Version: "1", Quorum: true, Configuration: api.Configuration{InForce: true},
		Nodes: []api.Machine{
			{Name: "db1", Role: "member"}, {Name: "db2", Role: "member"}, {Name: "arb", Role: "arbiter"},
		},
		Groups: []api.Group{{
			Name: "orders", Protection: "lease", Holder: "db1", Held: true, Up: name == "db1",
			Verdict: api.Verdict{State: api.StateReady},
		}},
	}
}

// healthyCluster matches its directory. db1 is the holder.
func healthyCluster(t *testing.T) *cluster {
	conf, err := config.Parse("", []byte(configuration), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{dir: clusterdir.Dir{Config: conf}}
	for _, name := range []string{"db1", "db2", "arb"} {
		wanted := map[string]clusterdir.File{clusterdir.ConfigName: {Content: []byte(configuration)}}
		present := maps.Clone(wanted)
		present[recordName] = clusterdir.File{Content: compareFiles(wanted, nil).record}
		c.nodes = append(c.nodes, &node{
			name: name, arbiter: name == "arb", wanted: wanted, present: present, status: healthyStatus(name),
			machine: machine{hostname: name + ".example.com", installed: "1", hasState: true},
		})
	}
	return c
}

func editAll(c *cluster) {
	for _, n := range c.nodes {
		n.wanted[clusterdir.ConfigName] = clusterdir.File{Content: []byte(configuration + "# new\n")}
	}
}

// replaceMachine gives db2 a new machine, and returns it.
func replaceMachine(c *cluster) *node {
	db2 := c.find("db2")
	db2.status, db2.hasState, db2.present = nil, false, nil
	for _, s := range c.statuses() {
		s.Nodes[1].Silent = true
	}
	return db2
}

func TestPlans(t *testing.T) {
	const refused = "refused"
	for name, row := range map[string]struct {
		given func(*cluster)
		want  string
	}{
		"no change":                {func(*cluster) {}, ""},
		"the holder comes last":    {editAll, "reload arb, reload db2, reload db1"},
		"copied, but not reloaded": {func(c *cluster) { c.find("db2").unloaded = true }, "reload db2"},
		"a holder in failsafe mode comes first": {func(c *cluster) {
			editAll(c)
			c.find("db1").status.Nodes[0].Failsafe = true
		}, "reload db1, reload arb, reload db2"},
		"an interrupted upgrade": {func(c *cluster) {
			for _, n := range c.nodes {
				n.offer.version = "2"
			}
			c.find("arb").installed, c.find("arb").status.Version, c.find("db2").installed = "2", "2", "2"
		}, "upgrade db2, upgrade db1"},
		"an edit on a node, with force": {func(c *cluster) {
			c.force, c.find("arb").present[clusterdir.ConfigName] = true, clusterdir.File{Content: []byte("mine")}
		}, refused},
		"a file without a record": {func(c *cluster) {
			editAll(c)
			delete(c.find("arb").present, recordName)
		}, refused},
		"another node's machine": {func(c *cluster) { c.force, c.find("db2").status.Node = true, "db1" }, refused},
		"another cluster": {func(c *cluster) {
			c.force, c.find("db2").status.Cluster = true, "billing"
		}, refused},
		"another VRID without a ledger": {func(c *cluster) {
			old := strings.NewReplacer("lease", "vrrp", "vrid: 100", "vrid: 7").Replace(configuration)
			c.find("db2").present[clusterdir.ConfigName] = clusterdir.File{Content: []byte(old)}
			c.force, c.moveEditsAside, c.dir.Config.Groups[0].Protection = true, true, config.ProtectVRRP
		}, refused},
		"a new machine": {func(c *cluster) { replaceMachine(c) }, "start db2"},
		"the old machine still runs": {func(c *cluster) {
			c.force, c.find("db2").status, c.find("db2").hasState = true, nil, false
		}, refused},
		"a stopped daemon": {func(c *cluster) { replaceMachine(c).hasState = true }, refused},
		"a hanging daemon": {func(c *cluster) {
			c.force, replaceMachine(c).units = true, []string{"active"}
		}, refused},
		"beside keepalived": {func(c *cluster) { replaceMachine(c).runsKeepalived = true }, refused},
		"another host name": {func(c *cluster) { replaceMachine(c).hostname = "web7" }, refused},
		"another version":   {func(c *cluster) { replaceMachine(c).installed = "2" }, refused},
		"no program":        {func(c *cluster) { replaceMachine(c).installed = "" }, refused},
		"another address": {func(c *cluster) {
			replaceMachine(c).addresses = []netip.Addr{netip.IPv6Loopback()}
		}, refused},
		"a machine is left out": {func(c *cluster) {
			editAll(c)
			replaceMachine(c).unreachable = errors.New("down")
		}, "reload arb, reload db1"},
		"a new node comes last": {func(c *cluster) {
			editAll(c)
			replaceMachine(c)
			c.find("db1").status.Nodes = c.find("db1").status.Nodes[:1]
		}, "reload arb, reload db1, join db2"},
		"a node is dropped without a word": {func(c *cluster) { c.force, c.nodes = true, c.nodes[:2] }, refused},
		"a node is removed": {func(c *cluster) {
			c.remove, c.leaving, c.nodes = "arb", c.nodes[2], c.nodes[:2]
		}, "remove arb"},
	} {
		c := healthyCluster(t)
		row.given(c)
		got := refused
		p, err := makePlan(c)
		if err == nil {
			got = listSteps(p)
		}
		if got != row.want {
			t.Errorf("%s: got %q, want %q; the error is %v", name, got, row.want, err)
		}
	}
}

func listSteps(p *plan) string {
	var steps []string
	add := func(verb string, nodes ...*node) {
		for _, n := range p.inOrder(nodes) {
			steps = append(steps, fmt.Sprint(verb, " ", n.name))
		}
	}
	add("start", p.start...)
	add("upgrade", p.upgrade...)
	if p.removes {
		add("remove", p.leaving)
	}
	add("reload", p.reload...)
	add("join", p.join...)
	return strings.Join(steps, ", ")
}

func TestTheHolderIsNeverRemoved(t *testing.T) {
	c := healthyCluster(t)
	c.force, c.remove, c.leaving, c.nodes = true, "db1", c.nodes[0], c.nodes[1:]
	if checkRemoval(c) == nil {
		t.Error("the holder may be removed")
	}
}

func TestEachMachineGetsItsPackage(t *testing.T) {
	offered := []packageFile{{name: "solevip_1_amd64.deb"}, {name: "solevip_1_arm64.deb"}, {name: "solevip.rpm"}}
	for want, m := range map[string]machine{
		"solevip_1_arm64.deb": {format: ".deb", architecture: "aarch64"},
		"solevip.rpm":         {format: ".rpm", architecture: "x86_64"},
		"":                    {format: ".deb", architecture: "riscv64"},
	} {
		if got, _ := choosePackage(offered, m); got.name != want {
			t.Errorf("%+v gets %q, want %q", m, got.name, want)
		}
	}
}

func TestTheHolderGetsALongerTTLFirst(t *testing.T) {
	c := healthyCluster(t)
	got := listSteps(&plan{cluster: c, reload: c.nodes, ttlGrows: true})
	if got != "reload db1, reload arb, reload db2" {
		t.Errorf("the order is %s", got)
	}
}

func TestAnyNodeMayKnowOfAMissingVote(t *testing.T) {
	c := healthyCluster(t)
	c.find("arb").status.Nodes[0].Voter = new(false)
	if got := listNames(filter(c.nodes, c.lacksVote)); got != "db1" {
		t.Errorf("%q lack a vote, want db1", got)
	}
}
