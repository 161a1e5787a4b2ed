package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// listener turns what happens outside of the daemon into events for the machines.
type listener struct {
	o        *Options
	log      *slog.Logger
	nodes    []snapshot.Node
	mailbox  *mailbox.Mailbox
	workers  workers
	client   *ledger.Client
	fencer   *fencer.Fencer
	groups   *groupTable
	watchers *watchers
	stepper  *stepper
}

// listen starts the tasks that bring outside events to the loop: records, adverts, health checks,
// address conflicts, and checks of fence devices.
func (ls *listener) listen() {
	if ls.o.Ledger != nil {
		ls.mailbox.Go(ls.client.Follow)
	}
	for _, link := range ls.groups.links() {
		ls.mailbox.Go(func(ctx context.Context) {
			link.Follow(ctx, func(source netip.Addr, err error) {
				ls.mailbox.Post(func(now time.Duration) { ls.linkChanged(now, link, source, err) })
			})
		})
		ls.mailbox.Go(func(ctx context.Context) {
			err := link.Run(ctx, func(h vrrp.Heard) {
				ls.mailbox.Post(func(now time.Duration) {
					if r := ls.groups.routers[routerKey{link, h.Advert.VRID}]; r != nil {
						ls.heard(now, r, h)
					}
				})
			})
			if ctx.Err() == nil {
				ls.mailbox.Post(func(now time.Duration) { ls.linkFailed(now, link, err) })
			}
		})
	}
	for _, g := range ls.groups.all {
		for i := range g.fit.checks {
			ls.mailbox.Go(func(ctx context.Context) {
				g.o.Checks[i].Run(ctx, func(s health.CheckState) {
					ls.mailbox.Post(func(now time.Duration) {
						g.logCheck(g.fit.checks[i], s, ls.log)
						g.fit.checks[i] = s
						ls.stepper.assess(now, g)
						ls.watchers.wake()
					})
				})
			})
		}
	}
	if ls.workers.prober != nil {
		ls.mailbox.Go(func(ctx context.Context) {
			ls.workers.prober.Listen(ctx, func(group string, s claim.AddressConflict) {
				ls.mailbox.Post(func(now time.Duration) {
					if g := ls.groups.byName[group]; g != nil {
						ls.stepper.step(now, g, claim.Answered{AddressConflict: s})
					}
				})
			})
		})
	}
	if !ls.o.Arbiter { // an arbiter never fences
		ls.mailbox.Go(ls.fencer.Monitor)
	}
}

// heard gives an advert to its virtual router.
func (ls *listener) heard(now time.Duration, r *router, h vrrp.Heard) {
	h = r.admitFormerAuth(now, h)
	if !r.fsm.Takes(h) { // such an advert does not show an active router
		ls.stepper.route(now, r, h)
		return
	}
	if h.Advert.Priority == vrrp.PriorityReleased {
		r.active = snapshot.Peer{}
	} else {
		r.active = snapshot.Peer{Name: snapshot.SenderName(ls.nodes, h.From), Priority: h.Advert.Priority}
	}
	was, priority := r.fsm.State(), r.fsm.Priority()
	ls.stepper.route(now, r, h)
	r.noteSender(h.From, now)
	if g := r.group; r.active.Name != "" && g.vrrpFailed.Why != "" {
		ls.stepper.notifier.Changed(g.o.Name, g.vrrpFailed.Replaced(now, ls.stepper.o.Node, r.active.Name, 2*r.fsm.DownInterval()+g.o.Promote.Timeout))
	}
	switch {
	case h.Advert.Priority == vrrp.PriorityReleased || was != vrrp.Active:
	case r.fsm.State() == vrrp.Active:
		// In a protected group the virtual router raises the alarm.
		ls.stepper.alarms.Heard(now, r.group.o.Name, h.From.String(), h.Advert.Interval)
		if other := snapshot.SenderName(ls.nodes, h.From); r.group.contest(now, other, ls.log) && !r.group.protected() {
			ls.stepper.alarm(r.group, api.Problem{
				Code: problem.TwoActive, What: other + " was active at the same time, and " + ls.o.Node + " stays active",
				Remedy: "find out why adverts were lost", Command: problem.Solevip("doctor"), RunOn: ls.o.Node,
			})
		}
		ls.groups.reschedule(r.group)
	case r.fsm.Outranked(h):
		// A router that yields without being outranked was paused, and lets the other one go on at
		// a lower priority. It sends no last advert, which would make that one yield.
		r.sendLastAdvert(now, priority, ls.log)
	}
}

// linkChanged passes a link's state to its virtual routers. Silence on a broken link means nothing,
// so a backup stops, and listens anew afterwards. An active router waits, because a restarted
// network is back in a moment.
func (ls *listener) linkChanged(now time.Duration, link Link, source netip.Addr, err error) {
	for _, g := range ls.groups.all {
		for _, r := range g.routers {
			if r.link != link {
				continue
			}
			was := r.linkErr
			r.linkErr = err
			switch {
			case err == nil && was == nil:
				ls.stepper.route(now, r, vrrp.Readdressed{Address: source})
			case err == nil:
				ls.log.Info("VRRP adverts are sent and received", "group", g.o.Name, "vrid", r.fsm.VRID(), "from", source)
				ls.stepper.route(now, r, vrrp.Readdressed{Address: source})
				if g.ineligible.IsZero() && !ls.stepper.stopping {
					ls.stepper.route(now, r, vrrp.Started{})
				}
			case was == nil:
				r.linkErrAt = now
				ls.log.Warn("VRRP adverts can't be sent or received", "group", g.o.Name, "vrid", r.fsm.VRID(), "error", err)
				if r.fsm.State() != vrrp.Active {
					ls.stepper.route(now, r, vrrp.Stopped{})
				}
			}
			ls.stepper.assess(now, g)
		}
	}
	ls.watchers.wake()
}

// linkFailed handles a socket that receives nothing any more. A group that VRRP alone decides must
// not mistake that silence for a dead peer.
func (ls *listener) linkFailed(now time.Duration, link Link, err error) {
	for _, g := range ls.groups.all {
		for _, r := range g.routers {
			if r.link != link {
				continue
			}
			ls.stepper.alarm(g, api.Problem{
				Code: problem.AdvertSocket, What: fmt.Sprintf("adverts for virtual router %d are no longer received on %s (%v)", r.fsm.VRID(), ls.o.Node, err),
				Remedy: "to reopen the socket", Command: problem.Solevip("reload"), RunOn: ls.o.Node,
			})
			r.deaf = true
			if g.o.Protection == arbiter.ProtectVRRP {
				ls.stepper.route(now, r, vrrp.Stopped{})
			}
		}
	}
}
