package wire

import (
	"context"
	"fmt"
	"sync"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/internal/drift"
)

// settingsSource answers a peer that asks for the settings of a server here.
func settingsSource(servers map[string]*daemon.Database) func(context.Context, string) (any, error) {
	return func(ctx context.Context, group string) (any, error) {
		if b, known := servers[group]; known {
			if server, can := b.Server.(database.Configurable); can {
				return server.Settings(ctx)
			}
		}
		return nil, fmt.Errorf("it has no database for group %s", group)
	}
}

// watchSettings has the status of each database report the drift between its servers.
func (w *Wiring) watchSettings(servers map[string]*daemon.Database, peers *transfer.Service) {
	ctx, cancel := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	for group, b := range servers {
		server, can := b.Server.(database.Configurable)
		if !can {
			continue
		}
		watcher := &drift.Watcher{Group: group, Self: w.Node}
		watcher.Ask = func(ctx context.Context, node string) (out []database.Setting, err error) {
			if node == watcher.Self {
				return server.Settings(ctx)
			}
			err = peers.GetSettings(ctx, node, group, &out)
			return out, err
		}
		for _, p := range b.Peers {
			if p.Node != w.Node {
				watcher.Peers = append(watcher.Peers, p.Node)
			}
		}
		if len(watcher.Peers) == len(b.Peers) { // this node is no member of the group
			continue
		}
		b.Drift = watcher.Problems
		watchers.Go(func() { watcher.Run(ctx) })
	}
	w.undo.OnStop("comparison of database settings", func() error { cancel(); watchers.Wait(); return nil })
}

// SettingsOf asks the daemon of another node for the settings of a group's server.
func SettingsOf(ctx context.Context, conf config.Config, self, node, group string) (out []database.Setting, err error) {
	peers, err := askerOf(conf, self)
	if err == nil {
		err = peers.GetSettings(ctx, node, group, &out)
	}
	return out, err
}

// askerOf asks other nodes in the name of this one.
func askerOf(conf config.Config, self string) (_ *transfer.Service, err error) {
	o := transfer.Options{Self: self, Peers: copyPorts(conf, self)}
	if conf.Cluster.TLS != (config.TLS{}) {
		if o.TLS, err = loadCertificate(ClusterTLS, conf.Cluster.TLS.For(self)); err != nil {
			return nil, err
		}
	}
	return transfer.New(o), nil
}
