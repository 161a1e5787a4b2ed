package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/conflict"
	"github.com/solevip/solevip/daemon/internal/grouplog"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
)

// loader fills the table of groups, from the configuration and from what a former process left.
type loader struct {
	o       *Options
	log     *slog.Logger
	former  *rundir.ReloadState // nil if there was no former process, or it was killed
	outages history.Saved       // that a former process was timing
	mailbox *mailbox.Mailbox
	workers workers
	client  *ledger.Client
	ledger  *ledger.Tracker
	session *claim.Session // nil without a ledger
	groups  *groupTable
	stepper *stepper

	// This is its own state.
	leftovers []string // the groups that this process only releases
}

// load adds the configured groups and the leftovers.
func (ld *loader) load(now time.Duration) error {
	left := leftovers(*ld.o)
	left = append(left, leftoverLists(ld.o, left)...)
	for _, g := range left {
		ld.leftovers = append(ld.leftovers, g.Name)
	}
	for _, g := range ld.o.Groups {
		if g.Protection != arbiter.ProtectVRRP && ld.o.Ledger == nil {
			return fmt.Errorf("group %s: protection %s needs a ledger", g.Name, g.Protection)
		}
		if slices.Contains(ld.leftovers, g.Name) {
			continue
		}
		if added := ld.addGroup(now, g); added.protected() && ld.session != nil {
			ld.session.Groups[g.Name] = g.unique()
		}
	}
	for _, g := range left {
		// A leftover is only released. Nothing of it is up, because the sweep removes the addresses
		// of every group that isn't configured.
		left := ld.addGroup(now, g)
		left.leftover, left.keeper = true, nil
		left.inheritNothing()
		if left.protected() {
			ld.session.Groups[g.Name] = g.unique()
		}
	}
	return nil
}

func (ld *loader) addGroup(now time.Duration, o Group) *group {
	c := claim.Config{
		Group: o.Name, Self: ld.o.Boot, Protection: o.Protection, Accept: o.Accept, TTL: ld.o.TTL, Margin: ld.o.Margin,
		Outrank: outrank(o.Priority, ld.o.Node), Preempt: o.Preempt,
		Peers: peers(o.Priority, ld.o.Node), Patience: o.patience(), Grace: o.demoteTime() + max(time.Second, ld.o.TTL),
		Demoted:  ld.former != nil && ld.former.Groups[o.Name].Down,
		Database: o.Database != nil, Services: len(o.Services) > 0,
		Addresses: o.unique(), Others: ld.groups.configured, Shared: ld.ledger.Shared(), Left: ld.leftovers, Asks: ld.workers.prober != nil, Jitter: conflict.Jitter(),
	}
	if o.Weighted {
		c.Priority = o.Priority
	}
	var sv services
	if o.Member {
		c.Inherited, c.Abandoned = ld.o.inheritance(now, o, ld.log), ld.o.abandoned(o)
		sv = formerServices(ld.o, o, ld.log)
		c.Patience += 2 * sv.formerHookTime(o)
		if c.Inherited == nil {
			c.Abandoned = cmp.Or(c.Abandoned, sv.formerEpoch)
		}
	}
	g := newGroup(now, o, c)
	g.log = grouplog.New(ld.log, o.Name, g.static)
	g.stopwatch = ld.outages.Stopwatch(ld.o.Boot, o.Name)
	g.stopwatch.Addresses = c.Addresses
	g.answersFor, g.services = ld.o.answersFor, sv
	if o.Database != nil && o.Member {
		g.db.addresses = ld.o.addressesOf(o.Database)
		g.addKeeper(ld.o, ld.client, func() {
			ld.mailbox.Post(func(now time.Duration) { ld.stepper.tendDatabase(now, g) })
		})
	}
	ld.groups.add(g)
	return g
}

// dropLeftovers forgets the leftover groups that have been released.
func (ld *loader) dropLeftovers(now time.Duration) {
	if len(ld.leftovers) == 0 || ld.session != nil && !ld.session.Registered() {
		return
	}
	for _, g := range slices.Clone(ld.groups.all) {
		if !g.leftover || !g.machine.Idle() || ld.o.answersFor(ld.ledger.Record().Groups[g.o.Name].Suspect) {
			continue
		}
		ld.log.Info("released a group that the previous daemon held and that is no longer configured", "group", g.o.Name)
		ld.groups.remove(g)
		if g.protected() {
			delete(ld.session.Groups, g.o.Name)
		}
		ld.leftovers = slices.DeleteFunc(slices.Clone(ld.leftovers), func(name string) bool { return name == g.o.Name })
		for _, other := range slices.Clone(ld.groups.all) {
			ld.stepper.step(now, other, claim.GivenBack{Group: g.o.Name})
		}
		for _, o := range ld.o.Groups {
			if o.Name == g.o.Name {
				ld.addGroup(now, o)
			}
		}
	}
}
