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
		s.options.Guard = answerGuard{kernel: kernel, group: g.Name}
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
		s.driver, s.options.Server = nil, unreachable{why: &database.LoginError{Message: err.Error(), NotFound: true}}
	} else {
		b.env.OnStop("database of "+g.Name, func() error { s.driver.Stop(); return nil })
	}
	b.servers[g.Name] = s
	return s.options, err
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
	b.peers = transfer.New(o)
	b.watchSettings(b.peers)
	if o.TLS == nil {
		return b.peers, nil // each request for a copy then fails, and names the missing keys
	}
	at := netip.AddrPortFrom(self.Address, b.env.Conf.Cluster.CopyPort)
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", at.String())
	if err != nil {
		b.env.Degrade(problem.CopiesNotServed, "other nodes can't take a base backup from "+b.env.Node, err)
		return b.peers, nil
	}
	done := make(chan error, 1)
	go func() { done <- b.peers.Serve(ln) }()
	b.env.OnStop("base backup server", func() error { err := b.peers.Close(); return cmp.Or(err, <-done) })
	return b.peers, nil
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

const firstPause, longestPause = 2 * time.Second, 30 * time.Second // between two searches

// recordOf ignores --state-dir, because the commands in the server's unit don't know it.
func recordOf(g config.Group) string { return app.DefaultStateDir + "/server-" + g.Name + ".json" }

// Locate finds a group's server on this node. It completes the query from the configuration.
func Locate(g config.Group, q locate.Query) (locate.Found, error) {
	b := g.Database
	q.Keys, q.Group, q.Record = locate.Place{Unit: b.Unit, Data: b.Data, Socket: b.Socket, Port: b.Port}, g.Name, recordOf(g)
	q.NoSystemd = b.Control != ""
	if b.PortOmitted && !q.NoSystemd {
		q.Keys.Port = 0
	}
	if _, err := os.ReadFile(b.PasswordFile); err != nil && b.PasswordFile != "" && b.Password.Reveal() == "" {
		return locate.Found{}, fmt.Errorf("database.password_file: %w", err)
	}
	return dbdriver.Locators[b.Kind].Find(q)
}

// Recorded reports whether the daemon has recorded a running server, and so manages that one.
func Recorded(g config.Group, f locate.Found) bool {
	return f.PID == 0 || locate.ReadRecord(recordOf(g)).Place == f.Place
}

// record stores the place of a running server. After a failure, the next search tries again.
func record(g config.Group, f locate.Found) {
	text, _ := json.Marshal(f)
	_ = os.Mkdir(app.DefaultStateDir, 0o700)
	_ = durable.WriteFile(recordOf(g), text)
}

// Follow watches where each server is, until the cleanup.
func (b *Builder) Follow(reload func(context.Context)) {
	for name, s := range b.servers {
		g, _ := b.env.Conf.Group(name)
		if s.err != nil || g.Database.Control == "" {
			b.env.Go("search for the database of "+name, func(ctx context.Context) { b.follow(ctx, g, s, reload) })
		}
	}
}

// follow keeps the record current, and reloads when the server has moved or is found at last. Only
// a reload changes the driver, the guard's port and the members' addresses together.
func (b *Builder) follow(ctx context.Context, g config.Group, was server, reload func(context.Context)) {
	for pid, pause := 0, firstPause; ctx.Err() == nil; {
		if was.mayHaveMoved(g, pid) {
			if now, err := b.search(g, was, pause); err == nil && (was.err != nil || now.Place != was.Place) {
				b.env.Log.Info("found the database server in a new place, which needs a reload", "group", g.Name, "place", now.Place)
				reload(ctx)
				pause = min(2*pause, longestPause)
			} else {
				pid = now.PID
				if err == nil && !Recorded(g, now) {
					record(g, now)
				}
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// mayHaveMoved is false while the process of a recorded server runs.
func (s server) mayHaveMoved(g config.Group, pid int) bool {
	_, gone := os.Stat(fmt.Sprint("/proc/", pid))
	return gone != nil || s.err != nil || locate.ReadRecord(recordOf(g)).Place != s.Place
}

// search locates a server again. A lost one counts as found only if its driver can be built.
func (b *Builder) search(g config.Group, was server, within time.Duration) (locate.Found, error) {
	now, err := Locate(g, locate.Query{Within: within})
	if err == nil && was.err != nil {
		_, err = Driver(g, now.Place, "", b.env.Log, nil) // an unused driver needs no Stop
	}
	return now, err
}
