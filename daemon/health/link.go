package health

import (
	"context"
	"net/netip"

	"github.com/solevip/solevip/daemon/health/internal/links"
)

// Interface is good while the interface is up and has a carrier.
//
// Probe asks the kernel. A [Check] of it, or of the other probes in this file, follows the kernel's
// events instead, and has no time limit: only the kernel's answer is a bad one.
type Interface struct{ Name string }

func (p Interface) Probe(context.Context) error { return p.checkLink(links.Kernel{}) }

func (p Interface) checkLink(k linkSource) error {
	l, err := k.Link(p.Name)
	if err != nil {
		return unanswered{err}
	}
	return p.judge(l)
}

func (p Interface) judge(l links.Link) error {
	switch {
	case !l.Exists():
		return no("interface %s: no such network interface", p.Name)
	case !l.Up:
		return no("interface %s is down", p.Name)
	case l.Running:
		return nil
	case l.Dormant:
		return no("interface %s is dormant", p.Name)
	}
	return no("interface %s has no carrier", p.Name)
}

// AddressLink is [Interface] for one that only carries addresses. It is also good where the
// interface has no cable to lose, and clients come by another one: the loopback, a dummy, and a
// bridge that is up and has no ports. The first two serve IPv4 addresses even while they are down.
type AddressLink struct{ Name string }

func (p AddressLink) Probe(context.Context) error { return p.checkLink(links.Kernel{}) }

func (p AddressLink) checkLink(k linkSource) error {
	l, err := k.Link(p.Name)
	switch {
	case err != nil:
		return unanswered{err}
	case l.Loopback || l.Kind == "dummy":
		return nil
	case l.Kind == "bridge" && l.Up && !l.Running:
		if has, err := k.HasPorts(l); err != nil {
			return unanswered{err}
		} else if !has {
			return nil
		}
	}
	return Interface(p).judge(l)
}

// Address is good while an interface is, and has the address.
type Address struct {
	Interface string
	Address   netip.Addr
}

func (p Address) Probe(context.Context) error { return p.checkLink(links.Kernel{}) }

func (p Address) checkLink(k linkSource) error {
	l, err := k.Link(p.Interface)
	if err != nil {
		return unanswered{err}
	}
	if err := (Interface{p.Interface}).judge(l); err != nil {
		return err
	}
	switch has, err := k.HasAddress(l, p.Address.Unmap().WithZone("")); {
	case err != nil:
		return unanswered{err}
	case !has:
		return no("interface %s doesn't have %v", p.Interface, p.Address)
	}
	return nil
}

// linkSource knows how the machine's links stand. An error means that nothing was found out.
type linkSource interface {
	Link(name string) (links.Link, error)
	HasAddress(l links.Link, a netip.Addr) (bool, error)
	HasPorts(bridge links.Link) (bool, error)
}

// linkEvents is the one subscription of the process. The first check that needs it opens it.
var linkEvents linkSource = &links.Follower{}

// followed is a probe of a link that is answered from [linkEvents].
type followed func(linkSource) error

func (f followed) Probe(context.Context) error { return f(linkEvents) }
