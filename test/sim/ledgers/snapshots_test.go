package ledgers

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The faults in this file need a calm cluster, so they are in no storm.

// playAlone plays one fault with every kind of ledger.
func playAlone(t *testing.T, f fault) {
	for _, k := range kinds {
		t.Run(string(k), func(t *testing.T) {
			for _, seed := range chosen() {
				w := run(t, k.mixed(seed), func(w *world) {
					if w.settle(); !w.over {
						w.strike(1, f)
						w.settle()
					}
				})
				if w.audit.rule != "" {
					t.Error(w.report(t.Name()))
				}
			}
		})
	}
}

func TestFrozenDisksMoveNothing(t *testing.T) { playAlone(t, (*world).freezeDisks) }

// freezeDisks takes a snapshot of one voter's disk or, with failsafe, of any number of them. They
// freeze and thaw together, or one after the other.
func (w *world) freezeDisks() func() { return w.stopDisks((*machine).hang) }

func TestFullDisksMoveNothing(t *testing.T) { playAlone(t, (*world).fillDisks) }

// fillDisks is freezeDisks with disks that run out of room.
func (w *world) fillDisks() func() { return w.stopDisks((*machine).fill) }

func (w *world) stopDisks(stop func(*machine) func()) func() {
	t := w.plan.timing
	w.sleep(t.TTL) // the holders record their heirs
	frozen := []*machine{w.victim()}
	if !frozen[0].votes {
		frozen[0] = w.leader()
	}
	if w.plan.failsafe {
		frozen = oneOf(w.dice, frozen, without(w.voters, w.voter()), w.voters, w.voters)
	}
	before := maps.Clone(w.audit.epochs)
	watch := func(d time.Duration) {
		if w.await(d, func() bool { return !w.allUp() || !maps.Equal(before, w.audit.epochs) }) {
			w.audit.broken(freezeMoves, "a group went down or moved when the disks of %v froze", frozen)
		}
	}
	var thaws []func()
	apart := oneOf(w.dice, 0, t.TTL)
	for _, m := range frozen {
		thaws = append(thaws, stop(m))
		watch(between(w.dice, 0, apart))
	}
	watch(oneOf(w.dice, 2*time.Second, 2*time.Second, 15*time.Second, 70*time.Second))
	for _, i := range w.dice.Perm(len(frozen)) {
		w.log("the disk of %s thaws", frozen[i])
		thaws[i]()
		watch(between(w.dice, 0, apart))
	}
	watch(2 * t.TTL)
	return nothing
}

func TestARestoredVoterGivesNoSecondHolder(t *testing.T) { playAlone(t, (*world).restoreVoter) }

// restoreVoter makes a majority that knows nothing of the holder. It consists of an arbiter that is
// put back to a snapshot, and a voter that has been off since that snapshot. The holder is cut off
// from the ledger, but with remote arbiters it still gets promises.
//
// This breaks the assumption on voters' disks, so an epoch may be used twice. The history ends here.
func (w *world) restoreVoter() func() {
	defer func() { w.over = true }()
	if len(w.voters) != 3 || len(w.members) != 2 {
		return nothing
	}
	holder, successor := w.members[0], w.members[1]
	witness, absent, restored := w.voters[0], w.voters[1], w.voters[2]
	stop := func(m *machine) (start func()) {
		start = m.terminate()
		w.await(time.Minute, func() bool { return m.running == nil })
		return start
	}
	startSuccessor := stop(successor)
	startHolder := stop(holder)
	startAbsent := stop(absent)
	snapshot := filepath.Join(w.dir, "snapshot")
	start := restored.loseDaemon()
	w.must(copyTree(restored.home(), snapshot))
	start()
	startHolder()
	limit := 2*w.plan.renewalBound() + 4*w.plan.timing.TTL
	if !w.await(limit, w.allUp) {
		w.audit.broken(staysDown, "%s takes nothing while %s is off", holder, absent)
	}
	w.sleep(w.plan.timing.TTL + between(w.dice, 0, w.plan.timing.RenewInterval))

	w.noAdverts = true // they would keep the heir waiting
	w.part([]*machine{holder, witness}, []*machine{absent, restored})
	w.part([]*machine{successor}, []*machine{witness})
	start = restored.loseDaemon()
	w.log("FAULT the disk of %s is put back to its snapshot", restored)
	w.must(errors.Join(os.RemoveAll(restored.home()), copyTree(snapshot, restored.home())))
	w.audit.forgotten = holder
	all([]func(){start, startAbsent, startSuccessor})()
	if !successor.votes && w.plan.failsafe { // the heir promises until the arbiters' wait is over
		reconnect := w.part([]*machine{successor}, w.voters)
		w.sleep(2 * w.plan.timing.TTL)
		reconnect()
	}
	if !w.await(limit, func() bool { return successor.holds(w.plan.groups[0]) }) {
		w.audit.broken(staysDown, "%s takes nothing after the forgotten lease", successor)
	}
	return nothing
}
