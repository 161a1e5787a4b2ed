package daemon

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/health"
	"github.com/solevip/solevip/vrrp"
)

// listen has the loop hear of whatever happens outside of it: in the ledger, on the links, to what
// the groups need, and to the fence devices and the certificates.
func (d *Daemon) listen() {
	if d.o.Ledger != nil {
		d.mailbox.Go(d.client.follow)
	}
	for _, link := range d.links() {
		d.follow(link)
		d.mailbox.Go(func(ctx context.Context) {
			err := link.Run(ctx, func(h vrrp.Heard) {
				d.mailbox.Post(func(now time.Duration) {
					if r := d.routers[routerKey{link, h.Advert.VRID}]; r != nil {
						d.heard(now, r, h)
					}
				})
			})
			if ctx.Err() == nil {
				d.mailbox.Post(func(now time.Duration) { d.deaf(now, link, err) })
			}
		})
	}
	for _, g := range d.groups {
		for i := range g.checks {
			d.mailbox.Go(func(ctx context.Context) {
				g.o.Checks[i].Run(ctx, func(s health.Standing) {
					d.mailbox.Post(func(now time.Duration) {
						g.logCheck(g.checks[i], s, d.log)
						g.checks[i] = s
						d.assess(now, g)
						d.watchers.wake()
					})
				})
			})
		}
	}
	if d.prober != nil {
		d.mailbox.Go(func(ctx context.Context) {
			d.prober.Listen(ctx, func(group string, s claim.Stranger) {
				d.mailbox.Post(func(now time.Duration) {
					if g := d.byName[group]; g != nil {
						d.step(now, g, claim.Answered{Stranger: s})
					}
				})
			})
		})
	}
	if !d.o.Arbiter { // an arbiter never fences
		d.mailbox.Go(func(ctx context.Context) { d.client.checkPaths(ctx, &d.o, d.noteChecks) })
	}
	if d.o.Certificates != nil {
		d.mailbox.Go(func(ctx context.Context) {
			watchCertificates(ctx, d.o.Certificates, d.log, func(found []api.Certificate) {
				d.mailbox.Post(func(time.Duration) { d.certificates = found })
			})
		})
	}
}
