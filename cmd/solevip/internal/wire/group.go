package wire

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/checks"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/metrics"
)

// groupBuilder has the builders of a group's parts.
type groupBuilder struct {
	env       *startup.Env
	counters  *metrics.Counters
	sockets   *network.Sockets
	checks    *checks.Builder
	databases *databases.Builder
	kernel    network.Kernel
}

// build translates a group. On a member it also builds the group's checks, database and sockets.
func (b groupBuilder) build(g config.Group, arbiterNode bool) (daemon.Group, error) {
	out := daemon.Group{
		Name: g.Name, Protection: arbiter.Protection(g.Protection), Accept: acceptOf(g), Member: !arbiterNode && g.MayHold(b.env.Node), Priority: map[string]uint8{},
		Promote: hookOf(g.Hooks.Promote), Demote: hookOf(g.Hooks.Demote), Post: hookOf(g.Hooks.Post),
		Services:   g.ServiceList(),
		Async:      b.env.Conf.Async(g),
		Announce:   announcements(g.Announce),
		StartDelay: g.StartDelay, Reads: g.Reads, MaxLag: g.MaxLag, NamesDatabase: g.Database != nil, Fault: b.env.Excluded().Fault(g.Name),
	}
	if g.Database != nil {
		out.CloseWithin, out.Servers = g.Database.CloseWithin, map[string]string{}
		for node, address := range g.Database.Addresses {
			out.Servers[node] = netip.AddrPortFrom(address, g.Database.Port).String()
		}
	}
	out.Preempt, out.PreemptDelay = g.Preempt, g.PreemptDelays
	out.Weighted = slices.ContainsFunc(g.Checks, func(c config.Check) bool { return c.Weight != 0 })
	for _, m := range g.Members {
		out.Priority[m] = g.Priority[m]
	}
	if out.Member {
		for stage, h := range map[string]hook.Hook{"promote": out.Promote, "demote": out.Demote, "post": out.Post} {
			if h.Path != "" {
				b.counters.ExpectHook(g.Name, stage)
			}
		}
		var err error
		var blocked func() bool
		if g.Database != nil && b.kernel.Kernel != nil {
			blocked = b.kernel.PortScreen(g.Name).Blocks
		}
		if out.Checks, err = b.checks.ForGroup(g, blocked); err != nil && out.Fault == "" {
			return out, err
		}
		if out.Database, err = b.databases.ForGroup(g, b.kernel.Kernel); err != nil {
			out.Fault = err.Error()
		}
		if read, _ := b.env.Conf.Group(g.Reads); read.Database != nil && b.kernel.Kernel != nil {
			out.Refuse = databases.RefuseReaders(g, read.Database, b.kernel.Kernel, b.env.Log)
		}
	}
	if g.NodePort != 0 {
		out.NodePort, out.Addresses, out.Unique = g.NodePort, []string{}, []string{network.NodePortKey(g)}
		out.Fault = cmp.Or(out.Fault, network.NodePortFault(b.env.Conf, g))
	}
	for _, in := range g.Instances {
		for _, a := range in.All() {
			out.Addresses = append(out.Addresses, a.Prefix.String())
			out.Unique = append(out.Unique, network.LedgerKey(in, a))
		}
		if !out.Member {
			continue
		}
		i, err := b.sockets.Instance(g, in)
		if err != nil && out.Fault != "" {
			continue // the group is excluded already, perhaps for an unreadable password
		}
		if err != nil {
			return out, err
		}
		out.Instances = append(out.Instances, i)
	}
	return out, nil
}

// acceptOf translates the kinds of evidence that a group accepts. The default is stored as an empty
// value.
func acceptOf(g config.Group) arbiter.Accept {
	var kinds []arbiter.Evidence
	for _, k := range g.Accept {
		kinds = append(kinds, arbiter.Evidence(k))
	}
	if g.NewBootAnywhere {
		kinds = append(kinds, arbiter.NewBootAnywhere)
	}
	return arbiter.AcceptOf(kinds...)
}

func hookOf(h config.Hook) hook.Hook {
	return hook.Hook{Path: h.Path, Args: h.Args, Timeout: h.Timeout}
}

func announcements(a config.Announce) daemon.Announce {
	return daemon.Announce{Repeat: a.Repeat, Interval: a.Interval, Delay: a.Delay, Refresh: a.Refresh, RefreshRepeat: a.RefreshRepeat}
}
