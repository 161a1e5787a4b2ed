package vip

import (
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/vip/internal/guard"
)

// PortScreen controls the screen of one group's port.
type PortScreen struct {
	k     *Kernel
	group string
}

// Screen says which connections a hold of the port spares, and which requests wait for
// Pass. Repeat the call at least every few seconds: otherwise requests pass by themselves.
func (s PortScreen) Screen(rules screen.Rules) error {
	k, group := s.k, s.group
	return k.withPort(group, func(port uint16) error {
		p := k.ports
		if p.cannotStop[port] != nil {
			rules = p.withoutStops(group, rules)
		}
		freed, err := p.rules.Screen(port, rules, k.clock())
		if unsupported(err) && rules.Active() && s.tablesIntact() {
			p.cannotStop[port] = err
			freed, err = p.rules.Screen(port, p.withoutStops(group, rules), k.clock())
		}
		if len(freed) > 0 && (p.holds(group) || p.rules.StandbyLeft(port)) {
			// If this fails, TCP retransmits a little later.
			_ = p.tickler.Tickle(port, func(to netip.AddrPort) bool { return slices.Contains(freed, to) })
		}
		return err
	})
}

// unsupported reports whether the kernel may lack an expression. It says the same of a missing table.
func unsupported(err error) bool {
	return errors.Is(err, guard.ErrGone) || errors.Is(err, unix.EOPNOTSUPP)
}

func (s PortScreen) tablesIntact() bool {
	intact, _ := s.k.guard.Check()
	return intact
}

// withoutStops returns the rules for a kernel that can't stop requests, and warns of that once.
func (p *portControl) withoutStops(group string, r screen.Rules) screen.Rules {
	if r.Active() && !p.warned {
		p.warned = true
		p.log.Warn("the kernel can't stop cancel requests, so a commit that is cancelled at once may be reported "+
			"as successful", "group", group, "error", p.cannotStop[p.byGroup[group]], "needs", "CONFIG_NFT_LOG")
	}
	return screen.Rules{LoggingIn: r.LoggingIn, Exempt: r.Exempt}
}

// Requests delivers the requests that the screen has stopped. It may be nil.
func (s PortScreen) Requests() <-chan screen.Request {
	k, group := s.k, s.group
	if r := k.ports.requests[k.ports.byGroup[group]]; r != nil { // neither map changes
		return r.Stopped()
	}
	return nil
}

// Pass lets stopped requests reach the server.
func (s PortScreen) Pass(requests []screen.Request) error {
	k, group := s.k, s.group
	return k.withPort(group, func(port uint16) error {
		if err := k.ports.rules.Pass(port, requests); err != nil {
			return err
		}
		for _, r := range requests {
			_ = k.ports.tickler.Deliver(r) // otherwise the client's own repetition passes
		}
		return nil
	})
}

// Blocks reports whether replies are held back, also by [Kernel.WatchStandby].
func (s PortScreen) Blocks() (blocks bool) {
	_ = s.k.withPort(s.group, func(port uint16) error { // a group without a port has no hold
		blocks = s.k.ports.holds(s.group) || s.k.ports.rules.StandbyLeft(port)
		return nil
	})
	return blocks
}

// Connections lists the open connections to the port, on all addresses.
func (s PortScreen) Connections() (all []screen.Connection, err error) {
	k, group := s.k, s.group
	err = k.withPort(group, func(port uint16) error {
		all, err = k.ports.sockets.Accepted(port)
		return err
	})
	return all, err
}
