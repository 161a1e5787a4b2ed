package network

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vrrp"
)

// OpenKernel sets up the guard for every group that this node may hold.
func OpenKernel(env *startup.Env, unfiltered []uint16) (Kernel, error) {
	addresses, links := map[string][]vip.Address{}, map[string][]vip.Link{}
	routes, rules := map[string][]vip.Route{}, map[string][]vip.Rule{}
	for _, g := range env.Conf.Groups {
		if !g.MayHold(env.Node) {
			continue
		}
		addresses[g.Name] = nil // list the group even if it binds no address
		for _, in := range g.Instances {
			for _, a := range in.All() {
				if !a.Bind {
					continue
				}
				address := addressOf(env, in, a)
				address.Deaf = !in.AcceptMode && g.Priority[env.Node] != vrrp.PriorityOwner
				address.Verify = g.Announce.Verify
				address.Lenient = g.Protection == config.ProtectVRRP
				addresses[g.Name] = append(addresses[g.Name], address)
			}
			for _, r := range in.Routes {
				routes[g.Name] = append(routes[g.Name], routeOf(env, r))
			}
			for _, r := range in.Rules {
				rules[g.Name] = append(rules[g.Name], vip.Rule{
					Six: r.IPv6(in), From: r.From, To: r.To, Mark: r.Mark, In: r.In, Out: r.Out, Table: r.Table, Priority: r.Priority,
				})
			}
			if in.VirtualMAC.Enabled {
				links[g.Name] = append(links[g.Name], vip.Link{Name: in.VirtualMAC.Name, Parent: in.Interface[env.Node], MAC: virtualMAC(in)})
			}
		}
	}
	name := env.Conf.Cluster.Name
	if name == "" {
		name = "default"
	}
	k, err := vip.Open(vip.Options{
		Name: name, Addresses: addresses, Links: links, Routes: routes, Rules: rules, Balanced: balanced(env),
		Ports: heldPorts(env), NodePorts: NodePorts(env.Conf, env.Node), Unfiltered: unfiltered,
		Clock: daemon.Clock, Slew: daemon.Slew, Log: env.Log.With("component", "vip"),
	})
	if err != nil {
		err = fmt.Errorf("kernel: %w", err)
		if errors.Is(err, fs.ErrPermission) {
			err = hint.With(err, "run it as root, or with CAP_NET_ADMIN and CAP_NET_RAW")
		}
		return Kernel{}, err
	}
	env.OnStop("kernel", k.Close)
	return Kernel{k}, nil
}

// scopes are the numbers of rtnetlink(7) for the words of the file.
var scopes = map[string]uint8{"global": 0, "site": 200, "link": 253, "host": 254}

var routeKinds = map[string]vip.RouteKind{"blackhole": vip.Blackhole, "unreachable": vip.Unreachable, "prohibit": vip.Prohibit}

func routeOf(env *startup.Env, r config.Route) vip.Route {
	return vip.Route{
		To: r.To, Via: r.Via, Source: r.Source, Interface: r.Interface[env.Node], Table: r.Table, Metric: r.Metric, Kind: routeKinds[r.Type], Hops: nextHops(env, r),
		Optional: r.Optional,
	}
}

// nextHops translates the hops of a multipath route.
func nextHops(env *startup.Env, r config.Route) (hops []vip.Hop) {
	for _, h := range r.NextHops {
		hops = append(hops, vip.Hop{Via: h.Via, Interface: h.Interface[env.Node], Weight: h.Weight})
	}
	return hops
}

func addressOf(env *startup.Env, in config.Instance, a config.Address) vip.Address {
	return vip.Address{
		Prefix: a.Prefix, Interface: a.Interface[env.Node], KeepPrefix: a.KeepPrefix, Label: a.Label, Scope: scopes[a.Scope], Preferred: a.Preferred,
		Key: LedgerKey(in, a),
	}
}

// LedgerKey returns the name of an address in the ledger; see [arbiter.Addresses].
func LedgerKey(in config.Instance, a config.Address) string {
	ip := a.Prefix.Addr()
	if ip.Is6() && ip.IsLinkLocalUnicast() {
		return arbiter.LinkLocal(ip.String(), in.Links(a))
	}
	return ip.String()
}

// heldPorts are the ports of the servers whose answers may be held back, by group.
func heldPorts(env *startup.Env) map[string]uint16 {
	ports := map[string]uint16{}
	for _, g := range env.Conf.Groups {
		if g.MayHold(env.Node) && g.Database != nil && g.Database.HoldAnswers {
			ports[g.Name] = g.Database.Port
		}
	}
	return ports
}

// balanced lists what the guard must stop beyond packets to a group's addresses.
func balanced(env *startup.Env) (b vip.Balanced) {
	for _, v := range env.Conf.VirtualServersOf(env.Node) {
		var sources []netip.Addr
		for _, a := range v.Addresses {
			sources = append(sources, a.AddrPort().Addr())
		}
		if g, grouped := env.Conf.Group(v.Group); grouped && len(v.Marks) > 0 {
			for _, m := range v.Marks {
				b.Marks = append(b.Marks, vip.Mark{Value: m, With: g.MarkAddress(v.Family)})
			}
			for _, in := range g.Instances { // any of them may be marked
				for _, a := range in.All() {
					sources = append(sources, a.Prefix.Addr())
				}
			}
		}
		if v.UsesNAT() {
			b.NAT = append(b.NAT, sources...)
		}
	}
	return b
}

// Kernel adapts package vip to the daemon's interfaces.
type Kernel struct{ *vip.Kernel }

// Bind implements daemon.Kernel.
func (k Kernel) Bind(p ...claim.Permit) error { return perGroup(k.Kernel.Bind(p...)) }

// Unbind implements daemon.Kernel.
func (k Kernel) Unbind(groups ...string) error { return perGroup(k.Kernel.Unbind(groups...)) }

// Changed implements daemon.Kernel.
func (k Kernel) Changed(ctx context.Context) <-chan struct{} { return k.Kernel.Watch(ctx) }

// Sweep removes what an earlier process left, except for the groups in keep. It returns the groups
// that are still up.
func (k Kernel) Sweep(keep []string) (kept []string, err error) {
	if err := k.Kernel.Sweep(keep); err != nil || len(keep) == 0 {
		return nil, err
	}
	s, err := k.Kernel.Status()
	for _, g := range s.Groups {
		if g.Until > 0 {
			kept = append(kept, g.Group)
		}
	}
	return kept, err
}

// Survey reports the groups whose addresses clients may not reach.
func (k Kernel) Survey() (moved []string, unreachable map[string][]api.Problem, err error) {
	s, err := k.Kernel.Survey()
	return s.Moved, s.Problems, err
}

// Reconcile restores what others changed in the kernel, and describes each repair.
func (k Kernel) Reconcile() (repaired []string, err error) {
	changes, err := k.Kernel.Reconcile()
	for _, c := range changes {
		repaired = append(repaired, c.String())
	}
	return repaired, err
}

// groupErrors is an error that knows which groups it is about.
type groupErrors struct{ error }

func (e groupErrors) ByGroup() map[string]error { return vip.ByGroup(e.error) }

func (e groupErrors) Unwrap() error { return e.error }

func perGroup(err error) error {
	if err == nil {
		return nil
	}
	return groupErrors{err}
}
