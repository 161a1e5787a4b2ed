// Package network translates the groups' instances: their VRRP sockets, and the addresses, routes
// and rules that the kernel gets. It decides nothing about who holds them.
package network

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/metrics"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// Sockets opens a node's VRRP sockets. Virtual routers with equal options share one.
type Sockets struct {
	env     *startup.Env
	links   map[string]*conn.Follower // by SocketKey
	virtual map[string][]netip.Addr   // caches virtualOn
}

// NewSockets returns a set in which no socket is open yet.
func NewSockets(env *startup.Env) *Sockets {
	return &Sockets{env: env, links: map[string]*conn.Follower{}, virtual: map[string][]netip.Addr{}}
}

// Instance opens the socket of one virtual router, or shares one that is open.
func (s *Sockets) Instance(g config.Group, in config.Instance) (daemon.Instance, error) {
	if s.env.Interface != nil {
		self, _ := s.env.Conf.Node(s.env.Node)
		return daemon.Instance{Name: in.Name, Link: s.env.Interface, Router: s.router(g, in, self.Address)}, nil
	}
	o := s.Options(g, in)
	l, err := s.open(o)
	if err != nil {
		return daemon.Instance{}, err
	}
	source := l.Source()
	if !source.IsValid() { // the interface has no address yet; the socket reports it later
		if source = netip.IPv4Unspecified(); in.IPv6() {
			source = netip.IPv6Unspecified()
		}
	}
	r := s.router(g, in, source)
	if err := r.Check(); err != nil {
		return daemon.Instance{}, fmt.Errorf("instance %d on %s: %w", in.VRID, o.Interface, err)
	}
	out := daemon.Instance{Name: in.Name, Link: l, Router: r}
	out.FormerAuth, out.FormerUntil = s.formerAuth(in), daemon.Clock()+passwordOverlap
	if o.Frames {
		mac := virtualMAC(in)
		out.SendAs = func(a vrrp.Advert) error { return l.SendAs(mac, a) }
	}
	return out, nil
}

// passwordOverlap is the time in which all routers must be reloaded with a changed password.
const passwordOverlap = 10 * time.Minute

// formerAuth returns the previous process's password if the file's content has changed, else zero.
func (s *Sockets) formerAuth(in config.Instance) vrrp.Auth {
	if in.Auth == nil || !s.env.HasPredecessor() || s.env.Source().PreviousTexts() == nil {
		return vrrp.Auth{}
	}
	text := strings.TrimRight(string(s.env.Source().PreviousTexts().Files[in.Auth.PasswordFile]), "\r\n")
	if former := vrrp.Pass(text); text != "" && former != vrrp.Pass(in.Auth.Password.Reveal()) {
		return former
	}
	return vrrp.Auth{}
}

func (s *Sockets) router(g config.Group, in config.Instance, source netip.Addr) vrrp.Config {
	r := vrrp.Config{
		VRID: in.VRID, Priority: g.Priority[s.env.Node], Interval: in.AdvertInterval, Version: vrrp.Version(in.Version),
		Address: source, AnyFirst: !in.LinkLocalFirst, Protected: g.Protection != config.ProtectVRRP, Preempt: g.Preempt, PreemptDelay: g.PreemptDelays[s.env.Node],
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
	return r
}

func virtualMAC(in config.Instance) net.HardwareAddr { return vip.VirtualMAC(in.VRID, in.IPv6()) }

// Options returns the socket options of an instance. It opens nothing.
func (s *Sockets) Options(g config.Group, in config.Instance) conn.Options {
	o := conn.Options{
		Interface: in.Interface[s.env.Node], IPv6: in.IPv6(), Group: in.MulticastGroup, Source: in.Source[s.env.Node], Log: s.env.Log.With("component", "vrrp"),
		Frames: in.VirtualMAC.Enabled && in.VirtualMAC.Adverts == config.FromVirtual, Name: s.EchoName(s.env.Node),
	}
	o.Virtual = s.virtualOn(o.Interface)
	if !in.Unicast {
		return o
	}
	o.Source, o.TTL, o.MinTTL = in.UnicastAddresses[s.env.Node], in.UnicastTTL, map[netip.Addr]uint8{}
	o.SourceOnInterface = slices.Contains(in.UnicastByDefault, s.env.Node)
	o.AnySource, o.SharedPeers, o.Peers = in.UnicastAnySource, len(in.UnicastPeers) > 0, in.UnicastPeers
	for _, a := range in.UnicastPeers { // a listed peer may be any member
		o.MinTTL[a] = slices.Min(slices.Collect(maps.Values(in.UnicastMinTTL)))
	}
	for _, m := range g.Members {
		a, known := in.UnicastAddresses[m]
		if !known || m == s.env.Node {
			continue
		}
		if o.MinTTL[a] = in.UnicastMinTTL[m]; !o.SharedPeers {
			o.Peers = append(o.Peers, a)
		}
	}
	return o
}

// virtualOn lists the virtual addresses, which adverts on an interface must not use as their
// source. All instances of the interface share the list.
func (s *Sockets) virtualOn(name string) []netip.Addr {
	all, listed := s.virtual[name]
	if listed {
		return all
	}
	for _, g := range s.env.Conf.Groups {
		for _, other := range g.Instances {
			for _, a := range other.All() {
				// A virtual link-local address of another interface may be a real one here.
				if ip := a.Prefix.Addr(); ip.Is4() || !ip.IsLinkLocalUnicast() || other.Interface[s.env.Node] == name {
					all = append(all, ip)
				}
			}
		}
	}
	s.virtual[name] = slices.Clip(all)
	return s.virtual[name]
}

// EchoName identifies a node in test packets. Other clusters may share the network.
func (s *Sockets) EchoName(node string) string { return s.env.Conf.Cluster.Name + "/" + node }

// SocketKey is the same for virtual routers that can share a socket.
func SocketKey(o conn.Options) string {
	return fmt.Sprint(o.Interface, o.IPv6, o.Group, o.Source, o.SourceOnInterface, o.Peers, o.SharedPeers, o.AnySource, o.TTL, o.MinTTL, o.Frames)
}

func (s *Sockets) open(o conn.Options) (*conn.Follower, error) {
	key := SocketKey(o)
	if l, open := s.links[key]; open {
		return l, nil
	}
	f, err := conn.Follow(o)
	if err != nil {
		return nil, fmt.Errorf("VRRP on %s: %w", o.Interface, err)
	}
	s.env.OnStop("VRRP on "+o.Interface, f.Close)
	s.links[key] = f
	return s.links[key], nil
}

// WatchInterfaces makes the sockets follow changes of their interfaces. Call it after the last
// socket was opened.
func (s *Sockets) WatchInterfaces() {
	if len(s.links) == 0 {
		return
	}
	virtual := map[netip.Addr]bool{}
	for _, g := range s.env.Conf.Groups {
		for _, in := range g.Instances {
			for _, a := range in.All() {
				// A link-local address may be virtual on one interface and real on another.
				if ip := a.Prefix.Addr(); !ip.IsLinkLocalUnicast() {
					virtual[ip] = true
				}
			}
		}
	}
	s.env.Go("watch of the interfaces", func(ctx context.Context) {
		conn.Watch(ctx, s.env.Log.With("component", "vrrp"), func(a netip.Addr) bool { return virtual[a] }, func() {
			for _, l := range s.links {
				l.Refresh()
			}
		})
	})
}

// Counts sums the counters of the sockets by interface.
func (s *Sockets) Counts() []metrics.Adverts {
	at := map[string]int{}
	var out []metrics.Adverts
	for _, l := range s.links {
		stats, name := l.Stats(), l.Interface()
		i, known := at[name]
		if !known {
			i = len(out)
			at[name] = i
			out = append(out, metrics.Adverts{Interface: name, Dropped: map[string]uint64{}})
		}
		out[i].Sent += stats.Sent
		out[i].Received += stats.Received
		for reason, n := range stats.Dropped {
			out[i].Dropped[string(reason)] += n
		}
	}
	return out
}

// AdvertSources lists the configured source addresses of a node's adverts.
func AdvertSources(conf config.Config, node string) (out []netip.Addr) {
	for _, g := range conf.Groups {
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
