package balancing

import (
	"cmp"
	"errors"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/checks"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon/balance"
	"github.com/solevip/solevip/daemon/balance/director"
	"github.com/solevip/solevip/internal/host/proc"
)

// addVirtualServer translates a virtual server with its checks and programs.
func addVirtualServer(env *startup.Env, o *director.Options, c *config.VirtualServer) error {
	v := virtualServerOf(c)
	o.Servers = append(o.Servers, v)
	vars := []string{"SOLEVIP_NODE=" + env.Node, "SOLEVIP_GROUP=" + c.Group, "SOLEVIP_VIRTUAL_SERVER=" + c.Name}
	limit := proc.Command{Timeout: c.ScriptTimeout, Detached: env.Detached(c.ScriptTimeout)}
	err := addPrograms(o, director.Program{Server: v, AtStop: c.DownAtStop, Command: limit}, c.OnUp, c.OnDown, vars)
	for _, s := range c.RealServers {
		r := &balance.RealServer{Inhibit: s.Inhibit, Destination: balance.Destination{
			Address: s.Address.AddrPort(), Forwarding: forwardingOf(s.Forwarding), Weight: s.Weight, Max: s.MaxConnections, Resume: s.ResumeConnections,
		}}
		v.Real = append(v.Real, r)
		target := checks.Server{Node: env.Node, Address: config.ServerCheck{}.Target(c, s), Weight: s.Weight, Env: vars}
		err = errors.Join(err, addPrograms(o, director.Program{Server: v, Real: r, AtStop: c.DownAtStop, Command: limit}, s.OnUp, s.OnDown, target.Environment()))
		for _, k := range slices.Concat(c.Checks, s.Checks) {
			target.Address = k.Target(c, s)
			check, errProbe := target.Check(k)
			check.Server, r.Checks = v, append(r.Checks, check.State)
			if err = errors.Join(err, errProbe); errProbe == nil {
				o.Checks = append(o.Checks, check)
			}
		}
	}
	if env.Skip("a check or program of virtual server "+c.Name, err) {
		return nil
	}
	return err
}

func virtualServerOf(c *config.VirtualServer) *balance.VirtualServer {
	v := &balance.VirtualServer{Name: c.Name, Group: c.Group, Quorum: c.Quorum, Hysteresis: c.Hysteresis, Drain: c.Drain}
	for _, e := range c.Addresses {
		v.Keys = append(v.Keys, balance.Key{Protocol: c.Protocol, Address: e.AddrPort(), IPv6: e.AddrPort().Addr().Is6()})
	}
	for _, m := range c.Marks {
		v.Keys = append(v.Keys, balance.Key{Mark: m, IPv6: c.Family == "ipv6"})
	}
	v.Scheduler, v.OnePacket = c.Scheduler, c.OnePacket
	for i, flag := range []string{"fallback", "port", "flag-3"} {
		v.Flags[i] = slices.Contains(c.SchedulerFlags, flag)
	}
	if p := c.Persistence; p != nil {
		bits := 128
		if slices.ContainsFunc(v.Keys, func(k balance.Key) bool { return !k.IPv6 }) {
			bits = 32
		}
		v.Persistence, v.HostBits = p.Timeout, bits-cmp.Or(p.Prefix, bits)
	}
	if s := c.Sorry; s != nil {
		v.Sorry = &balance.RealServer{Inhibit: s.Inhibit, Destination: balance.Destination{Address: s.Address.AddrPort(), Forwarding: forwardingOf(s.Forwarding), Weight: 1}}
	}
	return v
}

func forwardingOf(f *config.Forwarding) balance.Forwarding {
	if f.Method != balance.Tunnel {
		return balance.Forwarding{Method: f.Method}
	}
	return balance.Forwarding(*f)
}

func addPrograms(o *director.Options, p director.Program, up, down *config.ScriptCheck, vars []string) error {
	for state, s := range map[string]*config.ScriptCheck{"up": up, "down": down} {
		if s == nil {
			continue
		}
		user, err := startup.User(s.User)
		if err != nil {
			return err
		}
		p.Up = state == "up"
		p.Command.Path, p.Command.Args, p.Command.User = s.Path, s.Args, user
		p.Command.Env = append(proc.Env(vars...), "SOLEVIP_STATE="+state)
		o.Programs = append(o.Programs, p)
	}
	return nil
}
