package daemon

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/hook"
	"github.com/solevip/solevip/proc"
)

// Daemon is one node at work. It is made by [New] and lives for one [Daemon.Run].
type Daemon struct {
	requests                  // with the options, the log and the ledger's client
	mailbox  *mailbox.Mailbox // what runs beside the loop, and its way into the loop
	workers                   // the queues for the kernel, the neighbours and the disk

	// Everything below belongs to the loop.
	session     *claim.Session // registers and beats; nil without a ledger
	ledger                     // what was seen of it
	roster                     // the groups
	succession                 // how this process took over, and how it ends
	watchdog    *watchdog      // nil without one
	maintenance maintenance
	orders      orders
	cycler      *claim.Cycler
	paths       paths
	early       earlyReadings

	// These are for people.
	alarms       alarms
	uncleared    dangers // those that were logged, and have had no all-clear
	otherFiles   *confdiff.Checker
	certificates []api.Certificate
	notices      *notices // nil: nobody is notified
	watchers     watchers
	publisher    publisher
	watching     chan struct{} // held by the one watcher that fetches a status
}

// New is a daemon that has done nothing yet.
func New(o Options) (*Daemon, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Hook == nil {
		o.Hook = hook.Run
	}
	if o.Stuck == nil {
		o.Stuck = proc.Stuck
	}
	if o.Clock == nil {
		o.Clock = Clock
	}
	if o.Observer == nil {
		o.Observer = unobserved{}
	}
	d := &Daemon{
		requests:   requests{o: o, log: o.Log.With("component", "daemon")},
		ledger:     ledger{pulses: claim.Pulses{}, ttl: o.TTL, margin: o.Margin},
		orders:     orders{},
		cycler:     newCycler(o),
		roster:     roster{byName: map[string]*group{}, routers: map[routerKey]*router{}, inFile: o.groupNames(), lastErrors: newLastErrors()},
		paths:      paths{},
		early:      earlyReadings{},
		watchers:   watchers{},
		otherFiles: confdiff.NewChecker(o.Shared),
		publisher:  publisher{down: map[string]groupSet{}},
		notices:    newNotices(o),
		watching:   make(chan struct{}, 1),
		session:    newSession(o),
	}
	d.workers = newWorkers(o, surveying(o.Kernel, d.log, d.surveyed))
	d.shared = &claim.Shared{Pulses: d.pulses}
	d.mailbox = mailbox.New(len(o.Groups), func() { letGo(o.Kernel, d.mayHold(), d.log) })
	d.client = &client{Arbiter: o.Ledger, ttl: o.TTL, log: d.log, life: d.mailbox.Context(), learnt: func(r arbiter.Record) {
		_, _ = mailbox.Ask(d.mailbox.Context(), d.mailbox, func(now time.Duration) bool { d.learn(now, r); return true })
	}}
	d.withView = func(ctx context.Context, f func(*view)) error {
		_, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) bool { f(d.view(now)); return true })
		return err
	}
	var err error
	if d.former, err = rundir.ReadHandover(o.RunDir, o.Boot, o.Clock(), o.TTL); err != nil {
		d.log.Warn("hand-over file of the former process not read", "error", err)
	}
	d.notices.know(d.former)
	now := o.Clock()
	left := leftovers(d.o)
	for _, g := range left {
		d.leftovers = append(d.leftovers, g.Name)
	}
	for _, g := range o.Groups {
		if g.Protection != arbiter.ProtectVRRP && o.Ledger == nil {
			return nil, fmt.Errorf("group %s: protection %s needs a ledger", g.Name, g.Protection)
		}
		if slices.Contains(d.leftovers, g.Name) {
			continue
		}
		if added := d.addGroup(now, g); added.protected() && d.session != nil {
			d.session.Groups[g.Name] = g.unique()
		}
	}
	for _, g := range left {
		// It is only given back. Nothing of it is up: the sweep knows no group that isn't in the
		// file, and removes its addresses.
		left := d.addGroup(now, g)
		left.left, left.keeper = true, nil
		left.inheritNothing()
		d.session.Groups[g.Name] = g.unique()
	}
	return d, nil
}

// newSession returns nil without a ledger.
func newSession(o Options) *claim.Session {
	if o.Ledger == nil {
		return nil
	}
	s := claim.NewSession(o.Boot, confdiff.Encode(o.Shared), o.TTL, o.Margin)
	s.Manual, s.Machine, s.UUID = o.RejoinManually, cmp.Or(o.Machine, o.Node), o.UUID
	s.Succession = claim.Succession{Alone: o.Alone, Groups: map[string]string{}}
	for _, n := range o.Nodes {
		s.Nodes = append(s.Nodes, n.Name)
	}
	return s
}

// Run works until ctx ends and everything is handed over, or until something fails that leaves
// nothing to do. It waits for every goroutine that it started.
func (d *Daemon) Run(ctx context.Context) (err error) {
	d.mailbox.Protect(func() { err = d.work(ctx) })
	return err
}

func (d *Daemon) work(ctx context.Context) error {
	defer d.mailbox.Wait()
	defer d.mailbox.Close()
	if d.former != nil { // nobody else is to believe what is true until something is done
		if err := rundir.RemoveHandover(d.o.RunDir); err != nil {
			return fmt.Errorf("hand-over file of the former process: %w", err)
		}
	}
	if d.o.Kernel != nil {
		kept, err := d.o.Kernel.Sweep(d.inherited())
		if err != nil {
			return fmt.Errorf("sweep of leftovers: %w", err)
		}
		if d.former == nil {
			d.keepOnly(kept, d.log)
		}
		if err := d.limitInherited(d.o.Clock(), d.o.Kernel, d.log); err != nil {
			return err
		}
	}
	d.workers.start(d.mailbox, len(d.o.Groups))
	d.listen()
	d.start(d.o.Clock())
	d.loop(ctx)
	if d.left != nil {
		return d.leaveUp()
	}
	return d.finish()
}

// letGo takes groups down because of a panic: an invariant is broken, and nothing that this process
// believes may keep an address up.
func letGo(k Kernel, groups []string, log *slog.Logger) {
	if k == nil {
		return
	}
	if err := k.Unbind(groups...); err != nil {
		log.Error("addresses not taken down after a panic; the kernel removes them when the permit ends", "error", err)
	}
}
