// Package clients connects the kernel to the lists of the VIPs' connections, and chooses the port over
// which the members exchange those. Package clientlist has the protocol.
package clients

import (
	"context"
	"crypto/tls"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/arbiter/promise"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/failsafe"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vip/clientlist"
)

// Protocols serve the connections that select their ALPN name.
type Protocols = map[string]func(context.Context, *tls.Conn)

// Ports says what each of the node's ports must serve.
type Ports struct{ Cluster, Copies Protocols }

// Start keeps the lists until the cleanup, if the node may hold a protected VIP. Without an
// authenticated link it only releases the node's own former clients.
func Start(env *startup.Env, store *certs.Store, kernel *vip.Clients) (ports Ports) {
	conf := env.Conf
	hasVIP := func(g config.Group) bool {
		return g.Protection != config.ProtectVRRP && g.MayHold(env.Node) && len(g.Instances) > 0
	}
	if !slices.ContainsFunc(conf.Groups, hasVIP) {
		return ports
	}
	o := clientlist.Options{
		Kernel: adapter{kernel}, TTL: conf.Timing.TTL, File: filepath.Join(env.Paths.RunDir, "clients.json"),
		Log: env.Log.With("component", "clients"),
	}
	link, port := chooseLink(env, store, &ports)
	if port != nil {
		o.Link, o.Successors = link, slices.DeleteFunc(conf.Successors(env.Node), func(node string) bool {
			return !slices.ContainsFunc(conf.Groups, func(g config.Group) bool { return hasVIP(g) && g.MayHold(node) })
		})
	}
	k := clientlist.New(o)
	kernel.Observe(observer{k})
	env.Go("lists of connections", k.Run)
	env.OnStop("reports of waiting clients", func() error {
		if env.Stopped() { // a reload must not wait
			k.Linger()
		}
		return nil
	})
	if port != nil {
		*port = Protocols{clientlist.Protocol: func(ctx context.Context, c *tls.Conn) { link.Serve(ctx, k, c) }}
	}
	return ports
}

// chooseLink selects a port that is open anyway, or nil. The ports' owners report unusable certificates.
func chooseLink(env *startup.Env, store *certs.Store, ports *Ports) (link clientlist.TLSLink, port *Protocols) {
	conf := env.Conf
	embedded := conf.Ledger.Etcd == nil && len(conf.Ledger.Arbiters) == 0
	hasDatabase := slices.ContainsFunc(conf.Groups, func(g config.Group) bool { return g.Database != nil && g.MayHold(env.Node) })
	var err error
	switch hasTLS := conf.Cluster.TLS != (config.TLS{}); {
	case conf.Ledger.Failsafe || embedded && hasTLS && !conf.Cluster.Insecure:
		link.TLS, err = failsafe.Certificates(conf, env.Node, store)
		link.Peers, link.Other, port = failsafe.Members(conf, env.Node, conf.Cluster.Port), promise.Protocol, &ports.Cluster
	case hasDatabase && hasTLS:
		link.TLS, err = certs.Load(certs.Cluster, store.Files(certs.Cluster, conf.Cluster.TLS))
		link.Peers, link.Other, port = failsafe.Members(conf, env.Node, conf.Cluster.CopyPort), "http/1.1", &ports.Copies
	}
	if link.Cluster = conf.Cluster.Name; err != nil {
		return link, nil
	}
	return link, port
}

// adapter is the kernel as the lists need it.
type adapter struct{ *vip.Clients }

func (a adapter) Connections(each func(clientlist.Connection)) (bool, error) {
	return a.Clients.Connections(func(c vip.Connection) { each(clientlist.Connection(c)) })
}

func (a adapter) Tickle(all []clientlist.Connection) error {
	converted := make([]vip.Connection, len(all))
	for i, c := range all {
		converted[i] = vip.Connection(c)
	}
	return a.Clients.Tickle(converted)
}

// observer passes the kernel's events to the lists.
type observer struct{ *clientlist.Keeper }

func (o observer) Waiting(c vip.Connection) { o.Keeper.Waiting(clientlist.Connection(c)) }

func (o observer) Expected(vips []netip.Addr) (all []vip.Connection) {
	for _, c := range o.Keeper.Expected(vips) {
		all = append(all, vip.Connection(c))
	}
	return all
}

func (o observer) Stranded(c vip.Connection) bool { return o.Keeper.Stranded(clientlist.Connection(c)) }
