package wire

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/transfer"
)

// AccountOf is how a command on a node reaches the other members of a group.
func AccountOf(conf config.Config, self string, g config.Group) *account.Options {
	return accountOf(conf, self, g, func() (*transfer.Service, error) { return askerOf(conf, self) })
}

func (w *Wiring) members() (*transfer.Service, error) {
	if s := w.peers.Load(); s != nil {
		return s, nil
	}
	return nil, errors.New("the daemon has not started yet")
}

func accountOf(conf config.Config, self string, g config.Group, peers func() (*transfer.Service, error)) *account.Options {
	o := &account.Options{Self: self, Members: serversOf(g)}
	if t := g.Database.ReplicationTLS; t != nil {
		o.TLS = account.TLS{Mode: account.Mode(t.Mode), CA: t.CAFile, Cert: t.CertFile, Key: t.KeyFile}
	}
	if conf.Cluster.TLS == (config.TLS{}) {
		return o
	}
	o.Exchange = func(ctx context.Context, node string, m account.Message) (account.Message, error) {
		s, err := peers()
		if err != nil {
			return account.Message{}, err
		}
		return s.Exchange(ctx, node, g.Name, m)
	}
	return o
}

// admitter answers a member that asks to be admitted at a server here.
func admitter(servers map[string]*daemon.Database) func(context.Context, string, string, netip.Addr, account.Message) (account.Message, error) {
	return func(ctx context.Context, group, node string, seen netip.Addr, m account.Message) (account.Message, error) {
		if b, known := servers[group]; known {
			if server, can := b.Server.(account.Admitter); can {
				return server.Admit(ctx, node, seen, m)
			}
		}
		return account.Message{}, fmt.Errorf("it has no database for group %s", group)
	}
}
