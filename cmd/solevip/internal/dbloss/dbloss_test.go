package dbloss

import (
	"errors"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// cluster is db2's view. The primary db1 has died at heartbeat 100; db2 has 58, and db3 has 50.
func cluster() *Cluster {
	c := &Cluster{Self: "db2", Group: "orders"}
	c.Database = api.Database{
		Primary: "db1", Server: &api.DatabaseServer{Up: true, Position: "0-1-77"},
		Nodes: []api.DatabaseNode{{Node: "db1", Off: true}, {Node: "db2", Up: true}, {Node: "db3", Up: true}},
	}
	c.Record = arbiter.Record{Version: arbiter.Version, Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{"orders": {
		Epoch: 1, Data: arbiter.Data{Primary: "db1", Epoch: 1, Copies: "db1=db1 db2=db2 db3=db3", Heartbeat: arbiter.Heartbeat{Data: "d", Epoch: 1, Number: 100}},
	}}}
	for node, number := range map[string]uint64{"db1": 100, "db2": 58, "db3": 50} {
		c.report(node, proof.Facts{Data: "d", Applied: number})
	}
	return c
}

func (c *Cluster) report(node string, f proof.Facts) {
	c.Record.Nodes[node] = arbiter.Node{
		Boot:    arbiter.Boot{Node: node, Kernel: "k", Incarnation: "i"},
		Servers: arbiter.Servers(map[string]arbiter.Served{c.Group: {RunID: "l", Copy: node, Facts: f.String()}}),
	}
}

func inLedger(change func(*arbiter.Group)) func(*Cluster) {
	return func(c *Cluster) {
		g := c.Record.Groups[c.Group]
		change(&g)
		c.Record.Groups[c.Group] = g
	}
}

func reports(node string, f proof.Facts) func(*Cluster) {
	return func(c *Cluster) { c.report(node, f) }
}

// restartedStandby makes db2 the standby, with a MariaDB server that has restarted since.
func restartedStandby(f proof.Facts) func(*Cluster) {
	return func(c *Cluster) {
		inLedger(func(g *arbiter.Group) { g.Data.Standby, g.Data.RunID = "db2", "earlier" })(c)
		c.Database.Nodes[1].GTID = "0-1-77"
		c.report("db2", f)
	}
}

func refusesLogin(member int) func(*Cluster) {
	return func(c *Cluster) {
		n := &c.Database.Nodes[member]
		n.Off, n.Up, n.State = false, false, api.DatabaseLoginRefused
	}
}

func expect(t *testing.T, name, plan string, err error, want string) {
	t.Helper()
	if err != nil {
		plan = "refused: " + err.Error()
	}
	if !strings.Contains(strings.Join(strings.Fields(plan), " "), want) {
		t.Errorf("%s: no %q in\n%s", name, want, plan)
	}
}

func TestAPromotionNamesTheLossOrCallsItUnknown(t *testing.T) {
	unchanged := func(*Cluster) {}
	for _, row := range []struct {
		name, to string
		change   func(*Cluster)
		want     string
	}{
		{"the position", "db2", unchanged, "position of db2: 0-1-77"},
		{"another node's position", "db3", func(c *Cluster) { c.Database.Nodes[2].GTID = "0-1-70" }, "position of db3: GTID 0-1-70"},
		{"no timeline", "db3", func(c *Cluster) { c.Database.Nodes[2].LSN = "0/A0" }, "LSN 0/A0, plus"},
		{"a kept relay log", "db2", restartedStandby(proof.Facts{}),
			"0-1-77, plus the complete transactions in its relay log, which are replayed first writes lost: any writes that the relay log"},
		{"a discarded relay log", "db2", restartedStandby(proof.Facts{Applying: true}),
			"which discarded the earlier relay log writes lost: any writes that db2 had not replayed"},
		{"a recovery at its target", "db2", reports("db2", proof.Facts{Recovering: true, AtTarget: true}), "0-1-77 writes lost"},
		{"a running recovery", "db2", reports("db2", proof.Facts{Recovering: true}), "plus the log up to the target"},
		{"a replay error", "db2", reports("db2", proof.Facts{BreaksCode: problem.NotApplying}), "stays down unless db2 can replay"},
		{"no position", "db3", unchanged, "position of db3: unknown"},
		{"the time", "db2", unchanged, "about 42s before the last write that db1 reported"},
		{"a replica behind", "db2", unchanged, "db3 afterwards: is behind db2"},
		{"a better target", "db3", unchanged, "db2 is about 8s ahead of db3; consider --to db2"},
		{"received log counts", "db2", reports("db2", proof.Facts{Data: "d", Applied: 58, Received: 90}), "about 10s"},
		{"the last heartbeat proves nothing", "db2", reports("db2", proof.Facts{Data: "d", Applied: 100}), "lost since: unknown"},
		{"another database", "db2", reports("db2", proof.Facts{Data: "e", Applied: 58}), "lost since: unknown"},
		{"another history", "db2", reports("db2", proof.Facts{Data: "d", Applied: 58, Errant: true}), "lost since: unknown"},
		{"an empty target", "db3", reports("db3", proof.Facts{NotSetUp: true}), "may have NONE of the data ! db2 is an intact replica of db1; consider --to db2"},
		{"a target with a gap", "db3", reports("db3", proof.Facts{Data: "d", Applied: 99, Gap: true}), "replication to db3 has skipped writes"},
		{"an untrusted target", "db3", func(c *Cluster) { c.Database.Nodes[2].Untrusted = true }, "not known to be a complete replica"},
		{"a diverged target", "db3", reports("db3", proof.Facts{BreaksCode: problem.ErrantTransactions}), "db3 has errant transactions"},
		{"the primary refuses the login", "db2", refusesLogin(0), "db1 may have newer data: the database server of db1 is running"},
		{"the target refuses the login", "db2", refusesLogin(1), "database.password_file"},
		{"a target that is down", "db1", unchanged, "orders stays down"},
		{"the last primary again", "db1", unchanged, "db3 afterwards: needs a rebuild"},
		{"the synchronous standby", "db2", func(c *Cluster) { c.Database.Nodes[1].Complete = true }, "writes lost: none"},
		{"the primary is back", "db2", func(c *Cluster) { c.Database.Nodes[0].Up = true }, "db1 is up, and may still have every write"},
		{"a restored ledger", "db2", inLedger(func(g *arbiter.Group) { g.Data = arbiter.Data{Former: "db1"} }), "lost since: unknown: the ledger"},
		{"a primary that may still run", "db2", inLedger(func(g *arbiter.Group) { g.Holder.Node = "db1" }), "db1 is not confirmed stopped, and is POWERED OFF"},
	} {
		c := cluster()
		row.change(c)
		p := PlanPromotion(*c, api.AcceptLossRequest{Group: c.Group, To: row.to, Operator: "ann", Reason: "fire"})
		expect(t, row.name, p.String(), nil, row.want)
	}
}

func TestARebuildNamesTheLossOrCallsItUnknown(t *testing.T) {
	shop := []database.Content{{Name: "shop", Bytes: 10 << 30}}
	for want, change := range map[string]func(*Cluster, *Servers){
		"data directory: unknown (size unknown": func(*Cluster, *Servers) {},
		"transactions: DISCARDED: 0-2-78":       func(c *Cluster, _ *Servers) { c.Database.Server.Errant = "0-2-78" },
		"unknown, because db2 is not repl":      func(c *Cluster, _ *Servers) { c.Database.Server.LagMS = -1 },
		"not affected":                          func(c *Cluster, _ *Servers) { c.Database.Standby = "db3" },
		"db3 replaces db2":                      func(c *Cluster, _ *Servers) { c.Database.Standby, c.Database.Spare = "db2", "db3" },
		"commits on db1 wait":                   func(c *Cluster, s *Servers) { c.Database.Standby, s.NeverAlone = "db2", true },
		"the backup that /bin/restore restores": func(_ *Cluster, s *Servers) { s.Command = "/bin/restore" },
		"shop does NOT exist on db1":            func(_ *Cluster, s *Servers) { s.Databases, s.PrimaryDatabases = shop, shop[:0] },
		"needs about 11.0 GB":                   func(_ *Cluster, s *Servers) { s.PrimaryDatabases, s.FreeBytes = shop, new(uint64) },
		"refused: db2 can't be rebuilt while":   func(_ *Cluster, s *Servers) { s.PrimaryErr = errors.New("timeout") },
		"db1 could not be checked":              func(c *Cluster, s *Servers) { c.Database.Nodes[0].Up, s.PrimaryErr = true, errors.New("timeout") },
		"DISCARDED: found while replicating": func(c *Cluster, _ *Servers) {
			c.Database.Server.Problems = []api.DatabaseProblem{{Code: problem.ErrantTransactions, Text: "found while replicating"}}
		},
		"refuses solevip's login; any are": func(c *Cluster, _ *Servers) { refusesLogin(1)(c) },
		"database.password_file":           func(c *Cluster, s *Servers) { refusesLogin(0)(c); s.PrimaryErr = errors.New("denied") },
	} {
		c, s := cluster(), Servers{}
		change(c, &s)
		p, err := PlanRebuild(*c, s)
		expect(t, "rebuild", p.String(), err, want)
	}
}
