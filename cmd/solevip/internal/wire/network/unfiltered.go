package network

import (
	"context"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/unfiltered"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
)

// LoadUnfiltered returns the node ports that still work as in release 0.5.0. Call it before the
// ledger opens, because only the traces of an earlier daemon tell an upgrade from a new node.
func LoadUnfiltered(env *startup.Env) unfiltered.Ports {
	var all []unfiltered.Port
	for group, p := range NodePorts(env.Conf, env.Node) {
		all = append(all, unfiltered.Port{Group: group, Number: p.Port, Server: p.Server})
	}
	existed := func(p unfiltered.Port) bool {
		was := reload.ReadInForce(env.Paths.Config, env.Paths.RunDir)
		if !was.Known { // the earlier daemon has stopped
			return lineage.HasTraces(env.Paths.StateDir)
		}
		return slices.ContainsFunc(was.Conf.Groups, func(g config.Group) bool { return g.NodePort == p.Number })
	}
	return unfiltered.Load(env.Paths.StateDir, all, existed, env.HasPredecessor(), env.Log)
}

// WatchUnfiltered reports those ports in the status, until each is behind the firewall.
func WatchUnfiltered(env *startup.Env, o *daemon.Options, ports unfiltered.Ports, k Kernel) {
	startup.AddProblems(o, func() []api.Problem { return ports.Problems(env.Node) })
	env.Go("unfiltered node ports", func(ctx context.Context) {
		ports.Watch(ctx, unfiltered.CutsOff, k.FilterNodePort)
	})
}
