package wire

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// adverts are the addresses that a node's adverts are known to come from.
func (w *Wiring) adverts(node string) (out []netip.Addr) {
	for _, g := range w.Conf.Groups {
		for _, in := range g.Instances {
			for _, known := range []map[string]netip.Addr{in.UnicastAddresses, in.Source} {
				if a, ok := known[node]; ok && !slices.Contains(out, a) {
					out = append(out, a)
				}
			}
		}
	}
	return out
}

// instance opens the socket of one virtual router, or shares one that is open.
func (w *Wiring) instance(g config.Group, in config.Instance) (daemon.Instance, error) {
	o := w.ConnOptions(g, in)
	l, err := w.link(o)
	if err != nil {
		return daemon.Instance{}, err
	}
	source := l.Source()
	if !source.IsValid() { // there is none yet; the daemon is told when there is
		if source = netip.IPv4Unspecified(); in.IPv6() {
			source = netip.IPv6Unspecified()
		}
	}
	r := vrrp.Config{
		VRID: in.VRID, Priority: g.Priority[w.Node], Interval: in.AdvertInterval, Version: vrrp.Version(in.Version),
		Address: source, AnyFirst: !in.LinkLocalFirst, Protected: g.Protection != config.ProtectVRRP, Preempt: g.Preempt, PreemptDelay: g.PreemptDelay,
		DownTimerAdverts: in.DownTimerAdverts, Unicast: in.Unicast,
	}
	if in.Checksum == config.NoPseudoHeader {
		r.Checksum = vrrp.WithoutPseudoHeader
	}
	if in.Auth != nil {
		r.Auth = vrrp.Pass(in.Auth.Password.Reveal())
	}
	for _, a := range in.Addresses {
		r.Addresses = append(r.Addresses, a.Prefix.Addr())
	}
	if err := r.Check(); err != nil {
		return daemon.Instance{}, fmt.Errorf("instance %d on %s: %w", in.VRID, o.Interface, err)
	}
	out := daemon.Instance{Name: in.Name, Link: l, Router: r}
	if o.Frames {
		mac := virtualMAC(in)
		out.SendAs = func(a vrrp.Advert) error { return l.SendAs(mac, a) }
	}
	return out, nil
}

func announcements(a config.Announce) daemon.Announce {
	return daemon.Announce{Repeat: a.Repeat, Interval: a.Interval, Delay: a.Delay, Refresh: a.Refresh, RefreshRepeat: a.RefreshRepeat}
}

func virtualMAC(in config.Instance) net.HardwareAddr { return vip.VirtualMAC(in.VRID, in.IPv6()) }

// ConnOptions say how the adverts of an instance travel.
func (w *Wiring) ConnOptions(g config.Group, in config.Instance) conn.Options {
	o := conn.Options{
		Interface: in.Interface[w.Node], IPv6: in.IPv6(), Group: in.MulticastGroup, Source: in.Source[w.Node], Log: w.log.With("component", "vrrp"),
		Frames: in.VirtualMAC.Enabled && in.VirtualMAC.Adverts == config.FromVirtual, Name: w.EchoName(w.Node),
	}
	o.Virtual = w.virtualOn(o.Interface)
	if !in.Unicast {
		return o
	}
	o.Source, o.TTL, o.MinTTL = in.UnicastAddresses[w.Node], in.UnicastTTL, map[netip.Addr]uint8{}
	o.SourceOnInterface = slices.Contains(in.UnicastByDefault, w.Node)
	o.AnySource, o.SharedPeers, o.Peers = in.UnicastAnySource, len(in.UnicastPeers) > 0, in.UnicastPeers
	for _, a := range in.UnicastPeers { // it may be any member's
		o.MinTTL[a] = slices.Min(slices.Collect(maps.Values(in.UnicastMinTTL)))
	}
	for _, m := range g.Members {
		a, known := in.UnicastAddresses[m]
		if !known || m == w.Node {
			continue
		}
		if o.MinTTL[a] = in.UnicastMinTTL[m]; !o.SharedPeers {
			o.Peers = append(o.Peers, a)
		}
	}
	return o
}

// virtualOn lists the addresses that are not this machine's own on an interface. All instances of
// the interface share the list.
func (w *Wiring) virtualOn(name string) []netip.Addr {
	all, listed := w.virtual[name]
	if listed {
		return all
	}
	for _, g := range w.Conf.Groups {
		for _, other := range g.Instances {
			for _, a := range other.All() {
				// A link-local one of another link may be this machine's own here.
				if ip := a.Prefix.Addr(); ip.Is4() || !ip.IsLinkLocalUnicast() || other.Interface[w.Node] == name {
					all = append(all, ip)
				}
			}
		}
	}
	if w.virtual == nil {
		w.virtual = map[string][]netip.Addr{}
	}
	w.virtual[name] = slices.Clip(all)
	return w.virtual[name]
}

// EchoName tells a node from those of other clusters on the same network.
func (w *Wiring) EchoName(node string) string { return w.Conf.Cluster.Name + "/" + node }

// LinkKey is the same for virtual routers that can share a socket.
func LinkKey(o conn.Options) string {
	return fmt.Sprint(o.Interface, o.IPv6, o.Group, o.Source, o.SourceOnInterface, o.Peers, o.SharedPeers, o.AnySource, o.TTL, o.MinTTL, o.Frames)
}

// link is a VRRP socket that sends one advert at a time, as the daemon does.
type link struct{ *conn.Follower }

func (l link) Send(a vrrp.Advert) error { return l.Follower.Send(a) }

func (l link) SendAll(adverts []vrrp.Advert) error { return l.Follower.Send(adverts...) }

func (w *Wiring) link(o conn.Options) (link, error) {
	key := LinkKey(o)
	if l, open := w.links[key]; open {
		return l, nil
	}
	f, err := conn.Follow(o)
	if err != nil {
		return link{}, fmt.Errorf("VRRP on %s: %w", o.Interface, err)
	}
	w.undo.OnStop("VRRP on "+o.Interface, f.Close)
	if w.links == nil {
		w.links = map[string]link{}
	}
	w.links[key] = link{f}
	return w.links[key], nil
}

// followInterfaces has the VRRP sockets go with their interfaces.
func (w *Wiring) followInterfaces() {
	if len(w.links) == 0 {
		return
	}
	virtual := map[netip.Addr]bool{}
	for _, g := range w.Conf.Groups {
		for _, in := range g.Instances {
			for _, a := range in.All() {
				// A link-local one of another link may be this machine's own.
				if ip := a.Prefix.Addr(); !ip.IsLinkLocalUnicast() {
					virtual[ip] = true
				}
			}
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		conn.Watch(ctx, w.log.With("component", "vrrp"), func(a netip.Addr) bool { return virtual[a] }, func() {
			for _, l := range w.links {
				l.Look()
			}
		})
	}()
	w.undo.OnStop("watch of the interfaces", func() error {
		cancel()
		<-ended
		return nil
	})
}
