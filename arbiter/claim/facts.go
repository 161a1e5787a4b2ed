package claim

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// facts are what this node knows of its group and of the other nodes: what the ledger says, and
// since when. Its methods answer questions; only observe changes anything.
type facts struct {
	cfg  Config
	born time.Duration // of the first step
	now  time.Duration // of the last step

	rec         arbiter.Record
	near        arbiter.Record // rec for questions about our addresses, see [Shared.Near]
	group       arbiter.Group
	fromName    string        // by which the ledger knows our addresses, see [arbiter.Record.NameOf]
	from        arbiter.Group // what it says of that one, which a challenger watches and takes from
	seen        bool          // a record came; until then group is inherited or empty
	firstSeen   time.Duration // when it came
	promiseSeen time.Duration // since when from has its [arbiter.Promise]
	unheld      bool          // nobody was seen to hold it by the ledger, whatever its epoch
	heldBack    time.Duration // until when a maintenance holds our shots back
	stillSince  time.Duration // when the sight that a challenger quotes last changed
	renewedAt   time.Duration // when anybody's beat changed last
	agreedAt    time.Duration // when a beat of ours was agreed last
	resumedAt   time.Duration // when one did after a pause in which nobody's beats were agreed
	pulses      Pulses
	suspectAt   time.Duration // since when the ledger names the group's suspect
	returned    time.Duration // when its node was heard of again, after it had stood still
	powerOffBy  time.Duration // when a power-off aimed at this node's former boot has taken effect
	runID       string        // of the database server here, "" while it is down
	rebooted    bool          // the first record had another kernel for this node
	dirty       bool          // it said itself that it could not demote
	trouble     trouble       // what went wrong here last, and was not mended since
}

// observe takes a newer record. What changed restarts the watch of a challenger.
func (f *facts) observe(now time.Duration, r arbiter.Record) {
	if !f.seen {
		f.firstSeen = now
		f.rebooted = r.Nodes[f.cfg.Self.Node].Boot.Kernel != f.cfg.Self.Kernel
	}
	f.noteReturn(now, r)
	f.notePowerOff(now, r)
	renewed := f.pulses.observe(now, r, f.cfg.Shared)
	if p := r.Maintenance; !f.seen || p.Serial != f.rec.Maintenance.Serial {
		f.heldBack = 0
		if p.On {
			f.heldBack = now + p.For()
		}
	}
	if renewed {
		f.resume(now)
	}
	group := r.Groups[f.cfg.Group]
	f.near = f.cfg.Shared.Near(r, f.cfg.Group, f.cfg.Addresses)
	fromName := f.near.NameOf(f.cfg.Group, f.cfg.Addresses, f.cfg.Others)
	if !f.seen || fromName != f.fromName || arbiter.See(r, fromName) != arbiter.See(f.rec, fromName) {
		f.stillSince = f.changedAt(now, r, fromName)
	}
	promise, epoch := f.from.Promise, f.from.Epoch
	f.fromName, f.from = fromName, r.Groups[fromName]
	f.unheld = f.from.Idle() && (f.unheld || !f.seen)
	if f.from.Idle() { // what counts is the node that had the addresses last, whatever it called them
		f.from = f.near.LastHeld(fromName, f.cfg.Addresses)
	}
	if f.from.Promise != promise || f.from.Epoch != epoch {
		f.promiseSeen = now
	}
	if group.Suspect != f.group.Suspect {
		f.suspectAt, f.dirty = now, group.Holder.IsZero() && group.Suspect.Node != f.group.Suspect.Node
	}
	if r.Origin != f.rec.Origin || f.rec.Awaits(f.group) { // an import made the suspect, and its time begins when it registers
		f.suspectAt, f.dirty = now, false
	}
	f.rec, f.group, f.seen = r, group, true
}

// changedAt is when this node first saw a group as a newer record has it. That was before now only
// if all that is new is a beat of its holder, in a record that this machine skipped.
func (f *facts) changedAt(now time.Duration, r arbiter.Record, name string) time.Duration {
	if !f.seen || name != f.fromName || r.Groups[name] != f.from {
		return now
	}
	return max(f.stillSince, f.cfg.Shared.seenAt(now, r, f.from.Holder.Node))
}

// resume notes that somebody's beat was agreed, perhaps after a pause. A beat in a skipped record
// counts from when the node saw it, or it would hide a pause that began since.
func (f *facts) resume(now time.Duration) {
	var newest time.Duration
	for _, p := range f.pulses {
		newest = max(newest, p.At)
	}
	if f.seen && newest-f.renewedAt > 2*RenewInterval(f.cfg.TTL) {
		f.resumedAt = now
	}
	f.renewedAt = newest
}

// mine reports whether the ledger says that this boot holds the group.
func (f *facts) mine() bool { return f.group.Holder == f.cfg.Self && !f.cfg.Self.IsZero() }

// clear reports whether nobody but the holder can have the addresses up.
func (f *facts) clear() bool { return f.group.Suspect.IsZero() }

// takeover is how long a node must be watched to stand still.
func (f *facts) takeover(name string) time.Duration {
	return TakeoverFrom(f.rec.Nodes[name], f.cfg.TTL, f.cfg.Margin)
}

// silentAt is when the holder, or who was it, will have stood still for long enough, without a
// promise of this node.
func (f *facts) silentAt() time.Duration {
	node := cmp.Or(f.from.Holder.Node, f.from.Suspect.Node)
	return max(f.stillSince, f.promises()[node].PromisedAt) + f.takeover(node)
}

// takeable is when the group may be asked for, and how many nodes come first.
func (f *facts) takeable(now time.Duration) (at time.Duration, ahead int) {
	g := f.from
	at = f.stillSince
	waits := !g.Holder.IsZero() || g.Suspect != arbiter.Boot{} && g.Protection == arbiter.ProtectLease ||
		g.Next != "" && g.Next != f.cfg.Self.Node
	if waits {
		at = f.silentAt()
	}
	if g.Next == f.cfg.Self.Node {
		return at, 0
	}
	for _, name := range f.outrank() {
		if f.fitter(name) && f.expected(name, now) {
			ahead++
		}
	}
	return at + time.Duration(ahead)*RenewInterval(f.cfg.TTL), ahead
}

// outrank names the members that come before this node. One that is being drained comes last.
func (f *facts) outrank() []string {
	if f.drained(f.cfg.Self.Node) {
		return f.cfg.Peers
	}
	return slices.DeleteFunc(slices.Clone(f.higher()), f.drained)
}

func (f *facts) drained(member string) bool { return f.rec.Nodes[member].Drain.State.Disrupts() }

// higher names the members of a higher priority. Equal priorities are ordered by name.
func (f *facts) higher() (names []string) {
	if f.cfg.Priority == nil {
		return f.cfg.Outrank
	}
	priority := func(member string) uint8 {
		rank, _ := f.rec.Nodes[member].Rank(f.cfg.Group)
		return cmp.Or(rank.Priority, f.cfg.Priority[member])
	}
	self := f.cfg.Self.Node
	for _, name := range f.cfg.Peers {
		if order := cmp.Compare(priority(name), priority(self)); order > 0 || order == 0 && name < self {
			names = append(names, name)
		}
	}
	return names
}

// alive reports whether a node's beat changed within the time that a holder is given, and it may
// take groups.
func (f *facts) alive(name string, now time.Duration) bool {
	p, ok := f.pulses[name]
	return ok && !p.Node.Fenced && !p.Node.Barred && now < p.SilentAt(f.cfg.TTL, f.cfg.Margin)
}

// expected is alive, or not yet watched for long enough to say.
func (f *facts) expected(name string, now time.Duration) bool {
	if _, ok := f.pulses[name]; !ok {
		return now < f.born+Takeover(f.cfg.TTL, f.cfg.Margin)
	}
	return f.alive(name, now)
}

// still reports whether a node stood still for as long as a holder is given.
func (f *facts) still(name string, now time.Duration) bool {
	p, ok := f.pulses[name]
	return ok && now >= p.SilentAt(f.cfg.TTL, f.cfg.Margin)
}

// withTrouble is a reason, with the last trouble there was, if any.
func (f *facts) withTrouble(r reason) reason {
	if f.trouble.what != "" {
		r.what += "; " + f.trouble.what
	}
	return r
}
