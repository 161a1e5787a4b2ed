// Package databases builds the driver of each group's database, and the service by which members
// exchange copies, settings, accounts and checksums. It knows no kind of database.
package databases

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbdriver"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/transfer"
)

// LocalDriver returns the driver of a group's server, for a command that asks no other daemon.
func LocalDriver(g config.Group, runDir string, log *slog.Logger) (database.Driver, error) {
	return localDriver(g, runDir, log, reportsNothing)
}

// DetachDriver is [LocalDriver], but asks the other members for their servers' certificates, because
// a detach may have to connect a replica.
func DetachDriver(conf config.Config, self string, g config.Group, runDir string) (database.Driver, error) {
	return localDriver(g, runDir, slog.New(slog.DiscardHandler), AccountOf(conf, self, g).Logins)
}

// reportsNothing leaves a command with the certificates that the daemon has pinned. A check of the
// server may log in at its primary, and a driver that can't ask at all would verify nothing.
func reportsNothing(context.Context, string) (logincheck.Facts, error) {
	return logincheck.Facts{}, errors.New("this command asks no other node")
}

func localDriver(g config.Group, runDir string, log *slog.Logger,
	logins func(context.Context, string) (logincheck.Facts, error)) (database.Driver, error) {
	at, err := Locate(g, locate.Query{})
	if err != nil {
		return nil, err
	}
	g.Database.Port = at.Port
	members := AccountOf(config.Config{}, "", g)
	members.Logins = logins
	return Driver(g, at.Place, runDir, log, members)
}

// Driver returns the driver of a group's server, with a way to reach the other members.
func Driver(g config.Group, at locate.Place, runDir string, log *slog.Logger, members *account.Options) (database.Driver, error) {
	b := g.Database
	return dbdriver.New(b.Kind, dbdriver.Options{
		Place: at, Control: b.Control, User: b.Username, Password: b.Password.Reveal(), Account: members, HasBackup: b.RebuildCommand.Path != "",
		VerifyPort: b.PortOmitted && b.Control == "",
		Unfenced:   g.FailsOverUnfenced(),
		RoleFile:   filepath.Join(runDir, g.Name+".server"),
		Log:        log.With("component", b.Kind, "group", g.Name),
	})
}

// serversOf are the servers of the group's members, highest priority first.
func serversOf(g config.Group) []dbstate.Peer {
	var out []dbstate.Peer
	for _, m := range g.Members {
		out = append(out, dbstate.Peer{Node: m, Address: netip.AddrPortFrom(g.Database.Addresses[m], g.Database.Port)})
	}
	slices.SortStableFunc(out, func(a, b dbstate.Peer) int { return cmp.Compare(g.Priority[b.Node], g.Priority[a.Node]) })
	return out
}

// AccountOf returns the options of a group's replication account, for a command on the node self.
func AccountOf(conf config.Config, self string, g config.Group) *account.Options {
	return accountOf(conf, self, g, func() (*transfer.Service, error) { return peerClient(conf, self) })
}

func accountOf(conf config.Config, self string, g config.Group, peers func() (*transfer.Service, error)) *account.Options {
	o := &account.Options{Self: self, Members: serversOf(g), VIPs: vipsOf(conf, g.Name)}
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
	o.Logins = func(ctx context.Context, node string) (facts logincheck.Facts, err error) {
		s, err := peers()
		if err == nil {
			err = s.GetLogins(ctx, node, g.Name, &facts)
		}
		return facts, err
	}
	return o
}
