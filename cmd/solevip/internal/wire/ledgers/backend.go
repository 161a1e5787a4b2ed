// Package ledgers connects a node to the ledger that its configuration names: embedded Raft, etcd,
// or remote arbiters. It opens no ledger that the state directory doesn't belong to; package
// lineage decides that.
package ledgers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/raftnode"
)

// backend translates the configuration for whichever backend it names.
type backend struct {
	env       *startup.Env
	certs     *certs.Store
	protocols raftnode.Protocols // share the port of the embedded Raft
}

// offlineBackend has a store of its own, so its certificates don't appear in a daemon's status.
func offlineBackend(env *startup.Env) *backend {
	env = env.Quiet()
	return &backend{env: env, certs: certs.NewStore(env)}
}

// open starts the configured backend. left is the id of an embedded ledger that this node has left.
// fail ends the daemon if the embedded ledger fails for good.
func (b *backend) open(ctx context.Context, left string, fail context.CancelCauseFunc) (daemon.Arbiter, error) {
	switch {
	case b.env.Conf.Ledger.Etcd != nil:
		return b.openEtcd(ctx)
	case len(b.env.Conf.Ledger.Arbiters) > 0:
		return b.openRemote()
	}
	return b.openRaft(ctx, left, fail)
}

// raftOptions returns the options of the embedded Raft.
func (b *backend) raftOptions() (raftnode.Options, error) {
	o := raftnode.Options{
		Self: b.env.Node, Cluster: b.env.Conf.Cluster.Name, Dir: b.env.Paths.StateDir, Insecure: b.env.Conf.Cluster.Insecure,
		TTL: b.env.Conf.Timing.TTL, Heartbeat: b.env.Conf.Timing.Heartbeat,
	}
	for _, n := range b.env.Conf.Cluster.Nodes {
		o.Peers = append(o.Peers, raftnode.Peer{
			Name: n.Name, Address: netip.AddrPortFrom(n.Address, b.env.Conf.Cluster.Port).String(), Arbiter: n.Role == config.Arbiter,
			Distant: slices.ContainsFunc(b.env.Conf.Groups, func(g config.Group) bool { return slices.Contains(b.env.Conf.Async(g), n.Name) }),
		})
	}
	if !o.Insecure {
		var err error
		if o.TLS, err = b.certs.Load(certs.Cluster, b.env.Conf.Cluster.TLS); err != nil {
			return o, hint.With(err, "make the files with solevip cert init and solevip cert issue "+b.env.Node)
		}
	}
	return o, nil
}

// openRaft starts the embedded Raft.
func (b *backend) openRaft(ctx context.Context, left string, fail context.CancelCauseFunc) (daemon.Arbiter, error) {
	o, err := b.raftOptions()
	if err != nil {
		return nil, err
	}
	o.Log, o.Left, o.Protocols = b.env.Log.With("component", "ledger"), left, b.protocols
	n, err := raftnode.Start(ctx, o)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		self, _ := b.env.Conf.Node(b.env.Node)
		return nil, hint.With(fmt.Errorf("%v is the address of %s, and isn't on this machine", self.Address, b.env.Node),
			"is this another node? Then name it with --node or SOLEVIP_NODE; else bring the address up")
	}
	if err != nil {
		return nil, err
	}
	b.env.OnStop("ledger", n.Close)
	go func() { // ends with the process, or with the ledger's failure
		if err, ok := <-n.Failed(); ok {
			fail(app.Fatal{Err: fmt.Errorf("ledger: %w", err)})
		}
	}()
	return raftLedger{n}, nil
}

func (b *backend) etcdOptions() etcd.Options {
	c := b.env.Conf.Ledger.Etcd
	o := etcd.Options{
		Self: b.env.Node, Cluster: b.env.Conf.Cluster.Name, Endpoints: c.Endpoints, Prefix: c.Prefix, User: c.Username,
		Password: c.Password.Reveal(), Dir: b.env.Paths.StateDir, TTL: b.env.Conf.Timing.TTL, Log: b.env.Log.With("component", "ledger"),
		Dedicated: c.Dedicated, Quota: int64(c.QuotaMiB) << 20, NodeAt: newNodeIndex(b.env.Conf, b.env.Node).nodeAt,
	}
	o.Insecure = c.Insecure || b.env.Conf.Cluster.Insecure
	if c.PasswordFile != "" {
		o.ReadPassword = c.ReadPassword
	}
	if t := b.certs.Files(certs.Etcd, c.TLS); t.CA != "" {
		o.TLS = &etcd.TLS{CA: t.CA, Cert: t.Cert, Key: t.Key}
		if t.Cert != "" {
			b.certs.WatchEtcd(t)
		}
	}
	return o
}

// openEtcd opens the ledger on etcd.
func (b *backend) openEtcd(ctx context.Context) (daemon.Arbiter, error) {
	o := b.etcdOptions()
	o.InUseFile, o.Inherit = filepath.Join(b.env.Paths.RunDir, "in-force.etcd.json"), b.env.HasPredecessor()
	l, err := etcd.Open(ctx, o)
	if err != nil {
		return nil, hint.With(fmt.Errorf("ledger: %w", err), "see ledger.etcd in the configuration")
	}
	b.env.OnStop("ledger", l.Close)
	return etcdLedger{l}, nil
}

func (b *backend) remoteOptions() (remote.Options, error) {
	own, err := b.certs.Load(certs.Ledger, b.env.Conf.Ledger.TLS)
	if err != nil {
		return remote.Options{}, hint.With(fmt.Errorf("ledger: %w", err),
			fmt.Sprintf("the operator of the arbiters makes the files with solevip cert issue --cluster %s %s", b.env.Conf.Cluster.Name, b.env.Node))
	}
	return remote.Options{
		Cluster: b.env.Conf.Cluster.Name, Node: b.env.Node, Arbiters: b.env.Conf.Ledger.Arbiters, TLS: own, TTL: b.env.Conf.Timing.TTL,
		Dir: b.env.Paths.StateDir, Log: b.env.Log.With("component", "ledger"), NodeAt: newNodeIndex(b.env.Conf, b.env.Node).nodeAt,
	}, nil
}

// openRemote opens the ledger at shared arbiters.
func (b *backend) openRemote() (daemon.Arbiter, error) {
	o, err := b.remoteOptions()
	if err != nil {
		return nil, err
	}
	l, err := remote.Open(o)
	if err != nil {
		return nil, hint.With(err, "see ledger.arbiters and ledger.tls in the configuration")
	}
	b.env.OnStop("ledger", l.Close)
	return remoteLedger{l}, nil
}
