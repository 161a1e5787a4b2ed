package vip

import (
	"errors"
	"math"
	"slices"
	"time"
)

// takeOver installs the guard over what an earlier life left. Addresses that it guarded and we don't stay guarded
// until they are swept: they may still be on a link.
func (k *Kernel) takeOver() error {
	old, err := k.guard.exists()
	if err != nil {
		return err
	}
	copied, err := k.guard.isCopy()
	if err != nil {
		return err
	}
	if k.succeeds = old && !copied; !k.succeeds {
		return k.install()
	}
	before, err := k.guard.formerly()
	if err != nil {
		k.log.Warn("can't read what an earlier daemon guarded; addresses that only it knew are not removed", "err", err)
	}
	k.former = slices.DeleteFunc(before, func(s subject) bool { return k.owner[s] != nil })
	if err := k.inheritHolds(); err != nil {
		return err
	}
	// A pool that was left is dissolved first, and it has the sets of the life that made it.
	if k.guard.guardsTargets, _, err = k.guard.findSet(k.guard.targets.pooled); err != nil {
		return err
	}
	if err := k.install(); err != nil {
		return err
	}
	return k.guard.addMissingTargets()
}

// Sweep clears what an earlier life left behind, on any link, but for the groups in keep: those stay up, without a
// flap, until their guard closes or the next Bind. A kept group that isn't up any more is swept like the others.
func (k *Kernel) Sweep(keep []string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	kept, errUnknown := k.lookup(keep)
	if err := k.widen(kept); err != nil {
		return err
	}
	now := k.clock() // before the look, so that a delay adds no time to what is adopted
	live, err := k.guard.look()
	if err != nil {
		return err
	}
	var rest []*group
	keeps := setOf(kept)
	for _, g := range k.sorted() {
		if g.may(now) {
			continue // bound in this life: nothing is left over
		}
		open, all := g.span(live)
		if keeps[g] && all && len(g.addrs) > 0 {
			g.adopted, g.open = now+open.last, now+open.first
			g.tenure = g.adopted
			k.log.Info("addresses adopted", "group", g.name, "for", open.first)
			continue
		}
		rest = append(rest, g)
	}
	k.swept = true
	return errors.Join(errUnknown, k.lower(rest), k.sweepHolds(), k.sweepFormer(), k.sweepWays())
}

// widen lets what a new configuration added to groups that are up through for no longer than the rest of them, so that the next Bind finds
// each group in one piece. It comes up then.
func (k *Kernel) widen(groups []*group) error {
	before := k.clock()
	live, err := k.guard.look()
	if err != nil {
		return err
	}
	var added []subject
	rest := time.Duration(math.MaxInt64)
	for _, g := range groups {
		missing := slices.DeleteFunc(slices.Clone(g.opened), func(s subject) bool { open, some := live[s]; return some && open.lacks == 0 })
		if len(missing) == len(g.opened) {
			continue // it isn't up
		}
		added = append(added, missing...)
		for _, s := range g.opened {
			if !slices.Contains(missing, s) {
				rest = min(rest, live[s].first)
			}
		}
	}
	if len(added) == 0 {
		return nil
	}
	// Nothing is let in before the address is added.
	isAdded := setOf(added)
	present, err := k.links.list(func(s subject) bool { return isAdded[s] })
	if err == nil {
		err = k.drop(present)
	}
	if err != nil {
		return err
	}
	for try := range armTries { // a busy machine needs more slack
		life := (before + rest - k.clock() - jitter<<try).Truncate(time.Millisecond)
		if life < shortest {
			break
		}
		if err := k.guard.arm(entriesOf(added, life, false)); err != nil || k.clock()+life <= before+rest {
			return err
		}
	}
	return k.shut(added) // the kernel took too long
}

// sweepFormer closes and deletes the addresses of an earlier life that are ours no more. One that has no end of life
// isn't from there: it stays, and isn't guarded any longer.
func (k *Kernel) sweepFormer() error {
	if len(k.former) == 0 {
		return nil
	}
	if err := k.shut(k.former); err != nil {
		return err
	}
	former := setOf(k.former)
	present, err := k.links.list(func(s subject) bool { return former[s] })
	if err != nil {
		return err
	}
	ours := slices.DeleteFunc(present, func(f found) bool { return f.life == 0 })
	if err := k.drop(ours); err != nil {
		return err
	}
	k.former = nil
	return k.install()
}
