// Package wire translates the configuration into the daemon's options, and starts the adapters in
// order. Each section of the file has a package below this one, which the commands use too. A
// group's own keys are translated in group.go. No package outside cmd knows the file.
package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/keyrules"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/balancing"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/checks"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/clients"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/failsafe"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/fencing"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/ledgers"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/notifiers"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/recheck"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/services"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/metrics"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/userspace"
	"github.com/solevip/solevip/internal/problem"
)

// Wiring builds one daemon. Call Options, create the daemon, then call ServePromises, FollowLedger,
// Recheck and ServeMetrics.
type Wiring struct {
	Databases *databases.Builder // set by Options
	env       *startup.Env
	agents    *fencing.Agents
	certs     *certs.Store
	sockets   *network.Sockets
	counters  *metrics.Counters
	checker   *recheck.Checker
	binding   *ledgers.Binding // nil without a ledger
	failsafe  *failsafe.Port   // nil if failsafe is off
	clients   clients.Ports

	metricsPort func(serve func(net.Listener) error) // nil if no metrics are served
	metricsTLS  *cert.TLS
}

// New returns a wiring that has started nothing.
func New(env *startup.Env, agents *fencing.Agents) *Wiring {
	sockets := network.NewSockets(env)
	return &Wiring{env: env, agents: agents, certs: certs.NewStore(env), sockets: sockets, counters: metrics.NewCounters(sockets.Counts)}
}

// Options starts every adapter and returns the daemon's options. An adapter that later fails for
// good calls fail.
func (w *Wiring) Options(ctx context.Context, boot arbiter.Boot, fail context.CancelCauseFunc) (o daemon.Options, err error) {
	o = w.nodeOptions(boot)
	w.checker = recheck.New(w.env, ConfigOptions(ctx, w.env.Node, w.agents))
	startup.AddProblems(&o, w.checker.Problems)
	o.RecheckedAfter = w.checker.CheckedAfter
	if err := w.listenForMetrics(&o); err != nil { // a node without metrics is better than none
		w.env.Degrade(problem.MetricsNotServed, "no metrics are served", err)
	}
	scriptsBuilt := w.env.PrepareScripts()
	defer scriptsBuilt()
	if err := notifiers.Start(w.env, &o); err != nil {
		return o, err
	}
	if o.Fencing, err = fencing.Plans(ctx, w.env, w.agents); err != nil {
		return o, err
	}
	if err := w.addGroups(&o); err != nil {
		return o, err
	}
	o.Item = services.Start(w.env)
	if w.env.Conf.Protected() {
		if err := w.openLedger(ctx, &o, fail); err != nil {
			return o, err
		}
	}
	if err := balancing.Start(w.env, &o); err != nil {
		return o, err
	}
	o.Problems = append(o.Problems, w.env.Degraded()...)
	return o, nil
}

// openLedger opens the cluster port and the ledger. A start waits a while for etcd, to fail on a
// wrong password. A request for a promise ends that wait, because the holder's lease is running out.
func (w *Wiring) openLedger(ctx context.Context, o *daemon.Options, fail context.CancelCauseFunc) (err error) {
	ctx, hurry := context.WithCancel(ctx)
	defer hurry()
	o.Next = nextConfiguration{w.env}
	w.failsafe = failsafe.Start(w.env, w.certs, o, w.clients.Cluster, hurry)
	w.binding, err = ledgers.Open(ctx, w.env, w.certs, w.failsafe.Protocols(w.clients.Cluster), o, fail)
	return err
}

// ServePromises lets the daemon answer the other members' requests for a promise.
func (w *Wiring) ServePromises(d *daemon.Daemon) { w.failsafe.Attach(d) }

// nodeOptions returns the options that need no running adapter.
func (w *Wiring) nodeOptions(boot arbiter.Boot) daemon.Options {
	env, conf := w.env, w.env.Conf
	self, _ := conf.Node(env.Node) // config has checked that the node is listed
	o := daemon.Options{
		Node: env.Node, Cluster: conf.Cluster.Name, Version: app.Version(), Boot: boot,
		Machine: app.MachineID(), UUID: app.MachineUUID(), Disown: env.Paths.Home().Disown,
		Arbiter: self.Role == config.Arbiter, RejoinManually: self.Rejoin == config.RejoinManual,
		TTL: conf.Timing.TTL, Margin: conf.Timing.Margin, PublishEvery: conf.Timing.TTL, ReconnectGrace: conf.Cluster.ReconnectGrace,
		RunDir: env.Paths.RunDir, StateDir: env.Paths.StateDir, Clock: daemon.Clock, Log: env.Log, Observer: w.counters,
		Reachable: w.reachable, Pings: fencing.Pings(w.env), Shared: keyrules.Shared(conf), Certificates: w.certs.Status,
		ShortHistory: len(conf.Ledger.Arbiters) > 0, Hook: env.Excluded().RunHook, Userspace: userspace.ID,
	}
	if self.Watchdog != nil {
		o.Watchdog, o.WatchdogTimeout = newWatchdog(*self.Watchdog, env.Log), self.Watchdog.Timeout
	}
	for _, n := range conf.Cluster.Nodes {
		o.Nodes = append(o.Nodes, daemon.Node{
			Name: n.Name, Arbiter: n.Role == config.Arbiter, Address: n.Address,
			Watchdog: n.Watchdog != nil, Adverts: network.AdvertSources(conf, n.Name),
		})
	}
	for _, f := range conf.Fencing {
		if f.ThenOn() {
			o.PowerOnAfterFence = append(o.PowerOnAfterFence, f.Node)
		}
	}
	return o
}

// addGroups opens the kernel on a member, and builds each group's sockets, checks and database.
func (w *Wiring) addGroups(o *daemon.Options) (err error) {
	w.Databases = databases.NewBuilder(w.env, w.certs) // first, because the guard needs the ports
	oldPorts := network.LoadUnfiltered(w.env)          // also on an arbiter, which may become a member
	var kernel network.Kernel
	switch {
	case o.Arbiter:
	case w.env.Interface != nil:
		o.Kernel = w.env.Interface
	default:
		if err := daemon.LockMemory(); err != nil {
			w.env.Log.Warn("this process may be swapped out, and then lose its leases", "error", err)
		}
		if kernel, err = network.OpenKernel(w.env, oldPorts.Numbers()); err != nil {
			return err
		}
		network.WatchUnfiltered(w.env, o, oldPorts, kernel)
		o.Kernel, o.Neighbours = kernel, kernel
		w.clients = clients.Start(w.env, w.certs, kernel.Clients())
		startup.AddProblems(o, kernel.WaitingRoutes)
		ports := network.NodePorts(w.env.Conf, w.env.Node)
		startup.AddProblems(o, func() []problem.Problem { return network.TakenPorts(ports, w.env.Node) })
	}
	b := groupBuilder{
		env: w.env, counters: w.counters, sockets: w.sockets,
		checks: checks.NewBuilder(w.env, w.counters), databases: w.Databases, kernel: kernel,
	}
	for _, g := range w.env.Conf.Groups {
		built, err := b.build(g, o.Arbiter)
		if err != nil {
			return fmt.Errorf("group %s: %w", g.Name, err)
		}
		o.Groups = append(o.Groups, built)
	}
	if kernel.Kernel != nil {
		b.databases.WatchListening(o)
		b.databases.ProbeEndpoints(o)
	}
	w.sockets.WatchInterfaces()
	startup.AddProblems(o, b.checks.Problems)
	o.Copies, err = b.databases.Serve(o, w.clients.Copies)
	return err
}

// FollowLedger runs [ledgers.Binding.Follow] until the cleanup.
func (w *Wiring) FollowLedger(reload func(context.Context)) {
	if w.binding != nil {
		w.env.Go("note of the ledger", func(ctx context.Context) { w.binding.Follow(ctx, reload) })
	}
}

// Recheck runs [recheck.Checker.Run] until the cleanup. The cleanup doesn't wait for it, because a
// file system may hang.
func (w *Wiring) Recheck(reload func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	go w.checker.Run(ctx, reload)
	w.env.OnStop("checks of the machine", func() error { cancel(); return nil })
}

// reachable reports whether a node's host answers at the cluster port. A refused connection counts
// as an answer: the daemon is gone then, but the kernel and its services still run.
func (w *Wiring) reachable(ctx context.Context, node string) bool {
	n, ok := w.env.Conf.Node(node)
	if !ok || !n.Address.IsValid() {
		return false
	}
	d := net.Dialer{Timeout: time.Second}
	c, err := d.DialContext(ctx, "tcp", net.JoinHostPort(n.Address.String(), strconv.Itoa(int(w.env.Conf.Cluster.Port))))
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	c.Close() // only the answer matters
	return true
}
