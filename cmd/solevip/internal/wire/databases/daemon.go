package databases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/internal/db/dbdriver"
	"github.com/solevip/solevip/internal/db/dbkind"
	"github.com/solevip/solevip/internal/db/drift"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// Builder builds a daemon's databases. Call ForGroup for each group, and then Serve.
type Builder struct {
	env     *startup.Env
	certs   *certs.Store
	kernel  *vip.Kernel
	servers map[string]server                // by group
	peers   atomic.Pointer[transfer.Service] // set by Serve, after the drivers that use it
}

// server is a group's driver, with the options that the daemon got for it.
type server struct {
	driver  dbdriver.Driver
	options *daemon.Database
}

// NewBuilder returns a builder without databases. kernel is nil on an arbiter.
func NewBuilder(env *startup.Env, store *certs.Store, kernel *vip.Kernel) *Builder {
	return &Builder{env: env, certs: store, kernel: kernel, servers: map[string]server{}}
}

// ForGroup builds a group's database. It returns nil for a group without one.
func (b *Builder) ForGroup(g config.Group) (*daemon.Database, error) {
	c := g.Database
	if c == nil {
		return nil, nil
	}
	s, err := Driver(g, b.env.Paths.RunDir, b.env.Log, accountOf(b.env.Conf, b.env.Node, g, b.members))
	if err != nil {
		return nil, fmt.Errorf("database of %s: %w", g.Name, err)
	}
	b.env.OnStop("database of "+g.Name, func() error { s.Stop(); return nil })
	kind, _ := dbkind.Lookup(c.Kind) // Driver has refused an unknown kind
	db := &daemon.Database{
		Product: kind.Title,
		Server:  s, Peers: serversOf(g), AloneAfter: c.Alone, Never: c.Never, DownAfter: c.DownAfter, CloseWithin: c.CloseWithin,
		Guard: b.guardOf(g), Refuse: func() error { return b.kernel.Refuse(g.Name, c.Port) }, Rebuild: rebuildOf(c.RebuildCommand),
	}
	b.servers[g.Name] = server{s, db}
	return db, nil
}

func rebuildOf(c config.RebuildCommand) *database.RestoreCommand {
	if c.Path == "" {
		return nil
	}
	return &database.RestoreCommand{Path: c.Path, Args: c.Args, User: c.User}
}

func (b *Builder) members() (*transfer.Service, error) {
	if s := b.peers.Load(); s != nil {
		return s, nil
	}
	return nil, errors.New("the daemon has not started yet")
}

// Serve answers the other members at the copy port. If the port is taken, the daemon runs on
// without serving copies.
func (b *Builder) Serve(ctx context.Context) (daemon.Copies, error) {
	if len(b.servers) == 0 {
		return nil, nil
	}
	o := b.transferOptions()
	self, _ := b.env.Conf.Node(b.env.Node)
	if b.env.Conf.Cluster.TLS == (config.TLS{}) {
		s := transfer.New(o)
		b.watchSettings(s)
		return s, nil // each request for a copy then fails, and names the missing keys
	}
	var err error
	if o.TLS, err = certs.Load(certs.Cluster, b.certs.Files(certs.Cluster, b.env.Conf.Cluster.TLS)); err != nil {
		return nil, err
	}
	s := transfer.New(o)
	b.peers.Store(s)
	b.watchSettings(s)
	at := netip.AddrPortFrom(self.Address, b.env.Conf.Cluster.CopyPort)
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", at.String())
	if err != nil {
		b.env.Degrade(problem.CopiesNotServed, "other nodes can't take a base backup from "+b.env.Node, err)
		return s, nil
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(ln) }()
	b.env.OnStop("base backup server", func() error {
		err := s.Close()
		if served := <-done; err == nil {
			err = served
		}
		return err
	})
	return s, nil
}

// transferOptions answers the other members' requests from this node's servers.
func (b *Builder) transferOptions() transfer.Options {
	missing := func(who, group string) error { return fmt.Errorf("%s has no database for group %s", who, group) }
	return transfer.Options{
		Self: b.env.Node, Peers: copyPorts(b.env.Conf, b.env.Node), Log: b.env.Log.With("component", "copies"),
		Send: func(ctx context.Context, group string, to io.Writer) error {
			if s, known := b.servers[group]; known {
				return s.driver.Send(ctx, to)
			}
			return missing(b.env.Node, group)
		},
		Origin: func(ctx context.Context, group string) (any, error) {
			if s, known := b.servers[group]; known {
				return s.driver.Describe(ctx)
			}
			return nil, missing(b.env.Node, group)
		},
		Settings: func(ctx context.Context, group string) (any, error) {
			if s, known := b.servers[group]; known {
				return s.driver.Settings(ctx)
			}
			return nil, missing("it", group)
		},
		Contents: func(ctx context.Context, group string) (any, error) {
			if s, known := b.servers[group]; known {
				return s.driver.Contents(ctx)
			}
			return nil, missing("it", group)
		},
		Admit: func(ctx context.Context, group, node string, seen netip.Addr, m account.Message) (account.Message, error) {
			if s, known := b.servers[group]; known {
				return s.driver.Admit(ctx, node, seen, m)
			}
			return account.Message{}, missing("it", group)
		},
	}
}

// watchSettings compares each server's settings with the other members', for the status.
func (b *Builder) watchSettings(peers *transfer.Service) {
	ctx, cancel := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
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
		if len(watcher.Peers) == len(s.options.Peers) { // this node is no member of the group
			continue
		}
		s.options.Drift = watcher.Problems
		watchers.Go(func() { watcher.Run(ctx) })
	}
	b.env.OnStop("comparison of database settings", func() error { cancel(); watchers.Wait(); return nil })
}

// guardOf returns nil for a group whose answers are never held back.
func (b *Builder) guardOf(g config.Group) database.Guard {
	if !g.Database.HoldAnswers {
		return nil
	}
	return answerGuard{b.kernel, g.Name}
}

// answerGuard is the kernel's guard for one group.
type answerGuard struct {
	kernel *vip.Kernel
	group  string
}

func (a answerGuard) Hold() error    { return a.kernel.Hold(a.group) }
func (a answerGuard) Release() error { return a.kernel.Release(a.group) }
func (a answerGuard) Discard() error { return a.kernel.Discard(a.group) }
func (a answerGuard) Holds() bool    { return a.kernel.Holds(a.group) }

func (a answerGuard) HoldOnly(ports []uint16, until time.Duration) error {
	return a.kernel.HoldOnly(a.group, ports, until)
}
