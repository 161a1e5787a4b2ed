package sim

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon"
)

// Troubles that last: nobody mends them, so the status has the time to say what they mean.

// observed is a world whose nodes publish their findings, and whose third voter runs a daemon.
func observed(p *Plan) {
	p.Observed, p.Faults = true, p.Faults/3
	p.Liars, p.PowerOnAfterFence, p.Strict = false, false, 0
}

// votesOnly reports whether the node is the arbiter.
func (n *Node) votesOnly() bool { return n.name == "arb" }

// databases are those that have a server on the node.
func (n *Node) databases() []*Data {
	if n.votesOnly() {
		return nil
	}
	return n.w.data
}

// voters are the names of the ledger's voters; nil where it is kept elsewhere.
func (w *World) voters() []string {
	switch {
	case !w.plan.Observed:
		return nil
	case w.plan.Members == 2:
		return []string{"a", "arb", "b"}
	case w.plan.Arbiter:
		return []string{"a", "arb", "b", "c"}
	}
	return []string{"a", "b", "c"}
}

// asArbiter turns a member's options into the arbiter's.
func asArbiter(o *daemon.Options) {
	o.Arbiter, o.Fencing, o.Kernel, o.Watchdog = true, nil, nil, nil
	for i, g := range o.Groups {
		o.Groups[i] = daemon.Group{
			Name: g.Name, Protection: g.Protection, Accept: g.Accept, Priority: g.Priority, Addresses: g.Addresses, Unique: g.Unique, NamesDatabase: g.NamesDatabase,
			Preempt: g.Preempt, PreemptDelay: g.PreemptDelay, Weighted: g.Weighted, Reads: g.Reads,
		}
	}
}

// countVotes takes the quorum from a ledger that has lost the majority of its voters.
func (w *World) countVotes() {
	present := 0
	for _, n := range w.nodes {
		if n.process != nil && !n.process.paused && !n.cutOut && slices.Contains(w.voters(), n.name) {
			present++
		}
	}
	if down := w.plan.Observed && present <= len(w.voters())/2; down != w.ledger.down {
		w.ledger.setDown(down)
	}
}

// troubles are what may happen to a member, and to a group there.
var troubles = map[string]func(w *World, n *Node, group string){
	"crash":              func(_ *World, n *Node, _ string) { n.halt("machine crashes for good") },
	"killed daemon":      func(_ *World, n *Node, _ string) { n.kill("daemon killed for good") },
	"last voter crashes": func(w *World, _ *Node, _ string) { w.nodes[len(w.nodes)-1].halt("the last voter crashes for good") },
	"cut off": func(w *World, n *Node, _ string) {
		n.cutForGood = true
		w.cut(n, 0, time.Hour)
	},
	"bad check": func(w *World, n *Node, group string) { w.check(n, group, false) },
	"bad check everywhere": func(w *World, _ *Node, group string) {
		for _, n := range w.members() {
			w.check(n, group, false)
		}
	},
	"failed start": func(w *World, n *Node, group string) {
		n.promotesFail = true
		w.switchover(n, n, group)
	},
	"failed start everywhere": func(w *World, n *Node, group string) {
		for _, m := range w.members() {
			m.promotesFail = true
		}
		w.switchover(n, n, group)
	},
	"dead BMC": func(_ *World, n *Node, _ string) { n.bmc.mood = bmcGone },
	"crash with the BMC": func(_ *World, n *Node, _ string) {
		n.bmc.mood = bmcGone
		n.halt("machine crashes for good, with its BMC")
	},
	"BMC out of reach": func(w *World, n *Node, _ string) { n.unreached[w.members()[w.rng.IntN(w.plan.Members)].name]++ },
	"maintenance": func(_ *World, n *Node, _ string) {
		n.operate(func(ctx context.Context, p *Process) error {
			_, err := p.Maintenance(ctx, api.MaintenanceRequest{On: true, ForMS: time.Hour.Milliseconds(), Operator: "ann", Reason: "patches"})
			return err
		})
	},
	"standby": func(_ *World, n *Node, _ string) {
		n.operate(func(ctx context.Context, p *Process) error {
			return p.OutOfService(ctx,
				api.OutOfServiceRequest{Node: n.name, On: true, Operator: "ann", Reason: "patches"})
		})
	},
	"stopped server": func(w *World, n *Node, group string) {
		if s := w.serverOf(n, group); s != nil {
			s.orderStop(time.Second)
		}
	},
}

// weightTroubles are those of a world whose groups have a check with a weight.
var weightTroubles = map[string]func(w *World, n *Node, group string){
	"bad weighted check": func(w *World, n *Node, group string) { w.weigh(n, group, false) },
	"bad weighted check everywhere": func(w *World, _ *Node, group string) {
		for _, n := range w.members() {
			w.weigh(n, group, false)
		}
	},
	"forced switchover to a bad weighted check": func(w *World, n *Node, group string) {
		w.weigh(n, group, false)
		w.after(3*time.Second, func() { w.forceSwitchover(n, group) })
	},
}

// itemTroubles are those of a world with services. Each also says what happens to the item then.
var itemTroubles = map[string]func(w *World, n *Node, group string){
	"item not installed":    itemTrouble(itemInvalid, (*Item).die),
	"item out of sight":     itemTrouble(inspectFails, func(*Item) {}),
	"stray that won't stop": itemTrouble(stopFails, func(it *Item) { it.startByHand(strayByHand) }),
	"item that won't start": itemTrouble(startLies, func(it *Item) {
		it.die()
		it.stack.n.w.switchover(it.stack.n, it.stack.n, it.stack.group)
	}),
	"item that starts nowhere": func(w *World, _ *Node, group string) {
		for _, n := range w.members() {
			itemTrouble(startFails, (*Item).die)(w, n, group)
		}
	},
	"dead item in a maintenance": func(w *World, n *Node, group string) {
		n.maintain(time.Hour)
		w.after(time.Second, oneOf(w, n.stack(group).listed(w.listing)...).die)
	},
}

func itemTrouble(mood itemMood, then func(*Item)) func(*World, *Node, string) {
	return func(w *World, n *Node, group string) {
		if it := oneOf(w, n.stack(group).listed(w.listing)...); n.running {
			it.ail(mood, time.Hour)
			then(it)
		}
	}
}

func (w *World) members() []*Node { return w.nodes[:w.plan.Members] }

// operate runs an operator's command on the node, if it has a daemon.
func (n *Node) operate(do func(context.Context, *Process) error) {
	if p := n.process; p != nil {
		p.request(func(ctx context.Context) error { return do(ctx, p) })
	}
}

// noticed is how long a trouble may take to show: a fence device is asked once a minute.
const noticed = 85 * time.Second

// lastingTroubles is a storm, and then up to three troubles that nobody mends.
func lastingTroubles(w *World) {
	w.storm()
	w.runTo(w.plan.Storm + recovery) // the operators go home
	w.endure(w.someTroubles()...)
}

// someTroubles chooses up to three troubles.
func (w *World) someTroubles() (some []string) {
	for range w.plan.Seed % 4 {
		from := troubles
		if w.plan.hasServices() && w.chance(70) {
			from = itemTroubles
		}
		if w.plan.Unfenced && w.chance(50) {
			from = unfencedTroubles
		}
		if w.plan.Preempt && w.chance(60) {
			from = weightTroubles
		}
		some = append(some, oneOf(w, slices.Sorted(maps.Keys(from))...))
	}
	return some
}

// lasting is one trouble in a calm world.
func lasting(trouble string) func(*World) {
	return func(w *World) {
		w.startCalm()
		w.endure(trouble)
	}
}

// startCalm starts the cluster without any fault.
func (w *World) startCalm() {
	w.calm = true
	w.runTo(15 * time.Second)
}

// endure lets troubles happen and last, and then judges the verdicts.
func (w *World) endure(some ...string) {
	w.suffer(some...)
	w.judgeVerdicts()
}

// suffer lets troubles happen, and last until every node has noticed them.
func (w *World) suffer(some ...string) {
	w.plan.StaysOff = true
	for _, trouble := range some {
		n, group := w.members()[w.rng.IntN(w.plan.Members)], w.groups[w.rng.IntN(len(w.groups))]
		w.log("a trouble that lasts, for %s and %s: %s", n.name, group, trouble)
		for _, table := range []map[string]func(*World, *Node, string){
			troubles, itemTroubles, unfencedTroubles, weightTroubles, applicationTroubles,
		} {
			if happen := table[trouble]; happen != nil {
				happen(w, n, group)
			}
		}
		w.countVotes()
		w.runCounting(w.between(time.Second, 15*time.Second))
	}
	w.runCounting(noticed)
}

// runCounting lets time pass, in which a fence may cost the ledger a voter.
func (w *World) runCounting(long time.Duration) {
	for end := w.now + long; w.Found == "" && w.now < end; w.countVotes() {
		w.runTo(w.now + time.Second)
	}
}
