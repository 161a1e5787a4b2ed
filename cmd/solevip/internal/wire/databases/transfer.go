package databases

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/database/keycopy"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/problem"
)

// Serve answers the other members at the copy port, also in other protocols. If the port is taken,
// the daemon runs on, and serves copies once the port is free.
func (b *Builder) Serve(to *daemon.Options, others map[string]func(context.Context, *tls.Conn)) (_ daemon.Copies, err error) {
	if len(b.servers) == 0 {
		return nil, nil
	}
	o := b.transferOptions()
	o.Protocols = others
	self, _ := b.env.Conf.Node(b.env.Node)
	if files := b.env.Conf.Cluster.TLS; files != (config.TLS{}) {
		if o.TLS, err = certs.Load(certs.Cluster, b.certs.Files(certs.Cluster, files)); err != nil {
			return nil, err
		}
	}
	b.peers = transfer.New(o)
	b.watchSettings(b.peers)
	if o.TLS == nil {
		return b.peers, nil // each request for a copy then fails, and names the missing keys
	}
	at := netip.AddrPortFrom(self.Address, b.env.Conf.Cluster.CopyPort)
	start := startup.Listen(b.env, to, problem.CopiesNotServed, "other nodes can't take a base backup from "+b.env.Node, at.String())
	start(b.peers.Serve)
	b.env.OnStop("base backup server", b.peers.Close)
	return b.peers, nil
}

const noDatabase = "%s has no database for group %s"

// transferOptions answers the other members' requests from this node's servers.
func (b *Builder) transferOptions() transfer.Options {
	compared := comparisons{self: b.env.Node, driver: b.driverForMember, daemon: b.daemon.Load}
	return transfer.Options{
		Self: b.env.Node, Peers: copyPorts(b.env.Conf, b.env.Node), Log: b.env.Log.With("component", "copies"),
		Send: func(ctx context.Context, group string, to io.Writer) error {
			if s := b.servers[group]; s.driver != nil {
				return s.driver.Send(ctx, to)
			}
			return fmt.Errorf(noDatabase, b.env.Node, group)
		},
		Origin: answer(b, database.Driver.Describe), Settings: answer(b, database.Driver.Settings), Contents: answer(b, database.Driver.Contents),
		Keys: b.sendKeys, Clients: b.sendClients, Source: compared.openSource, Verify: compared.verifyReplica,
		Logins: func(ctx context.Context, group string) (any, error) {
			if s := b.servers[group]; s.driver != nil {
				return loginFacts(ctx, s.driver, vipsOf(b.env.Conf, group))
			}
			return nil, fmt.Errorf(noDatabase, b.env.Node, group)
		},
		Admit: func(ctx context.Context, group, node string, seen netip.Addr, m account.Message) (account.Message, error) {
			if s := b.servers[group]; s.driver != nil {
				return s.driver.Admit(ctx, node, seen, m)
			}
			return account.Message{}, fmt.Errorf(noDatabase, b.env.Node, group)
		},
	}
}

func answer[T any](b *Builder, ask func(database.Driver, context.Context) (T, error)) func(context.Context, string) (any, error) {
	return func(ctx context.Context, group string) (any, error) {
		if s := b.servers[group]; s.driver != nil {
			return ask(s.driver, ctx)
		}
		return nil, fmt.Errorf(noDatabase, b.env.Node, group)
	}
}

// keyCopy returns the function that the keeper calls after a rebuild, or nil.
func (b *Builder) keyCopy(g config.Group, server keycopy.Server) func(context.Context, string) error {
	if !copiesKeys(b.env.Conf, g) {
		return nil
	}
	return func(ctx context.Context, primary string) error {
		copied, err := copierOf(b.peers, primary, g.Name, server).Run(ctx)
		if !copied.IsEmpty() {
			b.env.Log.Info("copied the primary's generated files", "group", g.Name, "files", copied.String())
		}
		return err
	}
}

// driverForMember returns a group's driver for a request that only members of that group may make.
func (b *Builder) driverForMember(group, node string) (database.Driver, error) {
	s := b.servers[group]
	if s.driver == nil {
		return nil, fmt.Errorf(noDatabase, b.env.Node, group)
	}
	if !slices.ContainsFunc(s.options.Peers, func(p dbstate.Peer) bool { return p.Node == node }) {
		return nil, fmt.Errorf("%s is not a member of group %s", node, group)
	}
	return s.driver, nil
}

// sendKeys answers a member of the group, and no other node.
func (b *Builder) sendKeys(ctx context.Context, group, node string) (any, error) {
	driver, err := b.driverForMember(group, node)
	if err != nil {
		return nil, err
	}
	b.env.Log.Info("sending the server's generated certificate and keys", "group", group, "to", node)
	return keycopy.Collect(ctx, driver)
}

// sendClients answers a member of the group, and no other node.
func (b *Builder) sendClients(ctx context.Context, group, node string, r clients.Request) (clients.List, error) {
	if _, err := b.driverForMember(group, node); err != nil {
		return clients.List{}, err
	}
	return b.servers[group].options.Clients.Answer(ctx, r)
}

// watchSettings compares each server's settings with the other members', for the status.
func (b *Builder) watchSettings(peers *transfer.Service) {
	for group, s := range b.servers {
		watcher := &drift.Watcher{Group: group, Self: b.env.Node}
		watcher.Ask = func(ctx context.Context, node string) (out []database.Setting, err error) {
			if node == watcher.Self {
				return s.driver.Settings(ctx)
			}
			err = peers.GetSettings(ctx, node, group, &out)
			return out, err
		}
		for _, p := range s.options.Peers {
			if p.Node != b.env.Node {
				watcher.Peers = append(watcher.Peers, p.Node)
			}
		}
		if s.driver != nil {
			s.options.Drift = watcher.Problems
			b.env.Go("comparison of database settings", watcher.Run)
		}
	}
}

// ContentsOf asks the daemon of another node which databases a group's server has.
func ContentsOf(ctx context.Context, conf config.Config, self, node, group string) (out []database.Content, err error) {
	peers, err := peerClient(conf, self)
	if err == nil {
		err = peers.GetContents(ctx, node, group, &out)
	}
	return out, err
}

// SettingsOf asks the daemon of another node for the settings of a group's server.
func SettingsOf(ctx context.Context, conf config.Config, self, node, group string) (out []database.Setting, err error) {
	peers, err := peerClient(conf, self)
	if err == nil {
		err = peers.GetSettings(ctx, node, group, &out)
	}
	return out, err
}

// CheckVersions refuses a copy from a primary whose data this node's server can't use. If a version is
// unknown, it is left to the driver, which checks the beginning of the copy.
func CheckVersions(ctx context.Context, conf config.Config, self, primary string, g config.Group,
	server database.Installer) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	own, _ := server.Settings(ctx)
	theirs, _ := SettingsOf(ctx, conf, self, primary, g.Name)
	kind, _ := dbkind.Lookup(g.Database.Kind)
	err := drift.CheckCopy(drift.Server{Settings: theirs}.Version(), drift.Server{Settings: own}.Version(), kind.UpgradesData)
	if err != nil {
		return fmt.Errorf(`%w; see "A major upgrade" in docs/database-operation.md`, err)
	}
	return nil
}

// peerClient returns a client for the other members' copy ports.
func peerClient(conf config.Config, self string) (_ *transfer.Service, err error) {
	o := transfer.Options{Self: self, Peers: copyPorts(conf, self)}
	if conf.Cluster.TLS != (config.TLS{}) {
		if o.TLS, err = certs.Load(certs.Cluster, conf.Cluster.TLS.For(self)); err != nil {
			return nil, err
		}
	}
	return transfer.New(o), nil
}

// copyPorts maps the other members to the addresses at which they serve copies.
func copyPorts(conf config.Config, self string) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	for _, n := range conf.Cluster.Nodes {
		if n.Name != self && n.Role != config.Arbiter && n.Address.IsValid() {
			out[n.Name] = netip.AddrPortFrom(n.Address, conf.Cluster.CopyPort)
		}
	}
	return out
}
