package databases

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/durable"
	"github.com/solevip/solevip/internal/db/dbdriver"
	"github.com/solevip/solevip/internal/db/dbkind"
	"github.com/solevip/solevip/internal/db/drift"
	"github.com/solevip/solevip/internal/db/locate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// Builder builds a daemon's databases. Call ForGroup for each group, and then Serve.
type Builder struct {
	env     *startup.Env
	certs   *certs.Store
	servers map[string]server // by group
	peers   *transfer.Service // set by Serve, before any driver is used
}

// server is a group's driver, with the options that the daemon got for it.
type server struct {
	locate.Place
	err       error           // of the search for it
	driver    dbdriver.Driver // nil if it can't be used
	options   *daemon.Database
	inherited bool // despite err, it is managed where the previous daemon had it
}

// NewBuilder locates this node's servers, and puts their ports into the configuration.
func NewBuilder(env *startup.Env, store *certs.Store) *Builder {
	b := &Builder{env: env, certs: store, servers: map[string]server{}}
	for _, g := range env.Conf.Groups {
		if g.Database != nil && g.MayHold(env.Node) {
			at, err := Locate(g, locate.Query{Within: env.Conf.Timing.Beat}) // a busy systemd must not use up an inherited lease
			s := server{Place: at.Place, err: err}
			if err != nil && slices.Contains(daemon.Held(env.Paths.RunDir), g.Name) {
				s.Place = cmp.Or(locate.ReadRecord(recordOf(g)).Place, at.Place) // an inherited primary may be healthy
				s.inherited = s.Data != ""
			}
			b.servers[g.Name], g.Database.Port = s, cmp.Or(s.Port, g.Database.Port)
		}
	}
	return b
}

// ForGroup builds a group's database, or nil. With an error it has a stand-in for its server.
func (b *Builder) ForGroup(g config.Group, kernel *vip.Kernel) (*daemon.Database, error) {
	c := g.Database
	if c == nil {
		return nil, nil
	}
	s := b.servers[g.Name]
	kind, _ := dbkind.Lookup(c.Kind) // config has refused an unknown kind
	s.options = &daemon.Database{
		Product: kind.Title, Peers: serversOf(g), AloneAfter: c.Alone, Never: c.Never, DownAfter: c.DownAfter, CloseWithin: c.CloseWithin,
		Refuse: func() error { return kernel.Refuse(g.Name, c.Port) },
	}
	if r := c.RebuildCommand; r.Path != "" {
		s.options.Rebuild = &database.RestoreCommand{Path: r.Path, Args: r.Args, User: r.User}
	}
	if c.HoldAnswers {
		s.options.Guard = answerGuard{kernel, g.Name}
	}
	err := s.err
	if err == nil || s.inherited {
		s.driver, err = Driver(g, s.Place, b.env.Paths.RunDir, b.env.Log, accountOf(b.env.Conf, b.env.Node, g, func() (*transfer.Service, error) { return b.peers, nil }))
	}
	if err == nil && s.inherited {
		b.env.Degrade(problem.ServerNotFound, "the daemon goes on with the recorded database server of "+g.Name, s.err)
	}
	s.options.Server, s.err = s.driver, cmp.Or(s.err, err)
	if err = cmp.Or(err, b.env.Excluded().OfDatabase(g.Name)); err != nil {
		s.driver, s.options.Server = nil, unreachable{&database.LoginError{Message: err.Error(), NotFound: true}}
	} else {
		b.env.OnStop("database of "+g.Name, func() error { s.driver.Stop(); return nil })
	}
	b.servers[g.Name] = s
	return s.options, err
}

// Serve answers the other members at the copy port. If the port is taken, the daemon runs on
// without serving copies.
func (b *Builder) Serve(ctx context.Context) (_ daemon.Copies, err error) {
	if len(b.servers) == 0 {
		return nil, nil
	}
	o := b.transferOptions()
	self, _ := b.env.Conf.Node(b.env.Node)
	if files := b.env.Conf.Cluster.TLS; files != (config.TLS{}) {
		if o.TLS, err = certs.Load(certs.Cluster, b.certs.Files(certs.Cluster, files)); err != nil {
			return nil, err
		}
	}
	s := transfer.New(o)
	b.peers = s
	if b.watchSettings(s); o.TLS == nil {
		return s, nil // each request for a copy then fails, and names the missing keys
	}
	at := netip.AddrPortFrom(self.Address, b.env.Conf.Cluster.CopyPort)
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", at.String())
	if err != nil {
		b.env.Degrade(problem.CopiesNotServed, "other nodes can't take a base backup from "+b.env.Node, err)
		return s, nil
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(ln) }()
	b.env.OnStop("base backup server", func() error { err := s.Close(); return cmp.Or(err, <-done) })
	return s, nil
}

const noDatabase = "%s has no database for group %s"

// transferOptions answers the other members' requests from this node's servers.
func (b *Builder) transferOptions() transfer.Options {
	return transfer.Options{
		Self: b.env.Node, Peers: copyPorts(b.env.Conf, b.env.Node), Log: b.env.Log.With("component", "copies"),
		Send: func(ctx context.Context, group string, to io.Writer) error {
			if s := b.servers[group]; s.driver != nil {
				return s.driver.Send(ctx, to)
			}
			return fmt.Errorf(noDatabase, b.env.Node, group)
		},
		Origin: answer(b, dbdriver.Driver.Describe), Settings: answer(b, dbdriver.Driver.Settings), Contents: answer(b, dbdriver.Driver.Contents),
		Admit: func(ctx context.Context, group, node string, seen netip.Addr, m account.Message) (account.Message, error) {
			if s := b.servers[group]; s.driver != nil {
				return s.driver.Admit(ctx, node, seen, m)
			}
			return account.Message{}, fmt.Errorf(noDatabase, b.env.Node, group)
		},
	}
}

func answer[T any](b *Builder, ask func(dbdriver.Driver, context.Context) (T, error)) func(context.Context, string) (any, error) {
	return func(ctx context.Context, group string) (any, error) {
		if s := b.servers[group]; s.driver != nil {
			return ask(s.driver, ctx)
		}
		return nil, fmt.Errorf(noDatabase, b.env.Node, group)
	}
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

// Follow watches where each server is, until the cleanup.
func (b *Builder) Follow(reload func(context.Context)) {
	for name, s := range b.servers {
		g, _ := b.env.Conf.Group(name)
		b.env.Go("search for the database of "+name, func(ctx context.Context) { b.follow(ctx, g, s, reload) })
	}
}

// follow keeps the record current, and reloads when the server has moved or is found at last. Only
// a reload changes the driver, the guard's port and the members' addresses together.
func (b *Builder) follow(ctx context.Context, g config.Group, was server, reload func(context.Context)) {
	for pid, pause := 0, 2*time.Second; ctx.Err() == nil && (was.err != nil || g.Database.Control == ""); {
		if _, gone := os.Stat(fmt.Sprint("/proc/", pid)); gone != nil || was.err != nil || locate.ReadRecord(recordOf(g)).Place != was.Place { // a running server doesn't move
			now, err := Locate(g, locate.Query{Within: pause})
			if err == nil && was.err != nil {
				_, err = Driver(g, now.Place, "", b.env.Log, nil) // an unused driver needs no Stop
			}
			if err == nil && (was.err != nil || now.Place != was.Place) {
				b.env.Log.Info("found the database server in a new place, which needs a reload", "group", g.Name, "place", now.Place)
				reload(ctx)
				pause = min(2*pause, 30*time.Second)
			} else if pid = now.PID; err == nil && !Recorded(g, now) {
				text, _ := json.Marshal(now)
				_, _ = os.Mkdir(app.DefaultStateDir, 0o700), durable.WriteFile(recordOf(g), text) // the next round tries again
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}
