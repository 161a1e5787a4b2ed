package examine

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/doctor"
)

// links lists the machine's interfaces, without their faults.
func links() []doctor.Link {
	var out []doctor.Link
	all, _ := net.Interfaces()
	for _, i := range all {
		l := doctor.Link{Name: i.Name, Index: i.Index}
		l.InfiniBand = len(i.HardwareAddr) == 20 // RFC 4391 section 9.1.1
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				l.Addresses = append(l.Addresses, p)
			}
		}
		out = append(out, l)
	}
	return out
}

// judgeLinks finds the faults of the interfaces that the node needs, as the daemon's checks would.
// That of a virtual MAC has none of its own: it is down, or missing, on every backup.
func (e *exam) judgeLinks(ctx context.Context) {
	needed, own := map[string]config.TrackedLink{}, map[string]bool{}
	for _, g := range e.Conf.Groups {
		if !g.MayHold(e.Node) {
			continue
		}
		for _, l := range e.Conf.TrackedLinks(g, e.Node) {
			if !needed[l.Name].Adverts {
				needed[l.Name] = l
			}
		}
		for _, in := range g.Instances {
			own[in.VirtualMAC.Name] = true
		}
	}
	e.wants.Tracked = slices.Collect(maps.Keys(needed))
	for _, v := range e.wants.Virtual {
		if _, is := needed[v.Link]; is || own[v.Link] {
			continue
		}
		needed[v.Link] = config.TrackedLink{Name: v.Link}
		if !e.checksInterface(v.Link) {
			e.wants.Untracked = append(e.wants.Untracked, v.Link)
		}
	}
	for name, link := range needed {
		fault := wire.LinkProbe(link).Probe(ctx)
		if i := slices.IndexFunc(e.machine.Links, func(l doctor.Link) bool { return l.Name == name }); i >= 0 {
			e.machine.Links[i].Fault = fault
		} else {
			e.machine.Links = append(e.machine.Links, doctor.Link{Name: name, Fault: fault})
		}
	}
}

// checksInterface reports whether a check in the file looks at an interface of this node.
func (e *exam) checksInterface(name string) bool {
	return slices.ContainsFunc(e.Conf.Groups, func(g config.Group) bool {
		return g.MayHold(e.Node) && slices.ContainsFunc(g.Checks, func(c config.Check) bool {
			return c.Interface != nil && c.Interface.Name == name && c.On(e.Node)
		})
	})
}
