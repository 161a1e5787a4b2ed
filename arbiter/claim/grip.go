package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// service is what has become of the hooks, the database and the services behind the group.
type service int

const (
	demoted   service = iota // never promoted, or a demote hook finished
	promoting                // a promote hook runs
	promoted                 // a promote hook finished
	unclean                  // it may be promoted: a hook failed, or a former process left it
	demoting                 // a demote hook runs
	remaining                // it is demoted, but the items above the addresses still run
	stopping                 // those are being stopped
)

// grip is what this node has of the group: the service behind it, and its addresses in the kernel.
type grip struct {
	service  service
	demoteAt time.Duration // when a demote hook that failed is tried again

	failedDemote Demoted // the last one, if it failed
	cancelled    bool    // the promote hook was told to end
	stuck        string  // a killed process of a hook that still exists; until it is gone no hook runs

	up                 bool          // the addresses may be up: true from Bind until a finished Unbind
	bound              string        // those that are up
	boundTo            time.Duration // until when the kernel keeps them up
	binding, unbinding bool
	bindAt, unbindAt   time.Duration // when it is tried again after it failed
	binds              int           // binds that failed in a row

	strays  bool // something is up without a permit
	strayAt time.Duration
}

// any reports whether anything of the group may be up here.
func (g *grip) any() bool { return g.up || g.binding || g.unbinding || g.service != demoted }

// noteStray notes since when something is up without a permit.
func (g *grip) noteStray(now time.Duration, permit bool) {
	strays := !permit && g.any()
	if strays && !g.strays {
		g.strayAt = now
	}
	g.strays = strays
}

// mustDemote reports whether the service may be promoted and should not be.
func (g *grip) mustDemote(keep bool) bool {
	return g.service == promoted && !keep || g.service == unclean
}

func (g *grip) bind(p Permit) Action {
	g.binding, g.up = true, true
	return Bind{p}
}

// extends reports whether the kernel should be told of a longer permit.
func (g *grip) extends(now time.Duration, p Permit, cfg *Config) bool {
	if g.binding || g.unbinding || now < g.bindAt || g.service != demoting && g.service != promoted {
		return false
	}
	if cfg.Protection == arbiter.ProtectVRRP {
		return now >= g.nextRenewal(cfg)
	}
	return p.until > g.boundTo || p.addresses != g.bound
}

// nextRenewal is when a group without a ledger extends its permit. All groups of a node do so at
// the same instants, as with a ledger, because the kernel updates many at little more cost than
// one.
func (g *grip) nextRenewal(cfg *Config) time.Duration {
	interval := RenewInterval(cfg.TTL)
	bound := g.boundTo + cfg.Margin - cfg.TTL
	return bound.Truncate(interval) + interval
}

// Grip is what this node has of the group, for a [Need]: whether it has a permit, whether anything
// may be up, and whether that should have come down long ago.
func (m *Machine) Grip() (permit, any, hung bool) {
	if m.cfg.Protection == arbiter.ProtectVRRP {
		return false, false, false
	}
	_, permit = m.permit(m.now)
	return permit, m.any(), m.strays && m.cfg.Patience > 0 && m.now >= m.strayAt+m.patience()
}

// Permit is the right to have the addresses up, if there is one now.
func (m *Machine) Permit(now time.Duration) (Permit, bool) { return m.permit(now) }
