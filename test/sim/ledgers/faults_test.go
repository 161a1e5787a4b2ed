package ledgers

import (
	"errors"
	"slices"
	"time"
)

// fault does harm, and returns what ends it. Faults may overlap in any way.
type fault func(w *world) (fix func())

var faults = []fault{
	(*world).powerCut, (*world).crash, (*world).stop, (*world).reload,
	(*world).slowDisk, (*world).hangingDisk, (*world).failingDisk, (*world).fullDisk, (*world).storageStalls,
	(*world).isolate, (*world).cutLink, (*world).cutOneWay, (*world).closePort, (*world).resets, (*world).losses, (*world).lateVotes,
	(*world).outage,
}

func nothing() {}

func all(fixes []func()) func() {
	return func() {
		for _, fix := range fixes {
			fix()
		}
	}
}

// leader is the newest one, which may have lost its office.
func (w *world) leader() *machine { return w.audit.leaders[w.audit.term] }

// holder is where the first group was up last.
func (w *world) holder() *machine {
	name := w.audit.epochs[w.plan.groups[0]].boot.Node
	return w.members[slices.IndexFunc(w.members, func(m *machine) bool { return m.name == name })]
}

// victim prefers the machines whose trouble matters most.
func (w *world) victim() *machine {
	return oneOf(w.dice, w.leader(), w.holder(), oneOf(w.dice, w.machines...))
}

func (w *world) voter() *machine { return oneOf(w.dice, w.leader(), oneOf(w.dice, w.voters...)) }

func without(all []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(all), func(o *machine) bool { return o == m })
}

// raise counts a fault in, until it is mended.
func (w *world) raise(faults *int) func() {
	*faults++
	w.changed()
	return func() { *faults--; w.changed() }
}

// add puts a fault into a list, until it is mended.
func add[T comparable](w *world, list *[]T, v T) func() {
	*list = append(*list, v)
	w.changed()
	return func() {
		at := slices.Index(*list, v)
		*list = slices.Delete(*list, at, at+1)
		w.changed()
	}
}

func (w *world) powerCut() func() { return w.victim().losePower() }

func (m *machine) losePower() func() {
	m.w.log("FAULT %s loses power", m)
	m.powerOff()
	return all([]func(){m.w.raise(&m.dark), m.powerOn})
}

// crash kills a daemon. Mostly the service manager starts it again at once.
func (w *world) crash() func() {
	m := w.victim()
	if w.dice.IntN(3) > 0 {
		w.log("FAULT the daemon on %s is killed", m)
		m.kill()
		return nothing
	}
	return m.loseDaemon()
}

func (m *machine) loseDaemon() func() {
	m.w.log("FAULT the daemon on %s is killed, and not started again", m)
	m.kill()
	return all([]func(){m.w.raise(&m.stopped), m.start})
}

func (w *world) stop() func() { return w.victim().terminate() }

func (m *machine) terminate() func() {
	w := m.w
	w.log("FAULT the daemon on %s is stopped", m)
	if m.running != nil {
		m.running.end(errors.New("terminated"))
	}
	return all([]func(){w.raise(&m.stopped), m.start})
}

func (w *world) reload() func() {
	m := w.victim()
	w.log("FAULT the daemon on %s is reloaded", m)
	if m.running != nil {
		m.running.reload()
	}
	return nothing
}

func (w *world) slowDisk() func() {
	m, t := w.voter(), w.plan.raft()
	slow := between(w.dice, t.Slow/2, oneOf(w.dice, 2*t.Slow, t.Stall))
	w.log("FAULT the writes of %s take up to %v", m, slow)
	return add(w, &m.disk.slow, slow)
}

func (w *world) hangingDisk() func() { return w.voter().hang() }

func (m *machine) hang() func() {
	m.w.log("FAULT the disk of %s hangs", m)
	return m.w.raise(&m.disk.hangs)
}

func (w *world) failingDisk() func() {
	m := w.voter()
	w.log("FAULT the writes of %s fail", m)
	return w.raise(&m.disk.fails)
}

func (w *world) fullDisk() func() { return w.voter().fill() }

// fill refuses writes for lack of room. The last refused one is repeated a while after the mend.
func (m *machine) fill() func() {
	m.w.log("FAULT the disk of %s is full", m)
	freed, repeated := m.w.raise(&m.disk.full), m.w.raise(&m.disk.retries)
	return func() {
		freed()
		m.w.sleep(m.w.plan.raft().Stall)
		repeated()
	}
}

// storageStalls is trouble in storage that machines share: the leader has one slow write, and
// another voter's disk hangs.
func (w *world) storageStalls() func() {
	m, slow := w.leader(), w.plan.raft().Slow
	m.disk.hiccup = between(w.dice, slow, 3*slow/2)
	w.log("FAULT one write of %s takes %v", m, m.disk.hiccup)
	return oneOf(w.dice, without(w.voters, m)...).hang()
}

// cut drops all packets from some machines to others.
func (w *world) cut(from, to []*machine) func() {
	w.log("FAULT no packet gets from %v to %v", from, to)
	var fixes []func()
	for _, a := range from {
		for _, b := range without(to, a) {
			fixes = append(fixes, w.raise(&w.net.path(a, b).cuts))
		}
	}
	return all(fixes)
}

func (w *world) part(some, others []*machine) func() {
	return all([]func(){w.cut(some, others), w.cut(others, some)})
}

func (w *world) isolate() func() { return w.part([]*machine{w.victim()}, w.machines) }

// link is a machine and a voter that it talks to.
func (w *world) link() (a, b []*machine) {
	m := w.victim()
	return []*machine{m}, []*machine{oneOf(w.dice, without(append([]*machine{w.leader()}, w.voters...), m)...)}
}

func (w *world) cutLink() func() { return w.part(w.link()) }

func (w *world) cutOneWay() func() {
	a, b := w.link()
	b = oneOf(w.dice, b, w.machines)
	if w.dice.IntN(2) == 0 {
		a, b = b, a
	}
	return w.cut(a, b)
}

// closePort leaves a voter its own connections, but nobody can dial it.
func (w *world) closePort() func() {
	m, how := w.victim(), oneOf(w.dice, drops, rejects)
	if !m.votes {
		m = w.voter()
	}
	w.log("FAULT a firewall on %s %s what comes for its port", m, how)
	if how == rejects {
		w.net.reset(func(c *conn) bool { return c.p.machine == m && !c.dialled })
	}
	return add(w, &m.closed, how)
}

// resets ends all connections of a machine, once or a few times. It reaches nobody from the first
// time to the last.
func (w *world) resets() func() {
	m := w.victim()
	defer w.raise(&m.resets)()
	for i := range oneOf(w.dice, 1, 1, 2, 4) {
		if i > 0 {
			w.sleep(between(w.dice, 0, w.plan.timing.RenewInterval))
		}
		w.log("FAULT the connections of %s are reset", m)
		w.net.reset(func(c *conn) bool { return c.p.machine == m })
	}
	return nothing
}

// losses delays some packets of one machine, or of all.
func (w *world) losses() func() {
	some, lag := oneOf(w.dice, []*machine{w.victim()}, w.machines), between(w.dice, w.plan.timing.Heartbeat/4, 2*w.plan.timing.Heartbeat)
	w.log("FAULT packets to and from %v are up to %v late", some, lag)
	var fixes []func()
	for i, a := range w.machines {
		for _, b := range w.machines[:i] {
			if slices.Contains(some, a) || slices.Contains(some, b) {
				fixes = append(fixes, add(w, &w.net.path(a, b).lags, lag), add(w, &w.net.path(b, a).lags, lag))
			}
		}
	}
	return all(fixes)
}

// lateVotes forces a few elections, in each of which the first candidate's votes are late.
func (w *world) lateVotes() func() {
	if w.plan.kind == remotely { // TLS hides which message is a vote
		return w.losses()
	}
	renewal := w.plan.timing.Heartbeat
	for range 3 {
		fix := w.cut(w.voters, w.voters)
		w.net.reset(func(*conn) bool { return true })
		w.sleep(3 * renewal)
		v := &lateVotes{}
		w.net.votes = v
		fix()
		w.await(6*renewal, func() bool { return v.candidate != nil })
		w.sleep(2 * renewal)
		w.net.votes = nil
		w.changed()
		w.sleep(2 * renewal)
	}
	return nothing
}

// outage takes the ledger from all members, and gives it back to all in the same instant.
func (w *world) outage() func() {
	w.audit.count[outages]++
	var fixes []func()
	switch how := w.dice.IntN(4); {
	case how == 0 || w.plan.kind == embedded && how < 3:
		fixes = append(fixes, w.cut(w.machines, w.machines))
	case w.plan.kind == embedded:
		for _, m := range w.voters {
			fixes = append(fixes, add(w, &m.closed, drops))
		}
		w.log("FAULT firewalls drop what comes for the port of each voter")
	case how == 1:
		fixes = append(fixes, w.part(w.members, w.voters))
	default:
		for _, m := range w.voters {
			fixes = append(fixes, oneOf(w.dice, m.losePower, m.loseDaemon)())
		}
	}
	w.sleep(between(w.dice, 0, 15*time.Second)) // the pauses between attempts to connect grow meanwhile
	return all(fixes)
}
