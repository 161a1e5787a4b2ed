package ledgers

import (
	"maps"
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
func (w *world) freezeDisks() func() {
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
		thaws = append(thaws, m.hang())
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
