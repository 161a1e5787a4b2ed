package vip

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/claim"
)

// Reconcile compares the kernel with what was permitted and puts right what differs, the dangerous first: a missing
// guard, permits that ran out, addresses that must not be there, and only then what is missing. Call it whenever
// something may have changed; it costs little when nothing has.
func (k *Kernel) Reconcile() ([]Change, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var changes []Change
	reinstalled, err := k.checkGuard()
	if reinstalled {
		changes = append(changes, Change{What: GuardReinstall})
	}
	errs := []error{err}
	done, err := k.lapse()
	changes, errs = append(changes, done...), append(errs, err)
	seen, err := k.look()
	errs = append(errs, err)
	before := len(changes)
	for _, step := range []func(sight) ([]Change, error){k.closeStrays, k.removeStrays} {
		done, err := step(seen)
		changes, errs = append(changes, done...), append(errs, err)
	}
	if len(changes) > before { // what was seen is no more
		seen, err = k.look()
		errs = append(errs, err)
	}
	if err != nil { // what wasn't seen isn't missing
		return changes, errors.Join(errs...)
	}
	done, err = k.restore(seen)
	return append(changes, done...), errors.Join(append(errs, err)...)
}

// sight is what the kernel had, at some instant after at.
type sight struct {
	at      time.Duration
	open    map[subject]span // what is let through
	present []found          // on the links
	links   map[string]link
}

// look reads the guard and the links. With an error it has what could be read.
func (k *Kernel) look() (s sight, err error) {
	s.at = k.clock()
	var errGuard, errLinks error
	s.open, errGuard = k.guard.look()
	s.present, errLinks = k.present()
	s.links, _ = k.links.find(k.interfaces(k.sorted())) // one that is missing has no addresses
	return s, errors.Join(errGuard, errLinks)
}

// lapse takes groups down whose time is up.
func (k *Kernel) lapse() ([]Change, error) {
	now := k.clock()
	var changes []Change
	var over []*group
	for _, g := range k.sorted() {
		if g.until() > 0 && !g.may(now) {
			over = append(over, g)
			changes = append(changes, Change{What: Lapsed, Group: g.name})
			g.allow(claim.Permit{})
		}
	}
	return changes, k.lower(over)
}

// closeStrays closes the guard for what has no permit.
func (k *Kernel) closeStrays(seen sight) ([]Change, error) {
	now := k.clock()
	if k.allPermitted(now, seen.open) {
		return nil, nil
	}
	owner := map[subject]*group{}
	for _, g := range k.groups {
		for _, s := range g.opened {
			owner[s] = g
		}
	}
	var changes []Change
	var stray []subject
	for _, s := range slices.SortedFunc(maps.Keys(seen.open), subject.compare) {
		g := owner[s]
		if g != nil && g.may(now) {
			continue
		}
		stray = append(stray, s)
		change := Change{What: GuardClosed, Address: s.addr, Interface: s.link}
		if g != nil {
			change.Group = g.name
		}
		changes = append(changes, change)
	}
	return changes, k.shut(stray)
}

// allPermitted reports whether everything that the guard lets through has a permit.
func (k *Kernel) allPermitted(now time.Duration, open map[subject]span) bool {
	permitted := make(map[subject]bool, len(open))
	for _, g := range k.inOrder {
		if g.may(now) {
			for _, s := range g.opened {
				permitted[s] = true
			}
		}
	}
	for s := range open {
		if !permitted[s] {
			return false
		}
	}
	return true
}

// removeStrays deletes guarded addresses without a permit, on another link, or with another prefix than configured, and
// the routes and rules of groups without a permit.
func (k *Kernel) removeStrays(seen sight) ([]Change, error) {
	now := k.clock()
	var changes []Change
	var stray []found
	for _, f := range seen.present {
		g := k.owner[f.subject]
		if g.may(now) && slices.ContainsFunc(g.allowed, func(a Address) bool { return f.is(a, seen.links) }) {
			continue
		}
		stray = append(stray, f)
		changes = append(changes, Change{What: Removed, Group: g.name, Address: f.addr, Interface: k.links.name(f.index)})
	}
	var idle []*group
	for _, g := range k.sorted() {
		if g.may(now) {
			continue
		}
		idle = append(idle, g)
	}
	ways, err := k.strayWays(idle)
	return append(changes, ways...), errors.Join(err, k.drop(stray))
}

// restore brings back what a valid permit allows and the kernel has lost: guard, address, or its end of life.
func (k *Kernel) restore(seen sight) ([]Change, error) {
	on := make(map[subject]found, len(seen.present))
	var outgrown []found
	for _, f := range seen.present {
		if k.outgrown(f) {
			outgrown = append(outgrown, f)
		} else {
			on[f.subject] = f
		}
	}
	// Life that was left is compared with what a permit has left when the look began: counted from a later reading, a
	// slow look would make elements that end in time seem to live too long.
	now := seen.at
	var changes []Change
	var closed, missing []*group
	up := slices.DeleteFunc(k.sorted(), func(g *group) bool { return !g.permit.Valid(now) || g.permit.Until()-now < 2*shortest })
	have, unlisted := k.waysOf(up)
	for _, g := range up {
		open, all := g.span(seen.open)
		if !all || open.last > g.permit.Until()-now+jitter { // a reload may bring an element back with another end
			g.open = 0
			closed = append(closed, g)
			changes = append(changes, Change{What: GuardOpened, Group: g.name})
			continue
		}
		lost := k.lostAddresses(g, on, seen.links, now)
		if !g.standing(seen.links) {
			lost = append(lost, Change{What: Restored, Group: g.name, Interface: g.links[0].Name})
		}
		if unlisted != nil && g.leads() {
			return changes, unlisted
		}
		if lost = append(lost, g.lostWays(have)...); len(lost) > 0 {
			g.lives = 0
			missing = append(missing, g)
			changes = append(changes, lost...)
		}
	}
	errs := []error{k.raise(closed), k.place(missing)}
	placed, failed := setOf(missing), ByGroup(errs[1])
	outgrown = slices.DeleteFunc(outgrown, func(f found) bool { // the right form has to be there first
		g := k.owner[f.subject]
		_, there := on[f.subject]
		return !there && (!placed[g] || failed[g.name] != nil)
	})
	errs = append(errs, k.drop(outgrown))
	optional, err := k.restoreOptional(up)
	return append(changes, optional...), errors.Join(append(errs, err)...)
}

// lostAddresses lists a group's addresses that aren't on their link, or that something gave a longer life.
func (k *Kernel) lostAddresses(g *group, on map[subject]found, links map[string]link, now time.Duration) []Change {
	const rounding = 2 // seconds: valid_lft is rounded up by one, and read at another moment
	var lost []Change
	for _, a := range g.allowed {
		f, there := on[a.subject()]
		longest := int((g.permit.Until()-now+k.spare())/time.Second) + rounding
		if !there {
			g.missed(a)
		}
		if !there || !f.is(a, links) || f.life == 0 || f.life > longest {
			lost = append(lost, Change{What: Restored, Group: g.name, Address: a.IP(), Interface: a.Interface})
		}
	}
	return lost
}

func (k *Kernel) present() ([]found, error) {
	return k.links.list(func(s subject) bool { return k.owner[s] != nil })
}
