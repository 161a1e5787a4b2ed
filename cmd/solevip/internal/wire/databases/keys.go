package databases

import (
	"context"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/keycopy"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/transfer"
)

// usesOwnCA reports whether replication relies on files of the operator's. These may name each
// member's present certificate, so solevip then copies none.
func usesOwnCA(g config.Group) bool {
	t := g.Database.ReplicationTLS
	return t != nil && (account.Mode(t.Mode) == account.VerifyCA || account.Mode(t.Mode) == account.VerifyFull ||
		t.CAFile != "" || t.CertFile != "")
}

// makesCertificates reports whether db init makes a certificate for a server that has none.
func makesCertificates(g config.Group) bool {
	t := g.Database.ReplicationTLS
	return t == nil || account.Mode(t.Mode) == account.Automatic
}

func copiesKeys(conf config.Config, g config.Group) bool {
	return conf.Cluster.TLS != (config.TLS{}) && !usesOwnCA(g)
}

func copierOf(peers *transfer.Service, primary, group string, server keycopy.Server) keycopy.Copier {
	return keycopy.Copier{
		Server: server, Primary: primary,
		Facts: func(ctx context.Context) (f logincheck.Facts, err error) {
			err = peers.GetLogins(ctx, primary, group, &f)
			return f, err
		},
		Bundle: func(ctx context.Context) (b keycopy.Bundle, err error) {
			err = peers.GetKeys(ctx, primary, group, &b)
			return b, err
		},
	}
}

// PlanKeys returns the step of db init that gives a replica the primary's generated files, if any.
func PlanKeys(ctx context.Context, conf config.Config, p database.Plan, primary string, g config.Group,
	server keycopy.Server) ([]database.Step, error) {
	peers, err := peerClient(conf, p.Node)
	if err != nil || !copiesKeys(conf, g) {
		return nil, err
	}
	return copierOf(peers, primary, g.Name, server).Plan(ctx, p.Replaced, makesCertificates(g))
}
