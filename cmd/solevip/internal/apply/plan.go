package apply

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// plan has the nodes of each phase, in the order of the phases.
type plan struct {
	*cluster
	start   []*node // that the running nodes know; they come first, because their votes are needed
	upgrade []*node
	removes bool    // the cluster still knows the leaving node, or that still runs
	reload  []*node // with new files
	join    []*node // they come last, when all others know them and can fence them

	changes  map[*node]change
	staged   map[*node]stagedFiles
	ttl      time.Duration
	warnings []string
}

// makePlan decides from the survey alone. It refuses whatever could harm.
func makePlan(c *cluster) (*plan, error) {
	p := &plan{cluster: c, changes: map[*node]change{}, staged: map[*node]stagedFiles{}}
	for _, n := range c.withLeaving() {
		if err := checkIdentity(c, n); err != nil {
			return nil, err
		}
	}
	for _, n := range c.nodes {
		if !n.isConnected() {
			p.warnings = append(p.warnings, fmt.Sprintf("%s is left out: %v", n.name, n.unreachable))
			continue
		}
		if err := p.add(n); err != nil {
			return nil, err
		}
	}
	return p, p.addRemoval()
}

func (p *plan) add(n *node) error {
	c := compareFiles(n.wanted, n.present)
	if p.changes[n] = c; len(c.edited) > 0 && !p.moveEditsAside {
		return refuseEdits(p.dir, n, c.edited)
	}
	if !n.isRunning() {
		unknown := func(s api.Status) bool { _, known := findMachine(s, n.name); return !known }
		if slices.ContainsFunc(p.statuses(), unknown) {
			p.join = append(p.join, n)
		} else {
			p.start = append(p.start, n)
		}
		return checkStart(p.cluster, n)
	}
	if v := n.offer.version; v != "" && (v != n.installed || v != n.status.Version) {
		p.upgrade = append(p.upgrade, n)
	}
	if now := n.status.Configuration; len(c.files) > 0 || n.unloaded || len(now.Refused) > 0 {
		p.reload = append(p.reload, n)
	}
	if p.changesAddress(n) && !p.force && slices.ContainsFunc(p.dir.Config.Groups, isUnprotected) {
		return hint.With(fmt.Errorf("a new address of %s can put a VIP of protection vrrp on two nodes", n.name),
			`follow "Changing a node's address" in docs/operation.md`)
	}
	return nil
}

func isUnprotected(g config.Group) bool { return g.Protection == config.ProtectVRRP }

// presentConfig is zero if the node has no valid configuration.
func presentConfig(n *node) config.Config {
	conf, _ := config.Parse(clusterdir.ConfigName, n.present[clusterdir.ConfigName].Content, config.Options{})
	return conf
}

func (p *plan) changesAddress(n *node) bool {
	before, listed := presentConfig(n).Node(n.name)
	after, _ := p.dir.Config.Node(n.name)
	return listed && before.Address != after.Address
}

func (p *plan) addRemoval() error {
	var dropped []string
	for _, s := range p.statuses() {
		for _, m := range s.Nodes {
			if p.find(m.Name) == nil && !slices.Contains(dropped, m.Name) {
				dropped = append(dropped, m.Name)
			}
		}
	}
	const oneAtATime = "add or remove one node in each run"
	switch {
	case len(dropped) > 1:
		return hint.With(fmt.Errorf("%s no longer lists %s", p.dir.Source, strings.Join(dropped, " and ")), oneAtATime)
	case len(dropped) == 1 && len(p.join) > 0:
		return hint.With(fmt.Errorf("%s adds %s, and no longer lists %s", p.dir.Source, p.join[0].name, dropped[0]),
			oneAtATime)
	case len(dropped) == 1 && dropped[0] != p.remove:
		return hint.With(fmt.Errorf("%s no longer lists %s", p.dir.Source, dropped[0]),
			"to stop that node and its database server for good, add "+problem.Command("--remove", dropped[0]))
	case len(dropped) == 0 && p.leaving != nil && !p.leaving.isConnected():
		p.warnings = append(p.warnings, "the cluster has no node "+p.remove)
	}
	// A daemon that the cluster no longer knows belongs to it all the same, as checkIdentity has shown.
	p.removes = len(dropped) == 1 || p.leaving != nil && p.leaving.isRunning()
	return nil
}

// disturbs reports whether the plan changes a node that is running.
func (p *plan) disturbs() bool { return len(p.upgrade)+len(p.reload) > 0 || p.removes }

// rank orders the changes of running nodes. What is wrong with a change then shows where it costs least.
func (p *plan) rank(n *node) int {
	if !n.isRunning() {
		return 0
	}
	self, _ := findMachine(*n.status, n.name)
	holds := func(g api.Group) bool { return g.Up }
	switch {
	case self.Failsafe, p.changesAddress(n): // the others can reach it, or the ledger can, only after its reload
		return 0
	case n.arbiter:
		return 1
	case !slices.ContainsFunc(n.status.Groups, holds):
		return 2
	case !slices.ContainsFunc(n.status.Groups, func(g api.Group) bool { return g.Up && g.Database != nil }):
		return 3
	}
	return 4
}

func (p *plan) inOrder(nodes []*node) []*node {
	return slices.SortedStableFunc(slices.Values(nodes), func(a, b *node) int {
		return cmp.Compare(p.rank(a), p.rank(b))
	})
}

// checkIdentity refuses a machine that is another node, or in another cluster.
func checkIdentity(c *cluster, n *node) error {
	const remedy = "correct the node's name, or your ssh configuration"
	belongsTo := presentConfig(n).Cluster.Name
	if n.isRunning() {
		belongsTo = n.status.Cluster
	}
	switch name := c.dir.Config.Cluster.Name; {
	case n.isRunning() && n.status.Node != n.name:
		return hint.With(fmt.Errorf("ssh %s leads to the node %s", n.name, n.status.Node), remedy)
	case belongsTo != "" && belongsTo != name && (n.isRunning() || n.hasState):
		return hint.With(fmt.Errorf("%s belongs to the cluster %s, and not to %s", n.name, belongsTo, name), remedy)
	}
	return nil
}

// checkStart refuses to start a daemon that would fail, or that somebody has stopped.
func checkStart(c *cluster, n *node) error {
	self, _ := c.dir.Config.Node(n.name)
	var names []string
	for _, other := range c.nodes {
		names = append(names, other.name)
	}
	version := cmp.Or(n.offer.version, n.installed)
	for _, s := range c.statuses() {
		if n.offer.version == "" && version != "" && version != s.Version && !n.hasState {
			return hint.With(fmt.Errorf("%s has solevip %s, but %s runs %s", n.name, version, s.Node, s.Version),
				"name the package for all nodes with --package")
		}
	}
	renews := slices.ContainsFunc(c.statuses(), func(s api.Status) bool {
		m, _ := findMachine(s, n.name)
		return s.Quorum && isResponding(m)
	})
	switch {
	case version == "":
		return hint.With(fmt.Errorf("solevip is not installed on %s", n.name), "name the .deb or .rpm with --package")
	case slices.Contains(n.units, "active"):
		return hint.With(fmt.Errorf("the daemon on %s is running, but not responding", n.name),
			"see solevip doctor there")
	case renews && !n.hasState:
		return hint.With(fmt.Errorf("another machine is still running as %s", n.name),
			"power the old machine off for good first")
	case c.force:
		return nil
	case n.hasState && !slices.Contains(n.units, "activating") && !slices.Contains(n.units, "failed"):
		return hint.With(fmt.Errorf("the daemon on %s was stopped", n.name), "start it there, or add --force")
	case n.runsKeepalived && !n.arbiter:
		return hint.With(fmt.Errorf("keepalived is running on %s, and both could hold a VIP", n.name),
			"follow the steps in docs/keepalived.md; if keepalived has other VIPs, add --force")
	case !n.hasState && !slices.Equal(app.NodesOfHost(n.hostname, names), []string{n.name}):
		return hint.With(fmt.Errorf("the host name of %s is %s, which does not fit that name", n.name, n.hostname),
			"name the nodes as hostname prints it; if the unit sets SOLEVIP_NODE, add --force")
	case self.Address.IsValid() && len(n.addresses) > 0 && !slices.Contains(n.addresses, self.Address.WithZone("")):
		return hint.With(fmt.Errorf("%s doesn't have the address %v", n.name, self.Address),
			"correct cluster.nodes in "+c.dir.Source+"; if the address is translated, add --force")
	}
	return nil
}

func refuseEdits(dir clusterdir.Dir, n *node, edited []string) error {
	text := fmt.Sprintf("%s has files in %s that differ from those in %s, and that apply did not put there: %s",
		n.name, perm.ConfigDir, dir.Path, strings.Join(edited, ", "))
	if slices.Contains(edited, clusterdir.ConfigName) {
		text += "\n" + strings.TrimSpace(difference(n, n.name+":"+app.DefaultConfig, dir.Source))
	}
	return hint.With(errors.New(text), "nothing was changed. Copy what you want to keep into "+dir.Path+
		". If the files still differ then, add --move-edits-aside, which keeps the node's under other names")
}
