package databases

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/listening"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/probing"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/database/vipprobe"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip"
)

// Builder builds a daemon's databases. Call ForGroup for each group, and then Serve.
type Builder struct {
	env     *startup.Env
	certs   *certs.Store
	servers map[string]server             // by group
	peers   *transfer.Service             // set by Serve, before any driver is used
	daemon  atomic.Pointer[daemon.Daemon] // set by Attach
}

// server is a group's driver, with the options that the daemon got for it.
type server struct {
	locate.Place
	err       error           // of the search for it
	driver    database.Driver // nil if it can't be used
	options   *daemon.Database
	found     locate.Found // the search's own result
	inherited bool         // despite err, it is managed where the previous daemon had it

	keptPassword bool // the daemon logs in with the previous process's password
}

// NewBuilder locates this node's servers, and puts their ports into the configuration.
func NewBuilder(env *startup.Env, store *certs.Store) *Builder {
	b := &Builder{env: env, certs: store, servers: map[string]server{}}
	for _, g := range env.Conf.Groups {
		if g.Database != nil && g.MayHold(env.Node) {
			at, err := Locate(g, locate.Query{Within: env.Conf.Timing.RenewInterval}) // a busy systemd must not use up an inherited lease
			s := server{Place: at.Place, found: at, err: err}
			if err != nil && slices.Contains(daemon.Held(env.Paths.RunDir), g.Name) {
				s.Place = cmp.Or(locate.ReadRecord(recordOf(g)).Place, at.Place) // an inherited primary may be healthy
				s.inherited = s.Data != ""
			}
			s.keptPassword = choosePassword(env, g, s.Place)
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
	if s.Unit != "" || s.err != nil {
		if err := database.ForgetStopsAtStart(); err != nil {
			b.env.Log.Warn("after a soft reboot, the database server may need systemctl start", "error", err)
		}
	}
	kind, _ := dbkind.Lookup(c.Kind) // config has refused an unknown kind
	s.options = &daemon.Database{
		Product: kind.Title, Peers: serversOf(g), AloneAfter: c.AloneAfterDuration, Never: c.Never, DownAfter: c.DownAfter, CloseWithin: c.CloseWithin,
	}
	s.options.RebuildOnMissingLog = c.RebuildOnMissingLog
	s.options.BackgroundVerify = c.VerifyInBackground
	if b.env.Conf.Cluster.TLS != (config.TLS{}) {
		connectComparisons(s.options, g.Name, func() *transfer.Service { return b.peers })
	}
	if r := c.RebuildCommand; r.Path != "" {
		s.options.Rebuild = &database.RestoreCommand{Path: r.Path, Args: r.Args, User: r.User}
	}
	guard := answerGuard{kernel.PortScreen(g.Name), kernel, g.Name}
	if g.FailsOverUnfenced() {
		s.options.Guard = unfencedGuard{guard, b.env.Conf.Timing.TTL}
	} else if c.HoldAnswers {
		s.options.Guard = guard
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
		s.driver, s.options.Server = nil, newUnreachable(err)
		s.options.Guard = nil // the server's port is unknown
	} else {
		s.options.CopyKeys = b.keyCopy(g, s.driver)
		s.options.Clients = newClientWatcher(b.env, g, func() *transfer.Service { return b.peers })
		b.env.OnStop("database of "+g.Name, func() error { s.driver.Stop(); return nil })
	}
	setAdmission(s.options, g, kernel, b.env.Log)
	b.servers[g.Name] = s
	return s.options, err
}

// Attach lets the other members have this node's replicas compared.
func (b *Builder) Attach(d *daemon.Daemon) { b.daemon.Store(d) }

// Follow watches where each server is, until the cleanup.
func (b *Builder) Follow(reload func(context.Context)) {
	for name, s := range b.servers {
		g, _ := b.env.Conf.Group(name)
		if s.err != nil || g.Database.Control == "" {
			b.env.Go("search for the database of "+name, func(ctx context.Context) { s.follow(ctx, g, b.env.Log, reload) })
		}
		if s.driver != nil && g.Database.PasswordFile != "" {
			b.env.Go("password of "+name, func(ctx context.Context) { followPassword(ctx, s, g, b.env.Log, reload) })
		}
	}
}

// WatchListening keeps each server closed at the addresses that the cluster doesn't need.
func (b *Builder) WatchListening(o *daemon.Options) {
	for name, s := range b.servers {
		if s.driver == nil {
			continue
		}
		g, _ := b.env.Conf.Group(name)
		at := s.found
		at.Place = s.Place
		own := listening.New(b.env.Conf, b.env.Paths.Config, b.env.Node, g, at, s.driver)
		self := dbstate.Peer{Node: b.env.Node}
		self.Address = netip.AddrPortFrom(g.Database.Addresses[self.Node], g.Database.Port)
		greet := func(ctx context.Context, at netip.AddrPort) dbstate.Greeting { return s.driver.Greet(ctx, self, at) }
		w := listening.NewWatcher(own, func(ctx context.Context) bool { return b.isInUse(ctx, name) }, greet, b.env.Log)
		startup.AddProblems(o, w.Problems)
		b.env.Go("listening addresses of "+name, w.Run)
	}
}

// isInUse reports whether this node's server of a group is the writable primary, or replicates.
func (b *Builder) isInUse(ctx context.Context, group string) bool {
	s, _ := b.status(ctx) // without one nothing is known
	return vipprobe.InUse(s, group)
}

// status fails until the daemon runs.
func (b *Builder) status(ctx context.Context) (api.Status, error) {
	d := b.daemon.Load()
	if d == nil {
		return api.Status{}, errors.New("the daemon has not started")
	}
	return d.Status(ctx)
}

// ProbeEndpoints connects to the VIPs and node ports that other members hold, until the cleanup.
func (b *Builder) ProbeEndpoints(o *daemon.Options) {
	servers := map[string]probing.Server{}
	for name, s := range b.servers {
		if s.driver != nil {
			servers[name] = s.driver
		}
	}
	if len(servers) > 0 {
		p := probing.New(b.env.Conf, servers, b.env.Paths.StateDir, b.status, b.env.Log)
		startup.AddProblems(o, p.Problems)
		b.env.Go("probes of the databases' VIPs", p.Run)
	}
}

// answerGuard is the kernel's guard for one group.
type answerGuard struct {
	vip.PortScreen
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

type unfencedGuard struct {
	answerGuard
	ttl time.Duration // a deposed primary's lease ends within it, by its own clock
}

func (u unfencedGuard) WatchStandby(at netip.AddrPort) (holds bool, err error) {
	return u.kernel.WatchStandby(u.group, at, u.ttl)
}
