package db_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
)

// builtIn is solevip with the support for databases that is built into it.
type builtIn struct{}

func (builtIn) String() string { return "solevip" }

func (builtIn) settings(e engine) string { return e.promise() }

func (builtIn) options(lo *lab.Options, e engine, o options) {
	if o.rebuilds {
		lo.Notify = noteRebuilds()
		addDatabase(lo, e, o)
	} else {
		addDatabase(lo, e, o, "rebuild_on_missing_log: false") // these scenarios rebuild by hand
	}
}

// addDatabase gives the lab's group a database, with the keys that every release knows and any others.
func addDatabase(lo *lab.Options, e engine, o options, keys ...string) {
	common := fmt.Sprintf("%s, control: %s/server, alone_after: %s", e.mapping(), private, cmp.Or(o.alone, "5s"))
	lo.Group = append(lo.Group, "database: {"+strings.Join(append([]string{common}, keys...), ", ")+"}")
	lo.Init = nil // it starts the server itself, as only the ledger knows what it will be
}

func (builtIn) prepare(*bed) error { return nil }

// pair does what docs/databases.md has a reader do with a server that is in use and an empty one.
func (builtIn) pair(b *bed) error {
	if err := b.startServers(); err != nil {
		return err
	}
	return b.initAll()
}

// startServers starts them by hand, and puts the first one to use.
func (b *bed) startServers() error {
	for _, node := range b.servers {
		if _, err := b.RunOn(b.t.Context(), node, private+"/server", "start"); err != nil {
			return err
		}
	}
	if err := b.up(b.servers...); err != nil {
		return err
	}
	_, err := b.do(members[0], append(b.engine.say(accounts), b.engine.say(promoteByHand)...)...)
	return err
}

// initAll runs db init on each member in turn.
func (b *bed) initAll() error {
	if err := b.initFirst(); err != nil {
		return err
	}
	for _, empty := range b.servers[1:] {
		if err := b.command(empty, "db", "init", group, "--yes"); err != nil {
			return err
		}
	}
	return nil
}

// initFirst runs db init on the member that has the data, and waits for the address.
func (b *bed) initFirst() error {
	filled := members[0]
	if err := b.gathered(filled); err != nil {
		return err
	}
	if err := b.command(filled, "db", "init", group, "--yes"); err != nil {
		return err
	}
	return b.awaited("the address is up", func() bool {
		s, err := b.Status(b.t.Context(), filled)
		return err == nil && lab.GroupOf(s).Held
	})
}

// clusterNodes are the machines that belong to the cluster. Remote arbiters and etcd only store its
// ledger, and have no status of its group.
func (b *bed) clusterNodes() (names []string) {
	if b.Remote || b.OwnEtcd {
		return b.servers
	}
	for _, n := range b.Machines() {
		names = append(names, n.Name)
	}
	return names
}

// gathered waits until all nodes are in the ledger.
func (b *bed) gathered(node string) error {
	nodes := len(b.clusterNodes())
	return b.awaited("all nodes are in the ledger", func() bool {
		s, err := b.Status(b.t.Context(), node)
		unregistered := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Boot == "" })
		return err == nil && s.Quorum && len(s.Nodes) == nodes && !unregistered
	})
}

// paired waits until the partner may take over. How long a backlog takes is the disk's matter, so
// the wait is repeated for a member that is still behind, and gets on.
func (builtIn) paired(b *bed) error {
	defer b.easeOff(patience / 6)()
	const rounds, behind = 4, 5
	var had uint64
	for round := 1; ; round++ {
		last, err := b.standbyMayTakeOver()
		if err == nil || last == nil || len(last.Nodes) == 0 || round == rounds {
			return err
		}
		byApplied := func(a, b api.DatabaseNode) int { return cmp.Compare(a.Applied, b.Applied) }
		has, newest := slices.MinFunc(last.Nodes, byApplied).Applied, slices.MaxFunc(last.Nodes, byApplied).Applied
		if has <= had || has+behind > newest {
			return err
		}
		b.t.Logf("a member is at heartbeat %d of %d, and gets more time", has, newest)
		had = has
	}
}

// standbyMayTakeOver waits until the status of each member says so, and returns the last one.
func (b *bed) standbyMayTakeOver() (last *api.Database, err error) {
	err = b.awaited("the standby may take over", func() bool {
		for _, node := range b.servers {
			s, err := b.Status(b.t.Context(), node)
			if err != nil {
				return false
			}
			last = lab.GroupOf(s).Database
			if last == nil || last.Primary == "" || last.Standby == "" {
				return false
			}
			for _, n := range last.Nodes {
				if n.Node == last.Standby && !n.MayTakeOver {
					return false
				}
			}
		}
		return true
	})
	if err != nil {
		err = fmt.Errorf("%w; last: %v", err, (*databaseStatus)(last))
	}
	return last, err
}
