package apply

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/problem"
)

// finish does what the statuses ask for, so that it also completes an interrupted run.
func (r *rollout) finish(ctx context.Context, before health) error {
	started := slices.Concat(r.start, r.join)
	voteless := filter(r.expected, r.lacksVote)
	if via := r.withQuorum(slices.Concat(started, voteless)...); via != nil {
		self, _ := findMachine(*via.status, via.name)
		for _, n := range r.expected {
			if slices.Contains(voteless, n) || self.Voter != nil && slices.Contains(started, n) {
				r.say("%s: waiting until it votes", n.name)
				if err := via.command(ctx, problem.Solevip("cluster", "add", n.name)); err != nil {
					return err
				}
			}
		}
		if r.leaving != nil && r.dir.Config.Ledger.Etcd != nil {
			if err := via.command(ctx, problem.Solevip("ledger", "gc")); err != nil {
				return err
			}
		}
	}
	for _, n := range started {
		before.forget(n.name)
	}
	err := r.await(ctx, shortWait+4*r.ttl, func() error { return r.judgeResult(before) })
	if err == nil {
		err = r.testFences(ctx, started)
	}
	if err != nil {
		return err
	}
	r.printResult()
	if missing := filter(r.nodes, func(n *node) bool { return !n.isConnected() }); len(missing) > 0 {
		return hint.With(errors.New("apply has left out "+listNames(missing)), "run it again when all machines are up")
	}
	return nil
}

// judgeResult fails if the cluster has got worse. Unless the operator expects an unhealthy cluster, it
// also fails without a quorum or with a group down, so that repeating a failed run is no success.
func (r *rollout) judgeResult(before health) error {
	now := r.assess()
	faults := now.worseThan(before, r.dir.Config)
	if !r.force {
		faults = append(faults, now.upTo(areaService)...)
	}
	if len(faults) > 0 {
		return hint.With(errors.New("the nodes match "+r.dir.Path+", but "+describe(faults)),
			"see solevip status on a node")
	}
	return nil
}

// asksForTest tells the test that cuts no power from the one that does, which has the same code.
func asksForTest(p api.Problem) bool {
	return p.Code == problem.FenceUnverified && p.Command == problem.Solevip("fence", "test", p.Node)
}

// findFenceTests maps a member to the node that should test its fence devices. A started member may
// have devices that never worked. No status asks for their test, and no verdict depends on them yet.
func (c *cluster) findFenceTests(started []*node) map[string]*node {
	tests := map[string]*node{}
	for _, via := range filter(c.nodes, (*node).isRunning) {
		for _, p := range via.status.Problems {
			if on := c.find(p.RunOn); asksForTest(p) && on != nil && on.isRunning() {
				tests[p.Node] = on
			}
		}
		for _, n := range started {
			m, _ := findMachine(*via.status, n.name)
			if m.FencePathOK != nil && !*m.FencePathOK && via != n && !via.arbiter {
				tests[n.name] = via
			}
		}
	}
	return tests
}

// testFences runs the tests that cut no power.
func (r *rollout) testFences(ctx context.Context, started []*node) error {
	tests := r.findFenceTests(started)
	tested := slices.Sorted(maps.Keys(tests))
	for _, name := range tested {
		r.say("%s: testing its fence devices, which cuts no power", name)
		if err := tests[name].command(ctx, problem.Solevip("fence", "test", name)); err != nil {
			return err
		}
	}
	if len(tested) > 0 {
		r.awaitFenceResults(ctx, tested)
	}
	return nil
}

// awaitFenceResults keeps the next status from asking for a test that has passed. A node sees the
// result only with its next renewal.
func (r *rollout) awaitFenceResults(ctx context.Context, tested []string) {
	asks := func(p api.Problem) bool {
		return asksForTest(p) && slices.Contains(tested, p.Node)
	}
	_ = r.await(ctx, 2*r.ttl, func() error { // the tests have passed, whatever the statuses say
		for _, s := range r.statuses() {
			if slices.ContainsFunc(s.Problems, asks) {
				return errors.New(s.Node + " still asks for a fence test")
			}
		}
		return nil
	})
}

// printResult shows the verdicts of a member, which knows more than an arbiter.
func (r *rollout) printResult() {
	members := filter(r.nodes, func(n *node) bool { return n.isRunning() && !n.arbiter })
	if len(members) == 0 {
		return
	}
	groups := members[0].status.Groups
	const most = 10
	if len(groups) > most {
		all, isReady := len(groups), func(g api.Group) bool { return g.Verdict.State == api.StateReady }
		groups = slices.DeleteFunc(slices.Clone(groups), isReady)
		r.say("%d of %d groups are up, and can fail over", all-len(groups), all)
	}
	for _, g := range groups[:min(most, len(groups))] {
		r.say("%s", g.Headline())
	}
}
