package outage

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
)

// cluster is the status on db1, which holds the group db, with ways to spoil it.
type cluster struct {
	*api.Status
	db       *api.Group
	db2, arb *api.Machine
	change   Change
	waited   time.Duration
	lacks    string // why the data of db2 rule out a move
}

func newCluster() *cluster {
	s := &api.Status{
		Node: "db1", Quorum: true,
		Nodes: []api.Machine{
			{Name: "db1", Role: "member", Voter: new(true)}, {Name: "db2", Role: "member", Voter: new(true)}, {Name: "arb", Role: "arbiter", Voter: new(true)},
		},
		Groups: []api.Group{{Name: "db", Protection: "fence", Role: "holder", Holder: "db1", Members: []string{"db1", "db2"}, Addresses: []string{"10.0.0.1/24"}}},
	}
	return &cluster{Status: s, db: &s.Groups[0], db2: &s.Nodes[1], arb: &s.Nodes[2], change: Change{Node: "db1"}}
}

func (c *cluster) database(standby string, complete bool) {
	c.db.Database = &api.Database{Primary: "db1", Standby: standby, Nodes: []api.DatabaseNode{{Node: "db1"}, {Node: "db2", Complete: complete, Why: "it lags"}}}
	if standby == "" {
		c.lacks = "db2 is not the synchronous standby"
	} else if !complete {
		c.lacks = "the database on db2 can't take over: it lags"
	}
}

func (c *cluster) reload(name, address string, members ...string) {
	c.change.File = NewFile()
	c.change.File.Add(name, members, netip.MustParsePrefix(address).Addr())
}

func (c *cluster) readers(holder string) {
	c.Groups = append(c.Groups, api.Group{Name: "readers", Protection: "lease", Holder: holder, Members: c.db.Members, Reads: "db"})
}

// forecast adds the candidates that the daemon publishes for such a cluster.
func (c *cluster) forecast() {
	for i := range c.Groups {
		g := &c.Groups[i]
		all := verdict.Cluster{Nodes: map[string]verdict.Node{}}
		if c.Sealed {
			all.Halted = problem.NewLedgerSealed()
		}
		facts := verdict.Group{Name: g.Name, VRRP: g.Protection == vrrp, Readers: g.Reads != ""}
		facts.Services.Blocked.Problem = g.Verdict.Cause
		for _, n := range c.Nodes {
			if !slices.Contains(g.Members, n.Name) {
				continue
			}
			all.Nodes[n.Name] = verdict.Node{
				Failsafe: n.Failsafe, Barred: n.Barred, OutOfService: n.OutOfService, Ineligible: n.Ineligible,
			}
			m := verdict.Member{Name: n.Name, Synchronous: g.Database != nil && g.Database.Standby == n.Name}
			if n.Name == "db2" {
				m.HandoverData.What = c.lacks
			}
			facts.Members = append(facts.Members, m)
		}
		_, candidates := all.Forecast(&facts)
		g.Candidates = verdict.Candidates(candidates)
	}
}

func (c *cluster) plan() string {
	c.forecast()
	var lines []string
	for _, m := range Plan(*c.Status, c.change, c.waited) {
		line := m.Group.Name + " -> " + m.To + m.Why
		for word, is := range map[string]bool{" (down)": m.Down && !m.Waits, " (waits)": m.Waits, " (unheard)": m.Unheard} {
			if is {
				line += word
			}
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, ", ")
}

func TestPlan(t *testing.T) {
	type C = *cluster
	sick := map[string]string{"db": "check disk: full"}
	for name, row := range map[string]struct {
		spoil func(C)
		want  string
	}{
		"all is well":      {func(C) {}, "db -> db2"},
		"a backup leaves":  {func(c C) { c.change.Node = "db2" }, ""},
		"the peer is dead": {func(c C) { c.db2.Silent = true }, "db -> db2 is not responding (down)"},
		"it never ran": {func(c C) { c.db2.RenewalAgeMS = -1 },
			"db -> db2 has never renewed its lease (down)"},
		"it was fenced":         {func(c C) { c.db2.Fenced = true }, "db -> db2 was fenced, or confirmed dead (down)"},
		"it is out of service":  {func(c C) { c.db2.OutOfService = "ann" }, "db -> db2 is out of service (set by ann) (down)"},
		"it is unhealthy":       {func(c C) { c.db2.Ineligible = sick }, "db -> db2 can't hold the group: check disk: full (down)"},
		"it is barred":          {func(c C) { c.db2.Barred = true }, "db -> db2 has rejoined after being fenced, and needs an operator's approval to take over (down)"},
		"it is no member":       {func(c C) { c.db.Members = []string{"db1"} }, "db -> the group has no other member (down)"},
		"its beat is not fresh": {func(c C) { c.db2.RenewalAgeMS = 300 }, "db -> db2 (unheard)"},
		"nor does one come":     {func(c C) { c.db2.RenewalAgeMS, c.waited = 21000, patience }, "db -> db2 is not responding (down)"},
		"the peer that is asked is unhealthy": {
			func(c C) { c.Node, c.db2.Ineligible = "db2", map[string]string{"db": "link down"} },
			"db -> db2 can't hold the group: link down (down)"},
		"a third member has a stray": {
			func(c C) { c.db.Verdict.Cause = api.Problem{Code: "service-stray", What: "nfs is active"} }, "db -> nfs is active (down)"},
		"a third member is well": {
			func(c C) { c.db2.Silent, c.db.Members = true, []string{"db1", "db2", "arb"} }, "db -> arb"},
		"the holder is dead already": {
			func(c C) { c.Node, c.Nodes[0].Silent, c.db2.OutOfService = "arb", true, "ann" }, "db -> db2 is out of service (set by ann)"},

		"the holder is still handing over": {
			func(c C) { c.change.Node, c.Nodes[0].OutOfService = "db2", "ann" }, "db -> db1 is out of service (set by ann) (down)"},
		"it has released the group": {
			func(c C) { c.change.Node, c.Nodes[0].OutOfService, c.db.Holder = "db2", "ann", "" }, "db -> db1 is out of service (set by ann) (down)"},
		"the backup of a dead holder leaves": {
			func(c C) { c.Node, c.change.Node, c.Nodes[0].Silent = "arb", "db2", true }, "db -> db1 is not responding (down)"},
		"the holder may have just died": {
			func(c C) { c.Node, c.change.Node, c.Nodes[0].RenewalAgeMS = "arb", "db2", 300 }, "db -> db1 (unheard)"},
		"a backup that could not take over leaves": {
			func(c C) { c.Node, c.change.Node, c.Nodes[0].Silent, c.db2.Ineligible = "arb", "db2", true, sick }, ""},
		"a replica that is no partner leaves": {
			func(c C) { c.database("", false); c.Node, c.change.Node, c.Nodes[0].Silent = "arb", "db2", true }, ""},
		"a backup's reload waits for nobody": {
			func(c C) {
				c.Node, c.change.Node, c.Nodes[0].RenewalAgeMS = "db2", "db2", 300
				c.reload("db", "10.0.0.1/24", "db1", "db2")
			}, ""},

		"a sealed ledger": {func(c C) { c.Sealed = true }, "db -> the ledger is sealed for a migration (down)"},
		"a rename in it":  {func(c C) { c.Sealed = true; c.reload("orders", "10.0.0.1/24", "db1") }, "db -> the ledger is sealed for a migration (down)"},

		"a partner":           {func(c C) { c.database("db2", true) }, "db -> db2"},
		"a lone writer":       {func(c C) { c.database("", false) }, "db -> db2 is not the synchronous standby (down)"},
		"an unproved partner": {func(c C) { c.database("db2", false) }, "db -> the database on db2 can't take over: it lags (waits)"},
		"and a power cut": {
			func(c C) { c.database("db2", false); c.change.Off = true }, "db -> the database on db2 can't take over: it lags (down)"},
		"a detached database": {
			func(c C) { c.db.KeptFor, c.lacks = "db1", "the database is detached, so db2 can't take over" },
			"db -> the database is detached, so db2 can't take over (down)"},
		"readers go to the writer": {
			func(c C) {
				c.database("db2", true)
				c.readers("db2")
				c.Node, c.change.Node, c.Nodes[0].Ineligible = "arb", "db2", map[string]string{"readers": "db2 serves the readers"}
			}, "readers -> db1"},
		"the readers of a lone writer": {
			func(c C) { c.database("", false); c.readers("db1") },
			"db -> db2 is not the synchronous standby (down), readers -> db2 is not the synchronous standby (down)"},

		"vrrp, and the peer is unhealthy": {func(c C) { c.db.Protection, c.db2.Ineligible = "vrrp", sick }, "db -> db2 can't hold the group: check disk: full (down)"},
		"vrrp bars nobody":                {func(c C) { c.db.Protection, c.db2.Barred = "vrrp", true }, "db -> db2"},
		"vrrp, with adverts from an unknown address": {
			func(c C) { c.Node, c.db.Protection, c.db.Holder, c.db2.OutOfService = "db2", "vrrp", "10.1.0.5", "ann" }, "db -> db2 is out of service (set by ann) (down)"},
		"vrrp, asked on the arbiter": {
			func(c C) { c.Node, c.db.Protection, c.db.Holder, c.db2.Silent = "arb", "vrrp", "", true }, "db -> db2 is not responding (down)"},

		"the arbiter is cut":         {func(c C) { c.change = Change{Node: "arb", Off: true} }, ""},
		"with the peer unheard":      {func(c C) { c.change, c.db2.RenewalAgeMS = Change{Node: "arb", Off: true}, 300 }, "db -> db1 (unheard)"},
		"with the peer dead":         {func(c C) { c.change, c.db2.Silent = Change{Node: "arb", Off: true}, true }, "db -> without arb there would be no quorum (down)"},
		"the dead peer is cut":       {func(c C) { c.change, c.db2.Silent = Change{Node: "db2", Off: true}, true }, ""},
		"the holder and the arbiter": {func(c C) { c.change.Off, c.arb.Silent = true, true }, "db -> without db1 there would be no quorum (down)"},
		"a standby keeps its vote":   {func(c C) { c.arb.Silent = true }, "db -> db2"},
		"the ledger is elsewhere":    {func(c C) { c.change.Off, c.Nodes[0].Voter, c.arb.Silent = true, nil, true }, "db -> db2"},

		"a reload keeps it":        {func(c C) { c.db2.Silent = true; c.reload("db", "10.0.0.2/24", "db1") }, ""},
		"it renames the group":     {func(c C) { c.db2.Silent = true; c.reload("orders", "10.0.0.1/25", "db1", "db2") }, ""},
		"it hands the group over":  {func(c C) { c.reload("db", "10.0.0.1/24", "db2") }, "db -> db2"},
		"to a dead peer":           {func(c C) { c.db2.Silent = true; c.reload("db", "10.0.0.1/24", "db2") }, "db -> db2 is not responding (down)"},
		"to a new member":          {func(c C) { c.reload("db", "10.0.0.1/24", "db3") }, "db -> db3 is a member only in the new configuration, so it must be reloaded first (down)"},
		"it has the group no more": {func(c C) { c.reload("web", "10.0.0.9/24", "db1", "db2") }, "db -> the new configuration has no group with these VIPs (down)"},
		"without a ledger no peer counts as dead": {
			func(c C) {
				c.Quorum, c.db.Protection, c.db2.RenewalAgeMS = false, "vrrp", -1
				c.reload("db", "10.0.0.1/24", "db2")
			}, "db -> db2"},
	} {
		c := newCluster()
		if row.spoil(c); c.plan() != row.want {
			t.Errorf("%s: %q, want %q", name, c.plan(), row.want)
		}
	}
}

func TestANodeThatHoldsWithoutTheLedgerTakesNothing(t *testing.T) {
	c := newCluster()
	c.db2.Failsafe, c.db2.RenewalAgeMS = true, 60_000
	c.forecast()
	if m := Plan(*c.Status, c.change, 0)[0]; !m.Down || m.Unheard || m.Why != "db2 has no quorum" {
		t.Errorf("%+v", m)
	}
}

func TestWeightsChooseTheSuccessor(t *testing.T) {
	c := newCluster()
	c.db.Members = append(c.db.Members, "arb")
	c.db.Candidates = []api.Candidate{
		{Node: "db1", Priority: 200}, {Node: "db2", Priority: 50, Handover: api.HandoverPossible}, {Node: "arb", Priority: 100, Handover: api.HandoverPossible},
	}
	if m := Plan(*c.Status, c.change, 0)[0]; m.To != "arb" {
		t.Errorf("%+v", m)
	}
}

func TestThePublishedForecastDecides(t *testing.T) {
	failed := api.Problem{Code: "promote-failed", What: "the promote hook fails on db2"}
	c := newCluster()
	c.db.Candidates = []api.Candidate{{Node: "db1"}, {Node: "db2", Handover: api.HandoverDoubtful, HandoverObstacle: failed}}
	if m := Plan(*c.Status, c.change, 0)[0]; m.To != "db2" || m.Down || m.Doubt != failed || !m.Warns() {
		t.Errorf("with a failed start: %+v", m)
	}
	c.db.Members = append(c.db.Members, "arb")
	c.db.Candidates = append(c.db.Candidates, api.Candidate{Node: "arb", Handover: api.HandoverPossible})
	if m := Plan(*c.Status, c.change, 0)[0]; m.To != "arb" || m.Warns() {
		t.Errorf("with a healthy third member: %+v", m)
	}
	c.Maintenance = &api.Maintenance{}
	if m := Plan(*c.Status, c.change, 0)[0]; m.To != "arb" || m.Warns() {
		t.Errorf("with a failed hook in maintenance mode: %+v", m)
	}
	c.db.Services = []api.Service{{Name: "nfs"}}
	if m := Plan(*c.Status, c.change, 0)[0]; m.To != "db2" || m.Doubt != failed {
		t.Errorf("with services in maintenance mode: %+v", m)
	}
}
