package databases

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/vip"
)

// newClientWatcher builds the watcher of a group's clients. The service for the peers is built later.
func newClientWatcher(env *startup.Env, g config.Group, peers func() *transfer.Service) *clientwatch.Watcher {
	entries := slices.Concat(vip.NodePortTargets(g.NodePort), g.VIPs())
	file := filepath.Join(env.Paths.RunDir, g.Name+".clients")
	saved, _ := os.ReadFile(file) // without it the list is learned again
	o := clientwatch.Options{
		Entries: entries, Own: clientwatch.InterfaceAddrs,
		IsRouted: func(a netip.Addr) bool { return bringsRoute(g, a) },
		Open:     func() (clientwatch.Sockets, error) { return clientwatch.OpenSockets(g.Database.Port, entries) },
		Saved:    saved, Save: func(text []byte) error { return os.WriteFile(file, text, 0o600) },
		Log: env.Log.With("component", "database", "group", g.Name),
	}
	o.Nodes = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	for _, n := range env.Conf.Cluster.Nodes {
		o.Nodes = append(o.Nodes, n.Address)
	}
	if env.Conf.Cluster.TLS != (config.TLS{}) {
		o.Fetch = func(ctx context.Context, node string, r clients.Request) (clients.List, error) {
			return peers().GetClients(ctx, node, g.Name, r)
		}
	}
	return clientwatch.New(o)
}

// bringsRoute reports whether the group's own routes or rules may lead to an address.
func bringsRoute(g config.Group, to netip.Addr) bool {
	return slices.ContainsFunc(g.Instances, func(in config.Instance) bool {
		leadsThere := func(r config.Route) bool { return r.Type == config.PlainRoute && r.To.Contains(to) }
		sharesNetwork := func(a config.Address) bool { return a.KeepPrefix && a.Prefix.Contains(to) }
		return len(in.Rules) > 0 || slices.ContainsFunc(in.Routes, leadsThere) ||
			slices.ContainsFunc(in.All(), sharesNetwork)
	})
}
