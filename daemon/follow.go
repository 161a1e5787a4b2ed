package daemon

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/vrrp"
)

// Follower is a [Link] that outlives its interface.
type Follower interface {
	Link
	// Follow tells from which address adverts are sent, now and whenever that may have changed,
	// until ctx ends. With an error none are sent or heard.
	Follow(ctx context.Context, tell func(source netip.Addr, err error))
}

// follow has the loop hear how a link stands.
func (d *Daemon) follow(link Link) {
	f, can := link.(Follower)
	if !can {
		return
	}
	d.mailbox.Go(func(ctx context.Context) {
		f.Follow(ctx, func(source netip.Addr, err error) {
			d.mailbox.Post(func(now time.Duration) { d.linked(now, link, source, err) })
		})
	})
}

// linked tells the virtual routers of a link how that stands. While nothing can be heard, silence
// means nothing, so a backup doesn't count it, and begins to listen afterwards. An active router
// waits: a network that is restarted is back in a moment.
func (d *Daemon) linked(now time.Duration, link Link, source netip.Addr, err error) {
	for _, g := range d.groups {
		for _, r := range g.routers {
			if r.link != link {
				continue
			}
			was := r.cut
			r.cut = err
			switch {
			case err == nil && was == nil:
				d.route(now, r, vrrp.Readdressed{Address: source})
			case err == nil:
				d.log.Info("adverts are sent and heard", "group", g.o.Name, "vrid", r.fsm.VRID(), "from", source)
				d.route(now, r, vrrp.Readdressed{Address: source})
				if g.unfit == "" && !d.stopping {
					d.route(now, r, vrrp.Started{})
				}
			case was == nil:
				r.cutAt = now
				d.log.Warn("adverts are neither sent nor heard", "group", g.o.Name, "vrid", r.fsm.VRID(), "error", err)
				if r.fsm.State() != vrrp.Active {
					d.route(now, r, vrrp.Stopped{})
				}
			}
			d.assess(now, g)
		}
	}
	d.watchers.wake()
}

// linkFault is why a group can't be here, or "": one of its virtual routers can neither send nor
// hear. An active one is given the time after which others take it for dead.
func (g *group) linkFault(now time.Duration) string {
	for _, r := range g.routers {
		if r.cut != nil && (r.fsm.State() != vrrp.Active || now >= r.cutAt+r.fsm.DownInterval()) {
			return fmt.Sprintf("virtual router %d can neither send adverts nor hear them: %v", r.fsm.VRID(), r.cut)
		}
	}
	return ""
}

// lacksLink reports whether one of the group's virtual routers waits for its interface.
func (g *group) lacksLink() bool {
	return slices.ContainsFunc(g.routers, func(r *router) bool { return r.cut != nil })
}
