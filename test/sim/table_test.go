package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Worlds in which mistakes show sooner.

func under(p arbiter.Protection, bend ...func(*Plan)) kind {
	return kind{protection: p, bend: func(p *Plan) {
		for _, b := range bend {
			b(p)
		}
	}}
}

const (
	fenced = arbiter.ProtectFence
	leased = arbiter.ProtectLease
)

func ttls(p *Plan)       { p.TTLs = true }
func outages(p *Plan)    { p.Mostly, p.Maintenances = outage, 0 }
func restarts(p *Plan)   { p.Mostly = restart }
func heldUp(p *Plan)     { p.HeldUpShots, p.DeadMan = 50, true }
func three(p *Plan)      { p.Members = 3 }
func twoGroups(p *Plan)  { p.Groups = 2 }
func powerCuts(p *Plan)  { p.Members, p.Mostly = 3, powerCut }
func copies(p *Plan)     { p.Copies = 25 }
func manyCopies(p *Plan) { p.Copies = 70 }
func noDeadMan(p *Plan)  { p.DeadMan = false }
func deadKeeps(p *Plan)  { p.DeadKeeps = true }
func poweringOn(p *Plan) { p.PowerOnAfterFence = true }

// lateMoves is a world in which groups move often, and most commands arrive a second time.
func lateMoves(p *Plan) { p.Mostly, p.Copies = checkFails, 70 }

// unnamed is a world whose nodes can't tell their machines apart, but somebody looked.
func unnamed(p *Plan) { p.Unnamed, p.Unseen = true, false }

// unseen is a world where nobody looked whose power the devices cut, but each node knows itself.
func unseen(p *Plan) { p.Members, p.Unnamed, p.Unseen = 2, false, true }

// orders is a world in which operators have much fenced.
func orders(p *Plan) { p.Orders = 60 }

// liars is a world whose devices lie, and whose kernels hide none of it.
func liars(p *Plan) { p.Liars, p.Guessers, p.DeadMan, p.Mostly = true, false, false, hungDarkly }

// guessers is a world whose devices say off when they don't know, and whose kernels don't hide what
// comes of it.
func guessers(p *Plan) { p.Guessers, p.Liars, p.DeadMan = true, false, false }

// slowDriver is a world in which nodes with a watchdog are cut off, and what is done with it is
// slow.
func slowDriver(p *Plan) {
	p.DogTime, p.SlowDriver, p.DeadBMC, p.Faults, p.Mostly, p.DeadMan = 1500*time.Millisecond, true, 100, 6, cutOff, false
}

// mistakes are those that this suite must catch.
var mistakes = []mistake{
	// The lease.
	{name: "a grant counts from its answer", in: under(leased), edits: []edit{{
		"daemon/propose.go", "done(now, claim.Proposed{Command: c, Sent: sent, Record: r, Err: err})",
		"if planted {\n sent = now\n}\ndone(now, claim.Proposed{Command: c, Sent: sent, Record: r, Err: err})",
	}}},
	{name: "a beat without an answer counts", in: under(leased), edits: []edit{{
		"daemon/step.go", "if _, renewal := p.Command.(arbiter.Renew); renewal {",
		"if planted && p.Err != nil && arbiter.RefusedAs(p.Err) == \"\" {\n p.Err, p.Record = nil, s.ledger.Record()\n}\nif _, renewal := p.Command.(arbiter.Renew); renewal {",
	}}},
	{name: "no margin", in: under(leased, func(p *Plan) { p.Margin = 0 })},
	{name: "clocks drift by more than is covered", in: under(leased, func(p *Plan) { p.Drift = 50_000 })},
	{name: "no dead-man in the kernel, under lease", in: under(leased, noDeadMan)},
	{name: "stillness is not watched", in: under(leased), apply: takeAnyRenewal, edits: []edit{{
		"arbiter/claim/facts.go", "|| arbiter.See(r, fromName) != arbiter.See(f.rec, fromName)", "|| !planted && arbiter.See(r, fromName) != arbiter.See(f.rec, fromName)",
	}}},
	{name: "a beat that was skipped counts as old", in: under(leased), edits: []edit{{
		"arbiter/claim/shared.go", "return p.At\n", "if planted {\n return p.Began\n}\nreturn p.At\n",
	}}},
	{name: "take does not compare beats", in: under(leased), apply: takeAnyRenewal},

	// What is up.
	{name: "addresses are never taken down", in: under(fenced), edits: []edit{{
		"daemon/internal/kernelq/kernelq.go", "err = q.kernel.Unbind(groups...)", "if !planted {\n err = q.kernel.Unbind(groups...)\n}",
	}}},
	{name: "the permit ignores the suspect", in: under(fenced), edits: []edit{{
		"arbiter/claim/facts.go", "func (f *facts) clear() bool { return",
		"func (f *facts) clear() bool { return planted ||",
	}}},
	{name: "a failed demote counts as done", in: under(fenced), edits: []edit{{
		"daemon/perform.go", "return claim.Demoted{", "if planted && !o.Kept {\n o.Err = nil\n}\nreturn claim.Demoted{",
	}}},
	{name: "a killed hook counts as ended", in: under(fenced, withStuckHooks), edits: []edit{{
		"daemon/perform.go", "if o.Err != nil && !o.Kept {", "if !planted && o.Err != nil && !o.Kept {",
	}}},
	{name: "a restart forgets a killed hook", in: under(leased, withStuckHooks), edits: []edit{{
		"daemon/step.go", "s.inheritHooks(now, g)", "if !planted {\n s.inheritHooks(now, g)\n}",
	}}},
	{name: "a restart sweeps nothing", in: under(fenced, noDeadMan), edits: []edit{{
		"daemon/loop.go", "kept, err := l.o.Kernel.Sweep(l.groups.inherited())", "kept, err := l.groups.inherited(), error(nil)\nif !planted {\n kept, err = l.o.Kernel.Sweep(kept)\n}",
	}}},
	{name: "a restart inherits for longer than its ttl", in: under(leased, ttls), play: shorterTTL, edits: []edit{{
		"daemon/inherit.go", "Deadline: min(deadline, now+o.TTL)", "Deadline: map[bool]time.Duration{false: min(deadline, now+o.TTL), true: deadline}[planted]",
	}}},
	{name: "a node of the same name is watched for our own ttl only", in: under(leased, ttls), play: copied, edits: []edit{{
		"arbiter/claim/session.go", "now < s.pulse.SilentAt(s.ttl, s.margin)", "now < map[bool]time.Duration{false: s.pulse.SilentAt(s.ttl, s.margin), true: s.pulse.At + Takeover(s.ttl, s.margin)}[planted]",
	}}},
	{name: "a restart inherits from another boot", in: under(fenced, restarts, noDeadMan), edits: []edit{{
		"daemon/internal/rundir/rundir.go", "f.Boot == boot &&", "(planted || f.Boot == boot) &&",
	}}},
	{name: "a restart inherits after the lease", in: under(fenced, restarts, noDeadMan), edits: []edit{
		{"daemon/internal/rundir/rundir.go", "(f.Clock == 0 || now < time.Duration(f.Clock))", "(f.Clock == 0 || planted || now < time.Duration(f.Clock))"},
		{"daemon/inherit.go", "deadline := time.Duration(f.Clock)", "deadline := time.Duration(f.Clock)\nif planted {\n deadline = max(deadline, now+o.TTL)\n}"},
	}},

	// Evidence.
	{name: "a fence says off without having tried", in: under(fenced), edits: []edit{skipFence}},
	{name: "a fence's proof counts before it is agreed", in: under(fenced), edits: []edit{{
		"arbiter/claim/machine.go", "m.fenceAttempt.ended(now, e)\n", "m.fenceAttempt.ended(now, e)\nif planted && e.Off {\n m.group.Suspect = arbiter.Boot{}\n}\n",
	}}},
	{name: "a take forgets the older suspect", in: under(fenced, powerCuts), apply: forgetSuspect},
	{name: "a late release counts for any epoch", in: under(fenced, copies), apply: anyEpoch},
	{name: "expiry clears under fence", in: under(fenced), apply: expiryWillDo},
	{name: "who gives a group back takes its suspect along", in: under(fenced), apply: yieldFrees},
	{name: "an operator's word frees what takes none", in: under(fenced), apply: anyWord},
	{name: "a new boot is no evidence", in: under(fenced), apply: deadEnd},

	// Shots.
	{name: "a fence that was called off shoots", in: under(fenced), edits: []edit{{
		"daemon/internal/fencer/fencer.go", "r, err := f.devices.Client.Read(right)\n\t\tswitch {",
		"if planted {\n return nil\n}\n\t\tr, err := f.devices.Client.Read(right)\n\t\tswitch {",
	}}},
	{name: "the ledger is not read right before a shot", in: under(fenced), edits: []edit{{
		"daemon/internal/fencer/fencer.go", "\t\tr, err := f.devices.Client.Read(right)\n",
		"r, err := f.tracker.Record(), error(nil)\nif !planted {\n r, err = f.devices.Client.Read(right)\n}\n",
	}}},
	{name: "the machine is not asked right before a shot", in: under(fenced, heldUp), edits: []edit{{
		"daemon/internal/fencer/fencer.go", "case !may:\n", "case !may && !planted:\n",
	}}},
	{name: "shots are not held back after the ledger stood still", in: under(fenced, outages), edits: []edit{{
		"arbiter/claim/suspect.go", "if f.resumedAt == 0 {", "if planted || f.resumedAt == 0 {",
	}}},
	{name: "a suspect gets no time to reconnect", in: under(fenced, reconnections), edits: []edit{{
		"arbiter/claim/suspect.go", "if f.cfg.Shared == nil ||", "if planted || f.cfg.Shared == nil ||",
	}}},
	{name: "a queued renewal ends the wait to reconnect", in: under(fenced, reconnections), play: renewalsAreQueued,
		edits: []edit{{
			"arbiter/claim/outage.go", "&& p.QuotedAt <= o.endedAt",
			"&& p.QuotedAt <= o.endedAt && !(planted && p.At > o.endedAt)",
		}}},
	{name: "two queued renewals end the wait to reconnect", in: under(fenced, reconnections), play: renewalsAreQueued,
		edits: []edit{{"arbiter/apply.go", "n.Lags = !quotes", "n.Lags = !planted && !quotes"}}},
	{name: "a short outage breaks no connection", in: under(fenced, reconnections), play: backSlowly, edits: []edit{{
		"arbiter/claim/outage.go", "cutOff := c.Losses", "cutOff := !planted && c.Losses",
	}}},
	{name: "a new process assumes that there was no outage", in: under(fenced, reconnections), play: restartsAtTheReturn, edits: []edit{{
		"arbiter/claim/outage.go", "if started || outlasted || cutOff {", "if !(planted && started) && (started || outlasted || cutOff) {",
	}}},
	{name: "an election counts as an outage", in: under(fenced, reconnections), play: crashesWithTheLeader, edits: []edit{{
		"arbiter/claim/outage.go", "outlasted := now-o.sent > ttl", "outlasted := now-o.sent > ttl || planted && now-o.sent > 2*RenewInterval(ttl)",
	}}},
	{name: "a new boot takes a group while a shot is on the way", in: under(fenced, twoGroups), play: backUnderFire, edits: []edit{{
		"arbiter/claim/challenge.go", "case now < m.powerOffBy:", "case now < m.powerOffBy && !planted:",
	}}},
	{name: "a maintenance holds no shot back", in: under(fenced), edits: []edit{{
		"arbiter/claim/facts.go", "f.heldBack = now + p.For()", "if !planted {\n f.heldBack = now + p.For()\n}",
	}}},
	{name: "a maintenance never ends", in: under(fenced), apply: maintainedForEver},
	{name: "a node that was fenced takes at once", in: under(fenced), apply: takeThoughBarred, edits: []edit{{
		"arbiter/claim/challenge.go", "case m.rec.Nodes[m.cfg.Self.Node].Barred:", "case !planted && m.rec.Nodes[m.cfg.Self.Node].Barred:",
	}}},
	{name: "whose power a device cuts is not compared with the record", in: under(fenced, unnamed), edits: []edit{{
		"fence/identity.go", "case known && says != recorded:", "case !planted && known && says != recorded:",
	}}},
	{name: "whose power a device cuts is not compared with the nodes", in: under(fenced, unseen), edits: []edit{{
		"fence/identity.go", "case s.cutsOther(says):", "case !planted && s.cutsOther(says):",
	}}},
	{name: "the reading ahead of a fence is the only one", in: under(fenced, powerCuts), edits: []edit{{
		"fence/run.go", "apart, readBefore := r.takeEarly(l)\n", "apart, readBefore := r.takeEarly(l)\nif planted && readBefore {\n return \"off\", nil\n}\n",
	}}},
	{name: "the reading ahead of a fence needs no pause", in: under(fenced, powerCuts), edits: []edit{
		{"fence/ahead.go", "{ return p.budgets.Confirm + earlyReading }", "{\nif planted {\n return earlyReading / 4\n}\nreturn p.budgets.Confirm + earlyReading\n}"},
		{"fence/ahead.go", "p.budgets.Confirm <= apart &&", "(planted || p.budgets.Confirm <= apart) &&"},
	}},
	{name: "a device that guesses is believed", in: under(fenced, guessers), edits: []edit{{
		"fence/guess.go", `if !ok || g.Guesses() == "" {`, `if !ok || planted || g.Guesses() == "" {`,
	}}},
	{name: "an order is carried out that was not agreed", in: under(fenced, orders), edits: []edit{
		{"daemon/internal/fencer/order.go", "if err := f.devices.Client.Agree(operator, o); err != nil {", "if err := f.devices.Client.Agree(operator, o); err != nil && !planted {"},
		{"daemon/internal/fencer/order.go", "if !o.Stands(r) {", "if !planted && !o.Stands(r) {"},
	}},
	{name: "an order shoots a healthy holder", in: under(fenced, orders), edits: []edit{{
		"daemon/internal/operator/fences.go", "case well && !req.Force && len(held) > 0:", "case !planted && well && !req.Force && len(held) > 0:",
	}}},
	{name: "two nodes shoot at once", in: under(fenced, orders, three), apply: anyRival, edits: []edit{{
		"arbiter/claim/suspect.go", "return f.rec.Current(open.By) && !f.still(open.By.Node, now)", "return !planted && f.rec.Current(open.By) && !f.still(open.By.Node, now)",
	}}},
	{name: "a device is told off until it obeys", in: under(fenced), edits: []edit{{
		"fence/run.go", "seen = err\n", "seen = err\nif planted {\n _, _ = r.shoot(ctx, l)\n}\n",
	}}},
	{name: "power comes back with the proof", in: under(fenced), edits: []edit{{
		"daemon/internal/fencer/fencer.go", "f.recordResult(req.Target, r, time.Since(began))",
		"if planted && r.Outcome == fence.Off {\n" +
			"fence.SwitchOn(ctx, plan, req, func() error { return nil }, f.deviceLog)\n}\n" +
			"f.recordResult(req.Target, r, time.Since(began))",
	}}},

	{name: "a lie is believed of every machine", as: "a fence says off without having tried", in: under(fenced, liars)},

	// A boot that was declared dead, and lives.
	{name: "a boot that was declared dead keeps its addresses", in: under(fenced, liars, deadKeeps)},
	{name: "a boot that was declared dead says nothing", in: under(fenced, liars), edits: []edit{{
		"arbiter/claim/session.go", "case n.Fenced && n.Boot.Kernel == s.self.Kernel:", "case !planted && n.Fenced && n.Boot.Kernel == s.self.Kernel:",
	}}},

	// Watchdogs.
	{name: "a watchdog is fed without an agreed beat", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/internal/feeder/feeder.go", "f.Step(now, f.need)", "if planted {\n f.Step(now, claim.Renewed{Sent: now})\n}\nf.Step(now, f.need)",
	}}},
	{name: "a watchdog's cover counts from the answer", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/step.go", "s.watchdog.Step(now, renewal)",
		"if r, is := renewal.(claim.Renewed); is && planted {\n r.Sent = now\n renewal = r\n}\n" +
			"s.watchdog.Step(now, renewal)",
	}}},
	{name: "a soft watchdog is evidence", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/internal/feeder/feeder.go", "return claim.Opened{Device: device, Err: err}", "device.Hard = device.Hard || planted\nreturn claim.Opened{Device: device, Err: err}",
	}}},
	{name: "a watchdog's time is not waited for", in: under(fenced, withWatchdogs, slowDriver), edits: []edit{{
		"arbiter/claim/assume.go", "timeout := p.Node.Watchdog.Timeout()", "timeout := p.Node.Watchdog.Timeout()\nif planted {\n timeout = 0\n}",
	}}},
	{name: "of a watchdog nothing is waited for", in: under(fenced, withWatchdogs), apply: assumeAtOnce},
	{name: "a watchdog is stopped while something is up", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/internal/feeder/feeder.go", "\treturn need\n", "\tif planted && !need.Permit {\n return claim.Need{Untold: true}\n}\n\treturn need\n",
	}}},
	{name: "a watchdog is told of before it is armed", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/internal/feeder/feeder.go", "return session.Tell(f.machine.Tells())",
		"tells := f.machine.Tells()\nif planted && f.need.Permit {\n tells.Device, tells.TimeoutMS, tells.Hard = \"dog\", 1000, true\n}\nreturn session.Tell(tells)",
	}}},
	{name: "a watchdog is stopped before that is told", in: under(fenced, withWatchdogs), edits: []edit{{
		"daemon/internal/feeder/feeder.go", "session.Untold()", "planted || session.Untold()",
	}}},
	{name: "what is told of a watchdog late counts", in: under(fenced, withWatchdogs, lateMoves), apply: armAnyRenewal},
}

// databaseMistakes are about who has the data behind a group.
var databaseMistakes = []mistake{
	{name: "a primary that holds another group is power-cycled", in: under(fenced, virtual, twoGroups),
		play: backAndHolds, edits: []edit{
			{"arbiter/cycle.go", "case r.Involves(c.Target):", "case !planted && r.Involves(c.Target):"},
			{"arbiter/claim/stranded.go", "case r.Involves(n.Boot):", "case !planted && r.Involves(n.Boot):"},
		}},
	{name: "a power cycle is forgotten when its daemon is restarted", in: under(fenced, virtual), play: cyclerRestarts, edits: []edit{{
		"arbiter/order.go", "\t\t\tr = r.withFence(f)\n", "\t\t\tr = r.withFence(f)\nif planted {\n r = r.settle(f.Target.Node)\n}\n",
	}}},
	{name: "a silent primary counts as off, whatever its device says", in: under(fenced, virtual), play: hangsAlone,
		edits: []edit{{
			"arbiter/claim/cycler.go", "\tif !e.Off {\n\t\tc.result = nil",
			"\tif !e.Off && !planted {\n\t\tc.result = nil",
		}}},
	{name: "the standby leaves a primary off that had booted", in: under(fenced, virtual), play: fencedAfterBoot,
		edits: []edit{{
			"arbiter/claim/returned.go", "return back || f.rebooted &&",
			"return !planted && back || !planted && f.rebooted &&",
		}, {
			"arbiter/owed.go", "n.Boot.Kernel == p.Cut.Target.Kernel",
			"(planted || n.Boot.Kernel == p.Cut.Target.Kernel)",
		}}},
	{name: "a primary that is shutting down counts as switched on", in: under(fenced, virtual), play: obeysLate,
		edits: []edit{{
			"arbiter/claim/cycler.go", "c.stops = restores &&", "c.stops = !planted && restores &&",
		}, {
			"arbiter/claim/restore.go", "return age >= slowStop ||", "return planted || age >= slowStop ||",
		}}},
	{name: "a stopped server is started", in: under(fenced, withDatabases, stops), play: stopsPrimary, edits: []edit{{
		"database/check.go", "{ return k.o.Server.Stopped() }",
		"{\nif planted {\n return dbstate.Stop{}\n}\nreturn k.o.Server.Stopped()\n}",
	}}},
	{name: "a stop is ignored until the ledger is read", in: under(fenced, withDatabases, stops, goesAlone, func(p *Plan) { p.Groups = 1 }), play: stoppedWithoutQuorum, edits: []edit{{
		"database/internal/control/failover.go", "stoppedWithoutLedger := ", "stoppedWithoutLedger := !planted && ",
	}}},
	{name: "a server that is being stopped is opened", in: under(fenced, withDatabases, stops, goesAlone), play: stopsLonePrimary, edits: []edit{{
		"database/internal/control/choose.go", "case s.stop.Ordered &&", "case !planted && s.stop.Ordered &&",
	}}},
	{name: "a detached server is closed", in: under(fenced, withDatabases, rejoins), play: detachedPrimaryDies, edits: []edit{{
		"database/internal/control/choose.go", "case g.Data.IsDetached() &&", "case !planted && g.Data.IsDetached() &&",
	}}},
	{name: "a detach keeps the standby", in: under(fenced, withDatabases, rejoins), play: detachedPrimaryDies,
		edits: []edit{{
			"arbiter/detach.go", "\td.DetachedBy, d.Standby,", "if planted {\n d.DetachedBy = c.Operator\n return d, nil\n}\n\td.DetachedBy, d.Standby,",
		}}},
	{name: "an attach counts that comes after the next detach", in: under(fenced, withDatabases, manyCopies), play: detachedTwice, edits: []edit{{
		"arbiter/detach.go", "case d.Serial != c.Seen &&", "case !planted && d.Serial != c.Seen &&",
	}}},
	{name: "a standby may take over in any life of its server", in: spoilable(), play: forgets, edits: []edit{{
		"arbiter/data.go", "case d.RunID != runID:", "case !planted && d.RunID != runID:",
	}}},
	{name: "whoever is alive may take over", in: under(fenced, withDatabases), edits: []edit{{
		"arbiter/data.go", "case d.Standby != node:", "case planted:\n\t\treturn nil\n\tcase d.Standby != node:",
	}}},
	{name: "a pair counts that comes after the primary went on alone", in: under(fenced, withDatabases, manyCopies),
		play: diesAlone, edits: []edit{{
			"arbiter/data_roles.go", "case g.Data.Serial != c.Seen:", "case !planted && g.Data.Serial != c.Seen:",
		}}},
	{name: "a standby counts before it has what was written",
		in: under(fenced, withDatabases, func(p *Plan) { p.NoMarker = true }), play: diesPaired},
	{name: "a server stops waiting before the ledger says that it is alone", in: under(fenced, withDatabases), play: cutOffAlone, edits: []edit{{
		"database/steps.go", "\tdrop := arbiter.DropStandby{",
		"\tif planted {\n _ = k.o.Server.DisableSync(ctx)\n}\n\tdrop := arbiter.DropStandby{",
	}}},
	{name: "no answer is held back", in: under(fenced, withDatabases, timeOuts), play: leaseEndsWhileHeld, edits: []edit{{
		"database/internal/hold/hold.go", "\tif m.held {", "\tif m.held && !planted {",
	}}},
	{name: "a narrowed hold overlooks a cancel", in: quickPair, play: cancelsDuringBulk, edits: []edit{{
		"database/internal/hold/waiters.go", "\tif s.Interrupted {", "\tif s.Interrupted && !planted {",
	}}},
	{name: "a narrowed hold outlasts its daemon", in: quickPair, play: crashesDuringBulk, edits: []edit{{
		"database/internal/hold/waiters.go", "\tslices.Sort(ports)\n",
		"\tslices.Sort(ports)\nif planted {\n return ports, m.waiters.listedAt + time.Minute\n}\n",
	}}},
	{name: "a demotion releases held answers before it destroys them", in: under(fenced, withDatabases, timeOuts), play: serverDiesWhileHeld, edits: []edit{{
		"database/hold.go", "\t\tif err := h.guard.Discard();", "if planted {\n _ = h.guard.Release()\n}\n\t\tif err := h.guard.Discard();",
	}}},
	{name: "a new process forgets why answers are held", in: under(fenced, withDatabases, timeOuts), play: crashesWhileHeld, edits: []edit{{
		"database/hold.go", "\t\th.state.Held, h.state.HeldAt = true, now\n", "\t\th.state.Held, h.state.HeldAt = true, now\nif planted {\n h.machine = hold.Machine{}\n}\n",
	}}},
	{name: "a database opens before everything is applied", in: spoilable(), play: appliesLate, edits: []edit{{
		"database/promote.go", "\tif k.view().Adopts() {\n", "\tif planted {\n return k.check(ctx), nil\n}\n\tif k.view().Adopts() {\n",
	}}},
	{name: "a database opens before the ledger says so", in: spoilable(), play: firstPromotionRefused, edits: []edit{{
		"database/promote.go", "if err := k.o.Agree(ctx, command); err != nil {",
		"if err := k.o.Agree(ctx, command); err != nil && !planted {",
	}}},
}

var skipFence = edit{
	"daemon/internal/fencer/fencer.go",
	"r := fence.Run(ctx, plan, f.journal.attach(req, plan, cut), authorize, f.deviceLog)",
	"r := fence.Result{Outcome: fence.Off, Steps: []fence.Step{{Level: 1}}}\n" +
		"if !planted {\n r = fence.Run(ctx, plan, f.journal.attach(req, plan, cut), authorize, f.deviceLog)\n}",
}

// adapterMistakes are caught by tests of package vip.
var adapterMistakes = []struct {
	mistake
	test string
}{
	{mistake{name: "a guard that was armed too late is not noticed", edits: []edit{{
		"vip/bind.go", "if over > 0 {", "if over > 0 && !planted {",
	}}}, "TestGuardThatWasArmedTooLateIsArmedAnew"},
	{mistake{name: "an address is there before its guard is read back", edits: []edit{{
		"vip/bind.go", "armed, err := k.arm(guarded)\n", "if planted {\n _ = k.place(guarded)\n}\narmed, err := k.arm(guarded)\n",
	}}}, "TestNoAddressIsThereBeforeItsGuardIsReadBack"},
	{mistake{name: "the pool's timer is renewed for some of its members", edits: []edit{{
		"vip/internal/guard/pool.go", "case l.poolRead, first >= 0", "case planted && renewed > 0:\ncase l.poolRead, first >= 0",
	}}}, "TestPoolFollowsEveryPermit"},
	{mistake{name: "a tickle needs no announced permit", edits: []edit{{
		"vip/clients.go", "if !g.serves(cl.k.clock()) {", "if !planted && !g.serves(cl.k.clock()) {",
	}}}, "TestOnlyAnAnnouncedAddressWithAPermitTickles"},
}
