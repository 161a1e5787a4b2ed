package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Stories are short: something special happens while all is well otherwise.

// story is what happens, and the world in which it does.
type story struct {
	name string
	in   kind
	play func(*World)
}

var stories = []story{
	{"a shorter ttl, and a process that dies", under(leased, ttls), shorterTTL},
	{"a copy of a holder is switched on, and one of them is cut off", under(fenced), copied},
	{"a copy of a holder is switched on, under lease", under(leased, ttls), copied},
	{"the primary of a database dies as soon as it has a standby", under(fenced, withDatabases), diesPaired},
	{"the primary of a database goes on alone, and dies", under(fenced, withDatabases, manyCopies), diesAlone},
	{"the primary of a database is cut off", under(fenced, withDatabases), cutOffAlone},
	{"answers are held, and the standby is given up or returns", under(fenced, withDatabases, timeOuts),
		aloneWhileHeld},
	{"answers are held, and the lease ends", under(fenced, withDatabases, timeOuts), leaseEndsWhileHeld},
	{"answers are held, and the daemon is stopped", under(fenced, withDatabases, timeOuts), stopsWhileHeld},
	{"answers are held, and the server dies", under(fenced, withDatabases, timeOuts), serverDiesWhileHeld},
	{"answers are held, and the daemon crashes", under(fenced, withDatabases, timeOuts), crashesWhileHeld},
	{"a commit is cancelled during bulk work", quickPair, cancelsDuringBulk},
	{"the daemon crashes during bulk work", quickPair, crashesDuringBulk},
	{"a lone primary on a virtual machine reboots", under(fenced, virtual), rebootsAlone},
	{"a lone primary on a virtual machine is off for a while", under(fenced, virtual), offAlone},
	{"a lone primary on a virtual machine is cut off, and runs", under(fenced, virtual), hangsAlone},
	{"all virtual machines lose power", under(fenced, virtual), allLosePower},
	{"the member that power-cycles the primary is restarted", under(fenced, virtual), cyclerRestarts},
	{"somebody else switches the power-cycled primary on", under(fenced, virtual), switchedOnEarly},
	{"the standby fences a primary that has booted", under(fenced, virtual), fencedAfterBoot},
	{"the primary is back, and its power device is out of reach", under(fenced, virtual), backOutOfReach},
	{"the primary is back in a maintenance", under(fenced, virtual), backInMaintenance},
	{"the primary is back, and holds another group", under(fenced, virtual, twoGroups), backAndHolds},
	{"the power-cycled primary hangs, and its device obeys late", under(fenced, virtual), obeysLate},
	{"the power-cycled primary can't be switched on", under(fenced, virtual), refusesOn},
	{"the primary's server is stopped", under(fenced, withDatabases, stops), stopsPrimary},
	{"a lone primary's server is stopped", under(fenced, withDatabases, stops, goesAlone), stopsLonePrimary},
	{"a stopped primary's daemon restarts without a quorum", under(fenced, withDatabases, stops, goesAlone, func(p *Plan) { p.Groups = 1 }), stoppedWithoutQuorum},
	{"the primary of a detached database dies", under(fenced, withDatabases, rejoins), detachedPrimaryDies},
	{"a database is detached, attached and detached", under(fenced, withDatabases, manyCopies), detachedTwice},
	{"a holder is back while the shot at it is on the way", under(fenced, twoGroups), backUnderFire},
	{"nodes need their time to reconnect after an outage", under(fenced, reconnections), backSlowly},
	{"queued renewals are agreed after an outage", under(fenced, reconnections), renewalsAreQueued},
	{"a challenger restarts around the end of an outage", under(fenced, reconnections), restartsAtTheReturn},
	{"the holder crashes, and the ledger elects a leader", under(fenced, reconnections), crashesWithTheLeader},
	{"the ledger is begun anew from a backup", under(fenced), restored},
	{"the ledger is begun anew from a backup, under lease", under(leased), restored},
}

func TestStories(t *testing.T) { playAll(t, stories, *seeds/4) }

func playAll(t *testing.T, stories []story, seeds uint64) {
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			for seed := *from; seed < *from+max(1, seeds); seed += *step {
				if w := run(t, s.in.mixed(seed), tracer(), s.play); w.Found != "" {
					t.Error(w.report(t))
				}
			}
		})
	}
}

// Two answers are lost, and then an old command arrives just before the writer has a partner again.
func TestAPairingOutlastsLostAnswersAndOldCommands(t *testing.T) {
	if w := run(t, under(fenced, withDatabases, manyCopies).plan(3557), tracer(), diesAlone); w.Found != "" {
		t.Error(w.report(t))
	}
}

// begun lets a world without faults run until g1 has been held for a while, and returns its holder.
func (w *World) begun() *Node {
	w.calm = true
	w.runTo(w.between(10*time.Second, 15*time.Second))
	holder := w.machine(w.ledger.record.Groups["g1"].Holder)
	if holder == nil || !holder.answers("g1") {
		w.fail("story", "g1 is not up at first")
	}
	return holder
}

// backUnderFire is a holder that crashes right after a beat and boots at once, so that it registers
// just when it is fenced for g1. Nobody else can have g2.
func backUnderFire(w *World) {
	n := w.begun()
	if w.Found != "" {
		return
	}
	for _, other := range w.nodes[:w.plan.Members] {
		w.check(other, "g2", other == n)
	}
	w.runTo(w.now + 2*time.Second)
	renewals := w.ledger.record.Nodes[n.name].Renewals
	for w.ledger.record.Nodes[n.name].Renewals == renewals && w.act() {
	}
	n.halt("machine crashes")
	n.boot()
	w.after(w.upTo(2*commandLimit), n.start)
	w.runTo(w.now + 2*w.plan.TTL)
}

// copied is a machine that somebody cloned, state directory and all.
func copied(w *World) {
	n := w.begun()
	if w.Found != "" {
		return
	}
	if w.plan.TTLs { // the copy is given a new file
		n.kill("to be started with a long ttl")
		n.file.ttl = 2 * w.plan.TTL
		n.begin(true)
		w.runTo(w.now + 5*time.Second)
	}
	c := n.copy()
	c.boot()
	w.runTo(w.now + w.upTo(15*time.Second))
	alone := []*Node{n, c}[w.rng.IntN(2)]
	w.cut(alone, 0, w.between(time.Second, 20*time.Second))
	w.runTo(w.now + 40*time.Second)
}

// restored is a ledger whose majority was lost for good. As the manual says, every daemon is
// stopped, and the ledger is begun anew from a backup that is older than some moves.
func restored(w *World) {
	w.begun()
	backup := w.ledger.record
	for range 3 {
		w.switchover(w.nodes[0], w.nodes[w.rng.IntN(w.plan.Members)], "g1")
		w.runTo(w.now + w.between(time.Second, 5*time.Second))
	}
	for _, n := range w.nodes {
		n.stop()
	}
	w.runTo(w.now + 20*time.Second)
	if w.Found != "" {
		return
	}
	var running []string // machines, as the import sees
	for _, n := range w.nodes {
		running = append(running, n.name)
	}
	index := w.ledger.record.Index
	w.ledger.record = arbiter.Restored(backup, w.groups...).Await(running...)
	w.ledger.record.Index = index + 1
	w.log("the ledger is begun anew")
	for _, n := range w.nodes {
		w.after(w.upTo(20*time.Second), n.start)
	}
	w.runTo(w.now + 60*time.Second)
	if why := w.audit.unwell(); why != "" && w.Found == "" {
		w.fail("liveness", "%s", why)
	}
	if w.audit.Shots > 0 {
		w.fail("G3", "a machine was shot, and all were well")
	}
}

// shorterTTL is a file with a shorter ttl, put into force by a process that is killed before it
// hears that it is registered. Others go by the new ttl from then on, and its kernel must, too.
func shorterTTL(w *World) {
	n := w.begun()
	for _, ttl := range []time.Duration{2 * w.plan.TTL, w.plan.TTL} {
		if w.Found != "" {
			return
		}
		w.runTo(w.now + 5*time.Second)
		n.kill("started with another ttl")
		n.file = file{ttl: ttl}
		n.begin(true)
	}
	for w.ledger.record.Nodes[n.name].TTL() != w.plan.TTL && w.act() {
	}
	n.kill("daemon killed")
	w.runTo(w.now + 10*time.Second)
}
