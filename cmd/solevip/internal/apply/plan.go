package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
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
	ttl      time.Duration // the longer one of the present and the new
	ttlGrows bool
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
		return cmp.Or(checkStart(p.cluster, n), p.refuseUnlessForced(findDoubt(p.cluster, n)))
	}
	if v := n.offer.version; v != "" && (v != n.installed || v != n.status.Version) {
		p.upgrade = append(p.upgrade, n)
	}
	if now := n.status.Configuration; len(c.files) > 0 || n.unloaded || len(now.Refused) > 0 {
		p.reload = append(p.reload, n)
	}
	if g := findSplit(presentConfig(n), p.dir.Config); g != "" {
		return hint.With(fmt.Errorf("the adverts of %s change, so two nodes would hold its VIPs meanwhile", g),
			"stop solevip on the other members, copy the file to the holder and reload it; then run apply with --force")
	}
	return p.refuseUnlessForced(checkDevicesStay(presentConfig(n), p.dir.Config))
}

// refuseUnlessForced turns a refusal that --force overrides into a warning.
func (p *plan) refuseUnlessForced(err error) error {
	if err != nil && p.force {
		p.warn(err.Error())
		return nil
	}
	return err
}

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
	case p.ttlGrows && slices.ContainsFunc(n.status.Groups, holds): // its lease must outlast the slower elections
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
