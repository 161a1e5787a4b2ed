package databases

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/database/verify"
)

// Attach lets the other members have this node's replicas compared.
func (b *Builder) Attach(d *daemon.Daemon) { b.daemon.Store(d) }

// setVerification connects a group's comparisons to the other members, which needs the cluster's TLS.
func (b *Builder) setVerification(o *daemon.Database, g config.Group) {
	o.BackgroundVerify = g.Database.VerifyInBackground
	if b.env.Conf.Cluster.TLS == (config.TLS{}) {
		return
	}
	o.Remote = func(node string) verify.Source { return b.peers.Source(node, g.Name) }
	o.VerifyOn = func(ctx context.Context, node string, r verify.Request, p transfer.Progress) (verify.Result, error) {
		return b.peers.Verify(ctx, node, g.Name, r, p)
	}
}

// sourceFor returns the reader of a group's server for a member of that group, and for no other node.
func (b *Builder) sourceFor(group, node string) (verify.Source, error) {
	driver, err := b.driverForMember(group, node)
	if err != nil {
		return nil, err
	}
	return driver.Source(), nil
}

// verifyFor compares this node's replica for a member of its group, and for no other node.
func (b *Builder) verifyFor(
	ctx context.Context, group, node string, r verify.Request, progress transfer.Progress,
) (verify.Result, error) {
	if _, err := b.driverForMember(group, node); err != nil {
		return verify.Result{}, err
	}
	d := b.daemon.Load()
	if d == nil {
		return verify.Result{}, fmt.Errorf("solevip on %s is still starting", b.env.Node)
	}
	return d.VerifyReplica(ctx, group, r, progress)
}
