// Package checks builds the health checks of groups, interfaces and real servers. It runs none of
// them.
package checks

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/metrics"
	"github.com/solevip/solevip/internal/problem"
)

// Builder builds the health checks of a node's groups.
type Builder struct {
	env      *startup.Env
	counters *metrics.Counters
	links    map[linkKey]*linkCheck
	stale    staleChecks
}

// NewBuilder returns a builder whose checks count their results in counters.
func NewBuilder(env *startup.Env, counters *metrics.Counters) *Builder {
	return &Builder{env: env, counters: counters, links: map[linkKey]*linkCheck{}}
}

// ForGroup makes a group's health checks. Blocked reports whether the replies of the group's database
// are held back, and may be nil.
func (b *Builder) ForGroup(g config.Group, blocked func() bool) ([]daemon.Check, error) {
	var out []daemon.Check
	for _, c := range g.Checks {
		if !c.On(b.env.Node) {
			continue
		}
		made, err := newHealthCheck(b.env.Node, g.Name, c, func(err error, took time.Duration) { b.counters.Check(g.Name, c.Name, err, took) },
			b.stale.of(c.Name+" of "+g.Name), blocked)
		if b.env.Skip("check "+c.Name+" of "+g.Name, err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("check %s: %w", c.Name, err)
		}
		b.counters.ExpectCheck(g.Name, c.Name)
		out = append(out, made)
	}
	links, err := b.linkChecks(g)
	return append(out, links...), err
}

// newHealthCheck builds a check without running it.
func newHealthCheck(
	node, group string, c config.Check, observe func(error, time.Duration), stale func(error), blocked func() bool,
) (daemon.Check, error) {
	p, err := groupProbe(node, group, c)
	if err != nil {
		return nil, err
	}
	if c.Reverse {
		p = health.Reversed{Of: p}
	}
	o := health.Options{
		Name: c.Name, Interval: c.Interval, Timeout: c.Timeout, Rise: c.Rise, Fall: c.Fall, Weight: c.Weight,
		Initial: map[string]health.State{"good": health.Good, "bad": health.Bad}[c.Initial],
		Observe: observe, Stale: stale,
	}
	if c.Script != nil || c.HTTP != nil || c.MySQL != nil || c.PostgreSQL != nil {
		o.Blocked = blocked // these may reach the database through another process, which a hold doesn't spare
	}
	if c.HolderOnly {
		return health.NewHolderOnly(o, p)
	}
	return health.New(o, p)
}

// Validator returns a function that says why a group's check can't be built.
func Validator(node string) func(string, config.Check) error {
	return func(group string, c config.Check) error {
		_, err := newHealthCheck(node, group, c, nil, nil, nil)
		return err
	}
}

// linkCheck is the check of a tracked interface, for all groups that track it.
type linkCheck struct {
	*health.Shared
	counts map[string]func(error, time.Duration) // by group
}

// linkKey is equal for groups that can share a linkCheck.
type linkKey struct {
	link  config.TrackedLink
	check string
}

// linkChecks builds a check for each tracked interface. Without it, a node whose service network is
// down would keep the group while it reaches the ledger by another path. A configured check of the
// same interface replaces the built-in one.
func (b *Builder) linkChecks(g config.Group) ([]daemon.Check, error) {
	var out []daemon.Check
	for _, link := range b.env.Conf.TrackedLinks(g, b.env.Node) {
		key := linkKey{link, "link " + link.Name}
		replaces := func(c config.Check) bool {
			return c.Interface != nil && c.Interface.Name == link.Name && !c.Interface.Address.IsValid() && c.On(b.env.Node)
		}
		if slices.ContainsFunc(g.Checks, replaces) {
			continue
		}
		if slices.ContainsFunc(g.Checks, func(c config.Check) bool { return c.Name == key.check && c.On(b.env.Node) }) {
			key.check += " (built in)" // two series with one name would fail every scrape
		}
		l, err := b.sharedCheck(key)
		if err != nil {
			return nil, err
		}
		l.counts[g.Name] = b.counters.CheckOf(g.Name, key.check)
		b.counters.ExpectCheck(g.Name, key.check)
		out = append(out, l)
	}
	return out, nil
}

func (b *Builder) sharedCheck(key linkKey) (*linkCheck, error) {
	const every = 500 * time.Millisecond
	if b.links[key] != nil {
		return b.links[key], nil
	}
	l := &linkCheck{counts: map[string]func(error, time.Duration){}}
	var err error
	l.Shared, err = health.NewShared(health.Options{
		Name: key.check, Interval: every, Timeout: every, Rise: 2, Fall: 2, Stale: b.stale.of(key.check),
		Observe: func(err error, took time.Duration) {
			for _, count := range l.counts {
				count(err, took)
			}
		},
	}, LinkProbe(key.link))
	b.links[key] = l
	return l, err
}

// LinkProbe returns the probe of a tracked interface.
func LinkProbe(l config.TrackedLink) health.Probe {
	if l.Adverts {
		return health.Interface{Name: l.Name}
	}
	return health.AddressLink{Name: l.Name}
}

// staleChecks records the checks that can't run at the moment, and so keep their last result.
type staleChecks struct{ warnings sync.Map } // of api.Problem, by the check

// of is [health.Options.Stale] for a check.
func (s *staleChecks) of(check string) func(error) {
	return func(why error) {
		if why == nil {
			s.warnings.Delete(&check)
			return
		}
		s.warnings.Store(&check, problem.Of(fmt.Errorf("check %s cannot run and keeps its last result: %w", check, why), problem.CheckStale))
	}
}

// Problems lists the checks that are stale now.
func (b *Builder) Problems() (all []api.Problem) {
	for _, p := range b.stale.warnings.Range {
		all = append(all, p.(api.Problem))
	}
	slices.SortFunc(all, func(p, q api.Problem) int { return cmp.Compare(p.What, q.What) })
	return all
}
