package vip

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/set"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/route"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/vmac"
)

// This file has every step that takes an address up or down. The order of the steps is what makes
// them safe: see bringUp and takeDown.

// Bind keeps the groups' addresses up until their permits end. For a group that is already up, it
// moves that end. It arms the guard in one transaction for all groups, reads it back, and only then
// adds the addresses. It announces nothing. [ByGroup] names the groups that failed; the others
// are up.
func (k *Kernel) Bind(permits ...claim.Permit) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	var groups []*group
	now := k.clock()
	for _, p := range permits {
		found, err := k.groups.lookup([]string{p.Group()})
		switch {
		case err != nil:
			errs = append(errs, err)
		case !p.Valid(now):
			errs = append(errs, &GroupError{p.Group(), fmt.Errorf("%w: %v", ErrNoPermit, p)})
		default:
			found[0].allow(p)
			groups = append(groups, found[0])
		}
	}
	if groups = distinct(groups); len(groups) == 0 {
		return errors.Join(errs...)
	}
	if _, err := k.checkGuard(); err != nil {
		return errors.Join(append(errs, blame(groups, err))...)
	}
	groups, err := k.applyScope(groups)
	return errors.Join(append(errs, err, k.bringUp(groups))...)
}

// Unbind takes groups down, whatever their state. It closes the guard, then deletes the addresses,
// then destroys their connections. Anything that is already gone is no error. [ByGroup] names
// the groups that failed; their guard has closed, or closes by itself when the permit ends.
func (k *Kernel) Unbind(names ...string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	groups, err := k.groups.lookup(names)
	for _, g := range groups {
		g.allow(claim.Permit{})
	}
	return errors.Join(err, k.takeDown(groups))
}

// bringUp brings up groups that have a valid permit. First arm opens the guard and reads it back.
// Then place adds the addresses, only for the groups whose guard is proven to close in time.
func (k *Kernel) bringUp(groups []*group) error {
	var bare, guarded []*group // bare groups have no address to guard
	for _, g := range groups {
		if len(g.allowed) == 0 {
			bare = append(bare, g)
		} else {
			guarded = append(guarded, g)
		}
	}
	armed, err := k.arm(guarded)
	return errors.Join(err, k.place(append(armed, bare...)))
}

// takeDown closes the guard first. It attempts each later step even if an earlier one has failed.
func (k *Kernel) takeDown(groups []*group) error {
	if len(groups) == 0 {
		return nil
	}
	var subjects []subject.Key
	for _, g := range groups {
		g.openUntil, g.leaseUntil, g.survey = 0, 0, surveyState{}
		subjects = append(subjects, g.subjects...)
		k.ports.endSuspension(g)
		defer k.guard.Ports().PassSYNs(g.name) // a refusal ends only after the guard has closed
		defer k.ports.endQueue(g)
	}
	return blame(groups, errors.Join(
		k.shut(subjects),
		k.ports.resetNodePorts(groups),
		k.routes.Remove(routesOf(groups)),
		k.deleteAddresses(groups),
		k.cleaner.EndInBackground(connsOf(groups)),
	))
}

// arm opens the guard for groups until their permits end, and returns the groups for which it
// succeeded.
func (k *Kernel) arm(groups []*group) ([]*group, error) {
	var errs []error
	for try := 1; len(groups) > 0; try++ {
		if err := k.prepare(groups); err != nil {
			return nil, errors.Join(append(errs, blame(groups, err))...)
		}
		entries, short := k.timing.entries(groups)
		for _, g := range short {
			errs = append(errs, &GroupError{g.name, fmt.Errorf("%w: too little time is left (%v)", ErrNoPermit, g.permit)})
		}
		errs = append(errs, k.takeDown(short))
		down := set.Of(short)
		groups = slices.DeleteFunc(groups, func(g *group) bool { return down[g] })
		if len(groups) == 0 {
			break
		}
		late, err := k.tryArm(groups, entries)
		switch {
		case err == nil && len(late) == 0:
			return groups, errors.Join(errs...)
		case try == guard.ArmTries || (err != nil && !errors.Is(err, guard.ErrGone)):
			if err == nil {
				err = errors.New("the kernel took too long to update the nftables guard")
			}
			return nil, errors.Join(append(errs, blame(groups, err), k.takeDown(groups))...)
		}
		if err := k.rereadGuard(groups); err != nil {
			return nil, errors.Join(append(errs, blame(groups, err))...)
		}
	}
	return nil, errors.Join(errs...)
}

// prepare deletes the addresses of groups whose guard is closed. Opening the guard then exposes
// nothing until place runs, however late the opening happens. It also ends their connections,
// unless the lease never ended and only the guard was lost.
func (k *Kernel) prepare(groups []*group) error {
	now := k.clock()
	var closed, fresh []*group
	for _, g := range groups {
		if now < g.openUntil {
			continue
		}
		closed = append(closed, g)
		k.ports.stopResponder(g)
		if now >= g.leaseUntil {
			fresh = append(fresh, g)
			g.unannounced.Store(true)
		}
	}
	if len(closed) == 0 {
		return nil
	}
	if err := errors.Join(k.ports.resetNodePorts(fresh), k.deleteAddresses(closed)); err != nil {
		return err
	}
	return k.cleaner.End(connsOf(fresh))
}

// tryArm opens the guard once, and reads it back. Each element must be there with the timeout that
// it was given. That timeout must end within the permit, counted from the latest moment at which
// the kernel can have started it. tryArm returns the groups whose guard would close too late.
func (k *Kernel) tryArm(groups []*group, entries []guard.Entry) (late []*group, err error) {
	before := k.clock()
	if err := k.guard.Arm(entries); err != nil {
		return nil, err
	}
	committed := k.clock()
	live, err := k.guard.ReadBack()
	if err != nil {
		return nil, err
	}
	after := k.clock()
	for _, g := range groups { // the entries are in the same order
		timeout := entries[0].Timeout
		entries = entries[len(g.opened):]
		open, all := live.Span(g.opened...)
		if !all || open.Last > timeout || open.First < timeout-(after-before)-guard.Jitter {
			return nil, &GroupError{g.name, fmt.Errorf("%w: guard armed for %v, but read back as %v to %v", guard.ErrGone, timeout, open.First, open.Last)}
		}
		over := committed + timeout - g.permit.Until()
		if over > 0 {
			late = append(late, g)
			continue
		}
		k.timing.recordLateness(over)
		g.openUntil, g.leaseUntil = before+timeout-guard.Jitter, g.permit.Until()
		g.conns.MarkUsed()
		g.closesAt.Store(int64(g.openUntil))
		if slices.ContainsFunc(g.addrs, hasClients) {
			k.lastReset.schedule(g.openUntil) // all protected groups share one lease
		}
	}
	k.timing.adjust(committed-before, len(late) > 0)
	return late, nil
}

// rereadGuard finds out after a failed attempt for how long the guard is really open.
func (k *Kernel) rereadGuard(groups []*group) error {
	if _, err := k.checkGuard(); err != nil {
		return err
	}
	live, err := k.guard.ReadBack()
	if err != nil {
		return err
	}
	now := k.clock()
	for _, g := range groups {
		g.openUntil = 0
		if open, all := live.Span(g.opened...); all && g.mayBeUp(now) {
			g.openUntil = now + open.First - guard.Jitter
		}
	}
	return nil
}

// place puts the addresses of armed groups on their links, and then installs their routes. If a
// permit ends meanwhile, it takes that group down again.
func (k *Kernel) place(groups []*group) error {
	if len(groups) == 0 {
		return nil
	}
	links, err := k.repairVirtualMACs(groups)
	var errs []error
	if missing := ByGroup(err); len(missing) > 0 {
		errs = append(errs, err)
		groups = where(groups, func(g *group) bool { return missing[g.name] == nil })
	} else if err != nil {
		return blame(groups, err)
	}
	failed := k.addAddresses(groups, links)
	unrouted := k.routes.Install(routesOf(where(groups, func(g *group) bool { return len(failed[g]) == 0 })))
	now := k.clock()
	var ended []*group
	for _, g := range groups {
		if err := unrouted[g.routes]; err != nil {
			failed[g] = append(failed[g], err)
		}
		if !g.permit.Valid(now) {
			failed[g], ended = append(failed[g], ErrNoPermit), append(ended, g)
		}
		if err := errors.Join(failed[g]...); err != nil {
			g.placedUntil = 0
			errs = append(errs, &GroupError{g.name, err})
		}
	}
	return errors.Join(append(errs, k.takeDown(ended))...)
}

// addAddresses adds the permitted addresses or renews their lifetimes, and returns the failures.
func (k *Kernel) addAddresses(groups []*group, links rtnl.Links) map[*group][]error {
	var requests []address.Request
	var owners []*group
	failed := map[*group][]error{}
	now, spare := k.clock(), k.spare()
	for _, g := range groups {
		if g.permit.Until() <= g.placedUntil && g.placedUntil <= g.permit.Until()+spare {
			continue // their lifetimes are long enough, and not too long
		}
		lifetime := g.permit.Until() - now + spare
		g.placedUntil = now + lifetime*9/10 // a slew may make the kernel's seconds shorter
		for _, a := range g.allowed {
			on, known := links[a.Interface]
			if !known {
				failed[g] = append(failed[g], fmt.Errorf("VIP %v: there is no interface %s", a.IP(), a.Interface))
				continue
			}
			requests = append(requests, address.Request{Spec: a.spec(), Index: on.Index, Lifetime: lifetime})
			owners = append(owners, g)
		}
	}
	for i, err := range k.addresses.Add(requests) {
		if err != nil && !(isOptional(requests[i].Spec.Prefix.Addr()) && lacksIPv6(err)) {
			failed[owners[i]] = append(failed[owners[i]], err)
		}
	}
	return failed
}

func (k *Kernel) spare() time.Duration {
	return spareLifetime(len(k.groups.byAddress), k.guard.Owned())
}

// deleteAddresses deletes the groups' addresses from all links.
func (k *Kernel) deleteAddresses(groups []*group) error {
	for _, g := range groups {
		g.placedUntil = 0
	}
	unwanted := set.Of(groups)
	return k.addresses.DeleteAll(func(s subject.Key) bool { return unwanted[k.groups.byAddress[s]] })
}

// repairVirtualMACs creates the groups' missing macvlans, and sets up those that are down. It
// returns all links that the groups use.
func (k *Kernel) repairVirtualMACs(groups []*group) (rtnl.Links, error) {
	links := k.findLinks(groups)
	missing := func(l Link) bool { _, there := links[l.Name]; return !there }
	var errs []error
	if slices.ContainsFunc(groups, func(g *group) bool { return slices.ContainsFunc(g.links, missing) }) {
		// A link that was renamed still has the MAC, so it must go first.
		errs = append(errs, k.vmacs.RemoveStale(), k.ensureVirtualMACs(groups...))
		links = k.findLinks(groups)
	}
	var down []int
	for _, g := range groups {
		for _, l := range g.links {
			if on, there := links[l.Name]; there && !on.Up {
				down = append(down, on.Index)
			}
		}
	}
	return links, errors.Join(append(errs, k.links.SetUp(down))...)
}

// ensureVirtualMACs creates and configures the groups' macvlans. The guard already covers them, so
// nothing passes a link unless its group is live.
func (k *Kernel) ensureVirtualMACs(groups ...*group) error {
	var errs []error
	for _, g := range groups {
		for _, l := range g.links {
			if err := k.vmacs.Ensure(vmac.Link(l)); err != nil {
				errs = append(errs, &GroupError{g.name, fmt.Errorf("virtual MAC: %w", err)})
			}
		}
	}
	return errors.Join(errs...)
}

// checkGuard reinstalls the guard, closed, if another program has removed or altered it.
func (k *Kernel) checkGuard() (changed bool, err error) {
	if intact, err := k.guard.Check(); intact || err != nil {
		return false, err
	}
	k.log.Warn("nftables guard was missing or altered, and was reinstalled; exclude its table from firewall reloads", "table", k.guard.Table())
	k.groups.markClosed()
	if err := k.guard.Install(); err != nil {
		return true, err
	}
	// Any program may have added the elements that are still live.
	stray, err := k.guard.ReadBack()
	if err != nil {
		return true, err
	}
	return true, k.guard.Shut(slices.Collect(maps.Keys(stray)))
}

// shut closes the guard for subjects. If the tables are gone, it reinstalls them, closed.
func (k *Kernel) shut(subjects []subject.Key) error {
	err := k.guard.Shut(subjects)
	if errors.Is(err, guard.ErrGone) {
		k.log.Warn("nftables guard was missing, and was reinstalled", "table", k.guard.Table())
		k.groups.markClosed()
		return k.guard.Install()
	}
	return err
}

// applyScope handles permits that cover other addresses than the previous ones did. It returns the
// groups that Bind may go on with.
func (k *Kernel) applyScope(groups []*group) ([]*group, error) {
	groups, err := k.revoke(groups)
	now := k.clock()
	wider := where(groups, func(g *group) bool { return g.widened && now < g.openUntil })
	for _, g := range groups {
		g.widened = false
	}
	if len(wider) == 0 {
		return groups, err
	}
	if failed := k.widen(wider); failed != nil {
		k.log.Warn("adding VIPs to groups that are up; these groups go down briefly", "error", failed)
	}
	return groups, err
}

// revoke takes down the addresses that the groups' permits no longer cover. Another node may bring
// them up as soon as Bind has returned. revoke returns the groups that have no such address left.
func (k *Kernel) revoke(groups []*group) ([]*group, error) {
	concerned := where(groups, func(g *group) bool { return len(g.revoked) > 0 })
	gone := map[subject.Key]bool{}
	for _, g := range concerned {
		for _, s := range g.revoked {
			gone[s] = true
		}
	}
	if len(gone) == 0 {
		return groups, nil
	}
	if err := k.takeDownAddresses(gone); err != nil {
		return slices.DeleteFunc(groups, func(g *group) bool { return len(g.revoked) > 0 }), blame(concerned, err)
	}
	for _, g := range concerned {
		g.revoked = nil
	}
	return groups, nil
}

// takeDownAddresses closes the guard for single addresses, deletes them, and ends their
// connections.
func (k *Kernel) takeDownAddresses(gone map[subject.Key]bool) error {
	if err := k.shut(slices.Collect(maps.Keys(gone))); err != nil {
		return err
	}
	if err := k.addresses.DeleteAll(func(s subject.Key) bool { return gone[s] }); err != nil {
		return err
	}
	return k.cleaner.EndAddresses(gone)
}

// widen opens the guard for subjects that were added to groups that are up, for no longer than
// their other subjects. The next Bind can then renew each group as a whole, and add the new
// addresses.
func (k *Kernel) widen(groups []*group) error {
	before := k.clock()
	live, err := k.guard.ReadBack()
	if err != nil {
		return err
	}
	var added []subject.Key
	rest := time.Duration(math.MaxInt64)
	for _, g := range groups {
		missing := slices.DeleteFunc(slices.Clone(g.opened), func(s subject.Key) bool { _, open := live.Span(s); return open })
		if len(missing) == len(g.opened) {
			continue // the group isn't up
		}
		added = append(added, missing...)
		for _, s := range g.opened {
			if !slices.Contains(missing, s) {
				rest = min(rest, live[s].First)
			}
		}
	}
	if len(added) == 0 {
		return nil
	}
	// As in prepare, the addresses must not be on a link when their guard opens.
	isAdded := set.Of(added)
	if err := k.addresses.DeleteAll(func(s subject.Key) bool { return isAdded[s] }); err != nil {
		return err
	}
	for try := range guard.ArmTries { // a busy node needs more slack
		timeout := (before + rest - k.clock() - guard.Jitter<<try).Truncate(time.Millisecond)
		if timeout < guard.MinTimeout {
			break
		}
		if err := k.guard.Arm(guard.Entries(added, timeout, false)); err != nil || k.clock()+timeout <= before+rest {
			return err
		}
	}
	return k.shut(added) // the kernel took too long
}

// Sweep removes what an earlier process left behind, on any link, except for the groups in keep.
// Those stay up without interruption, until their guard closes or Bind renews them. A group in keep
// that is no longer up is swept like the others.
func (k *Kernel) Sweep(keep []string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	kept, errUnknown := k.groups.lookup(keep)
	if err := k.widen(kept); err != nil {
		return err
	}
	now := k.clock() // read first, so that a delay does not lengthen an adoption
	live, err := k.guard.ReadBack()
	if err != nil {
		return err
	}
	var rest []*group
	keeps := set.Of(kept)
	for _, g := range k.groups.all {
		if g.mayBeUp(now) {
			continue // this process has bound it, so nothing is left over
		}
		open, all := live.Span(g.opened...)
		if keeps[g] && all && len(g.addrs) > 0 {
			g.adoptedUntil, g.openUntil = now+open.Last, now+open.First
			g.leaseUntil = g.adoptedUntil
			k.log.Info("solevip has restarted; the VIPs stay up while it renews the lease", "group", g.name, "for", open.First)
			continue
		}
		rest = append(rest, g)
	}
	k.swept = true
	return errors.Join(errUnknown, k.takeDown(rest), k.ports.sweepHolds(k.groups.all, k.clock()), k.sweepFormer(), k.removeStaleRoutes())
}

// sweepFormer closes and deletes the addresses that only the earlier process was configured with.
// An address without a lifetime was not added by that process, so it stays. None of them is guarded
// afterwards.
func (k *Kernel) sweepFormer() error {
	former := k.guard.Former()
	if len(former) == 0 {
		return nil
	}
	if err := k.shut(former); err != nil {
		return err
	}
	isFormer := set.Of(former)
	present, err := k.addresses.List(func(s subject.Key) bool { return isFormer[s] })
	if err != nil {
		return err
	}
	ours := slices.DeleteFunc(present, func(f address.Found) bool { return f.Lifetime == 0 })
	if err := k.addresses.Delete(ours); err != nil {
		return err
	}
	// NAT would go on translating the connections of a former node port, past the guard.
	if err := k.cleaner.EndInBackground(nodePortConns(former)); err != nil {
		return err
	}
	return k.guard.ForgetFormer()
}

// removeStaleRoutes deletes routes and rules that an earlier process left and no group uses. If
// another cluster shares the network namespace they stay, because they may be that cluster's.
func (k *Kernel) removeStaleRoutes() error {
	if !k.inherited {
		return nil
	}
	if only, err := k.guard.OnlyCluster(); err != nil || !only {
		return err
	}
	return k.routes.RemoveStale(routesOf(k.groups.all))
}

// Reconcile compares the kernel with the permits, and repairs the differences. It handles the
// dangerous ones first: a missing guard, expired permits, and addresses that must not be up. Only
// then does it restore what is missing. Call it whenever something may have changed; it costs
// little when nothing has.
func (k *Kernel) Reconcile() ([]Change, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var changes []Change
	reinstalled, err := k.checkGuard()
	if reinstalled {
		changes = append(changes, Change{What: GuardReinstall})
	}
	errs := []error{err}
	done, err := k.expire()
	changes, errs = append(changes, done...), append(errs, err)
	seen, err := k.snapshot()
	errs = append(errs, err)
	before := len(changes)
	for _, step := range []func(snapshot) ([]Change, error){k.closeStrays, k.removeStrays} {
		done, err := step(seen)
		changes, errs = append(changes, done...), append(errs, err)
	}
	if len(changes) > before { // the snapshot is out of date
		seen, err = k.snapshot()
		errs = append(errs, err)
	}
	if err != nil { // an incomplete snapshot doesn't prove that anything is missing
		return changes, errors.Join(errs...)
	}
	done, err = k.restore(seen)
	return append(changes, done...), errors.Join(append(errs, err)...)
}

// snapshot is the kernel's state at some moment after at.
type snapshot struct {
	at      time.Duration
	live    guard.Live
	present []address.Found // the groups' addresses, on any link
	links   rtnl.Links
}

// snapshot reads the guard and the links. With an error it returns the parts that it could read.
func (k *Kernel) snapshot() (s snapshot, err error) {
	s.at = k.clock()
	var errGuard, errLinks error
	s.live, errGuard = k.guard.ReadBack()
	s.present, errLinks = k.addresses.List(k.groups.hasAddress)
	s.links = k.findLinks(k.groups.all)
	return s, errors.Join(errGuard, errLinks)
}

// expire takes down the groups whose permit or adoption has ended.
func (k *Kernel) expire() ([]Change, error) {
	now := k.clock()
	var changes []Change
	var over []*group
	for _, g := range k.groups.all {
		if g.until() > 0 && !g.mayBeUp(now) {
			over = append(over, g)
			changes = append(changes, Change{What: Lapsed, Group: g.name})
			g.allow(claim.Permit{})
		}
	}
	return changes, k.takeDown(over)
}

// closeStrays closes the guard for subjects without a permit.
func (k *Kernel) closeStrays(seen snapshot) ([]Change, error) {
	stray, changes := k.groups.unpermitted(k.clock(), seen.live)
	return changes, k.shut(stray)
}

// removeStrays deletes guarded addresses that have no permit, or the wrong link or prefix. It also
// deletes the routes and rules of groups without a permit.
func (k *Kernel) removeStrays(seen snapshot) ([]Change, error) {
	now := k.clock()
	var changes []Change
	var stray []address.Found
	for _, f := range seen.present {
		g := k.groups.byAddress[f.Key]
		matches := func(a Address) bool { return a.IP() == f.Addr && f.Matches(a.spec(), seen.links) }
		if g.mayBeUp(now) && slices.ContainsFunc(g.allowed, matches) {
			continue
		}
		stray = append(stray, f)
		changes = append(changes, Change{What: Removed, Group: g.name, Address: f.Addr, Interface: k.links.Name(f.Index)})
	}
	idle := where(k.groups.all, func(g *group) bool { return !g.mayBeUp(now) })
	routes, err := k.routes.RemoveStrays(routesOf(idle))
	return append(changes, routeChanges(Removed, routes)...), errors.Join(err, k.addresses.Delete(stray))
}

// restore repairs groups that have a valid permit: their guard, links, addresses, lifetimes and
// routes.
func (k *Kernel) restore(seen snapshot) ([]Change, error) {
	on := make(map[subject.Key]address.Found, len(seen.present))
	var outdated []address.Found
	for _, f := range seen.present {
		if k.outdated(f) {
			outdated = append(outdated, f)
		} else {
			on[f.Key] = f
		}
	}
	// Timeouts are compared with the time that each permit had left when the snapshot began. With a
	// later reading, a slow snapshot would make correct timeouts look too long.
	now := seen.at
	var changes []Change
	var closed, missing []*group
	up := where(k.groups.all, func(g *group) bool { return g.permit.Valid(now) && g.permit.Until()-now >= 2*guard.MinTimeout })
	have, unlisted := k.routes.List(routesOf(up))
	for _, g := range up {
		open, all := seen.live.Span(g.opened...)
		// A firewall reload may bring an element back with another timeout.
		if !all || open.Last > g.permit.Until()-now+guard.Jitter {
			g.openUntil = 0
			closed = append(closed, g)
			changes = append(changes, Change{What: GuardOpened, Group: g.name})
			continue
		}
		lost := g.lostAddresses(on, seen.links, g.permit.Until()-now+k.spare())
		if !g.linksUp(seen.links) {
			lost = append(lost, Change{What: Restored, Group: g.name, Interface: g.links[0].Name})
		}
		if unlisted != nil && !g.routes.Empty() {
			return changes, unlisted
		}
		if lost = append(lost, routeChanges(Restored, g.routes.Missing(have))...); len(lost) > 0 {
			g.placedUntil = 0
			missing = append(missing, g)
			changes = append(changes, lost...)
		}
	}
	errs := []error{k.bringUp(closed), k.place(missing)}
	placed, failed := set.Of(missing), ByGroup(errs[1])
	// An address with an outdated prefix length goes only after its replacement is there.
	outdated = slices.DeleteFunc(outdated, func(f address.Found) bool {
		g := k.groups.byAddress[f.Key]
		_, there := on[f.Key]
		return !there && (!placed[g] || failed[g.name] != nil)
	})
	errs = append(errs, k.addresses.Delete(outdated))
	now = k.clock()
	up = where(up, func(g *group) bool { return g.permit.Valid(now) })
	optional, err := k.routes.RestoreOptional(routesOf(up))
	return append(changes, routeChanges(Restored, optional)...), errors.Join(append(errs, err)...)
}

// outdated reports whether a permitted address has a prefix length that is no longer right.
func (k *Kernel) outdated(f address.Found) bool {
	g := k.groups.byAddress[f.Key]
	return g != nil && slices.ContainsFunc(g.allowed, func(a Address) bool {
		return a.KeepPrefix && a.IP() == f.Addr && k.addresses.Outdated(f, a.spec())
	})
}

func routeChanges(what string, items []route.Item) (changes []Change) {
	for _, item := range items {
		changes = append(changes, Change{What: what, Group: item.Group, Way: item.Text})
	}
	return changes
}
