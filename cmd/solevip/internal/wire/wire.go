// Package wire translates the configuration into each package's options and starts the adapters.
package wire

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/keyrules"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/database/transfer"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
	"github.com/solevip/solevip/fence/redfish"
	"github.com/solevip/solevip/fence/script"
	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/hook"
	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/metrics"
	"github.com/solevip/solevip/proc"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/vip"
	"github.com/solevip/solevip/vrrp"
)

// Wiring translates the file to each package's options and starts the adapters.
type Wiring struct {
	Conf    config.Config
	Node    string
	boot    arbiter.Boot
	Flags   app.Paths
	log     *slog.Logger
	undo    *app.Cleanup
	fail    context.CancelCauseFunc
	links   map[string]link
	virtual map[string][]netip.Addr // by interface
	cables  map[cableKey]*cable     // what looks at them
	stale   staleChecks
	peers   atomic.Pointer[transfer.Service] // made after the servers that use it

	endings   []ending
	lacks     []api.Problem // what the daemon does without
	agents    *agents
	belonging *belonging     // nil without a ledger
	vip       *vip.Kernel    // nil on an arbiter
	source    *reload.Source // nil: of whoever only looks
	counters  *metrics.Counters
	metrics   net.Listener // nil: no metrics are served
	Stopped   bool         // the daemon has handed everything over, and no process takes its place

	detached *proc.Detached // how scripts without a time limit run
}

// New can translate the file, and has started nothing. That is enough for doctor.
func New(conf config.Config, node string, f app.Paths, a *agents, log *slog.Logger) *Wiring {
	return &Wiring{Conf: conf, Node: node, Flags: f, agents: a, log: log}
}

// ForDaemon adds what is needed to start the adapters.
func (w *Wiring) ForDaemon(boot arbiter.Boot, s *reload.Source, undo *app.Cleanup, fail context.CancelCauseFunc) {
	w.boot, w.source, w.undo, w.fail = boot, s, undo, fail
}

// Options are the daemon's, with every adapter started.
func (w *Wiring) Options(ctx context.Context) (daemon.Options, error) {
	self, _ := w.Conf.Node(w.Node) // config checked that it is there
	o := daemon.Options{
		Node: w.Node, Cluster: w.Conf.Cluster.Name, Version: app.Version(), Boot: w.boot, Machine: app.MachineID(), UUID: app.MachineUUID(), Disown: w.Flags.Home().Disown, Arbiter: self.Role == config.Arbiter,
		TTL: w.Conf.Timing.TTL, Margin: w.Conf.Timing.Margin, RunDir: w.Flags.RunDir, Clock: daemon.Clock, Log: w.log,
		Reachable: w.reachable, Shared: keyrules.Shared(w.Conf), Certificates: w.certificates,
		RejoinManually: self.Rejoin == config.RejoinManual, PublishEvery: w.Conf.Timing.TTL, ShortHistory: len(w.Conf.Ledger.Arbiters) > 0,
	}
	if self.Watchdog != nil {
		o.Watchdog, o.WatchdogTimeout = newDog(*self.Watchdog, w.log), self.Watchdog.Timeout
	}
	for _, p := range w.Conf.Warnings {
		o.Problems = append(o.Problems, p.Problem())
	}
	w.openMetrics()
	o.Observer, o.Hook = w.counters, w.away().RunHook
	for _, n := range w.Conf.Cluster.Nodes {
		o.Nodes = append(o.Nodes, daemon.Node{Name: n.Name, Arbiter: n.Role == config.Arbiter, Address: n.Address, Watchdog: n.Watchdog != nil, Adverts: w.adverts(n.Name)})
	}
	scriptsMade := w.detachedScripts()
	defer scriptsMade()
	err := w.notifications(&o)
	if err != nil {
		return o, err
	}
	if o.Fencing, err = w.Fencing(ctx); err != nil {
		return o, err
	}
	for _, f := range w.Conf.Fencing {
		if f.ThenOn() {
			o.Revive = append(o.Revive, f.Node)
		}
	}
	if !o.Arbiter {
		if err := daemon.LockMemory(); err != nil {
			w.log.Warn("this process may be swapped out, and then lose its leases", "error", err)
		}
		if o.Kernel, err = w.kernel(); err != nil {
			return o, err
		}
		Inspect(&o, w.vip.WaitingRoutes)
	}
	for _, g := range w.Conf.Groups {
		dg, err := w.group(ctx, g, o.Arbiter)
		if err != nil {
			return o, fmt.Errorf("group %s: %w", g.Name, err)
		}
		o.Groups = append(o.Groups, dg)
	}
	w.followInterfaces()
	w.stale.show(&o)
	if o.Copies, err = w.copies(ctx, o.Groups); err != nil {
		return o, err
	}
	if w.Conf.Protected() {
		if err = w.belong(ctx, &o); err != nil {
			return o, err
		}
	}
	if err := w.balancing(&o); err != nil {
		return o, err
	}
	o.Problems = append(o.Problems, w.lacks...)
	return o, nil
}

// ledger starts the backend that the file names.
func (w *Wiring) ledger(ctx context.Context) (daemon.Arbiter, error) {
	switch {
	case w.Conf.Ledger.Etcd != nil:
		return w.etcd(ctx)
	case len(w.Conf.Ledger.Arbiters) > 0:
		return w.remote()
	}
	return w.raft(ctx)
}

// RaftOptions are those of the embedded Raft.
func (w *Wiring) RaftOptions() (raftnode.Options, error) {
	o := raftnode.Options{
		Self: w.Node, Cluster: w.Conf.Cluster.Name, Dir: w.Flags.StateDir, Insecure: w.Conf.Cluster.Insecure,
		TTL: w.Conf.Timing.TTL, Heartbeat: w.Conf.Timing.Heartbeat,
	}
	for _, n := range w.Conf.Cluster.Nodes {
		o.Peers = append(o.Peers, raftnode.Peer{
			Name: n.Name, Address: netip.AddrPortFrom(n.Address, w.Conf.Cluster.Port).String(), Arbiter: n.Role == config.Arbiter,
		})
	}
	if !o.Insecure {
		var err error
		if o.TLS, err = w.Certificate(ClusterTLS, w.Conf.Cluster.TLS); err != nil {
			return o, hint.With(err, "make the files with solevip cert init and solevip cert issue "+w.Node)
		}
	}
	return o, nil
}

// raft starts the embedded Raft.
func (w *Wiring) raft(ctx context.Context) (daemon.Arbiter, error) {
	o, err := w.RaftOptions()
	if err != nil {
		return nil, err
	}
	o.Log, o.Left = w.log.With("component", "ledger"), w.belonging.note.Left
	n, err := raftnode.Start(ctx, o)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		self, _ := w.Conf.Node(w.Node)
		return nil, hint.With(fmt.Errorf("%v is the address of %s, and isn't on this machine", self.Address, w.Node),
			"is this another node? Then name it with --node or SOLEVIP_NODE; else bring the address up")

	}
	if err != nil {
		return nil, err
	}
	w.undo.OnStop("ledger", n.Close)
	go func() { // ends with the process, or with the ledger's failure
		if err, ok := <-n.Failed(); ok {
			w.fail(app.Fatal{Err: fmt.Errorf("ledger: %w", err)})
		}
	}()
	return ledger{n}, nil
}

// ledger is raftnode as the daemon sees it.
type ledger struct{ *raftnode.Node }

func (l ledger) Status() daemon.LedgerStatus {
	s := l.Node.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Voters: s.Voters, Problems: s.Problems, Seats: s.Seats}
}

// AddNode implements daemon.Members.
func (l ledger) AddNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.AddNode(ctx, node)
	return m.Voters, m.Changed, err
}

// RemoveNode implements daemon.Members.
func (l ledger) RemoveNode(ctx context.Context, node string) ([]string, bool, error) {
	m, err := l.Node.RemoveNode(ctx, node)
	return m.Voters, m.Changed, err
}

// kernel opens the guard for every group that this node may hold.
func (w *Wiring) kernel() (daemon.Kernel, error) {
	addresses, links := map[string][]vip.Address{}, map[string][]vip.Link{}
	routes, rules := map[string][]vip.Route{}, map[string][]vip.Rule{}
	for _, g := range w.Conf.Groups {
		if !g.MayHold(w.Node) {
			continue
		}
		addresses[g.Name] = nil // listed, also if hooks move all that it has
		for _, in := range g.Instances {
			for _, a := range in.All() {
				if !a.Bind {
					continue
				}
				address := w.address(in, a)
				address.Deaf = !in.AcceptMode && g.Priority[w.Node] != vrrp.PriorityOwner
				address.Verify = g.Announce.Verify
				address.Lenient = g.Protection == config.ProtectVRRP
				addresses[g.Name] = append(addresses[g.Name], address)
			}
			for _, r := range in.Routes {
				routes[g.Name] = append(routes[g.Name], w.route(r))
			}
			for _, r := range in.Rules {
				rules[g.Name] = append(rules[g.Name], vip.Rule{
					Six: r.IPv6(in), From: r.From, To: r.To, Mark: r.Mark, In: r.In, Out: r.Out, Table: r.Table, Priority: r.Priority,
				})
			}
			if in.VirtualMAC.Enabled {
				links[g.Name] = append(links[g.Name], vip.Link{Name: in.VirtualMAC.Name, Parent: in.Interface[w.Node], MAC: virtualMAC(in)})
			}
		}
	}
	name := w.Conf.Cluster.Name
	if name == "" {
		name = "default"
	}
	k, err := vip.Open(vip.Options{Name: name, Addresses: addresses, Links: links, Routes: routes, Rules: rules, Balanced: w.balanced(), Ports: w.heldPorts(), Clock: daemon.Clock, Slew: daemon.Slew, Log: w.log.With("component", "vip")})
	if err != nil {
		err = fmt.Errorf("kernel: %w", err)
		if errors.Is(err, fs.ErrPermission) {
			err = hint.With(err, "run it as root, or with CAP_NET_ADMIN and CAP_NET_RAW")
		}
		return nil, err
	}
	w.undo.OnStop("kernel", k.Close)
	w.vip = k
	return kernel{k}, nil
}

// scopes are the numbers of rtnetlink(7) for the words of the file.
var scopes = map[string]uint8{"global": 0, "site": 200, "link": 253, "host": 254}

var routeKinds = map[string]vip.RouteKind{"blackhole": vip.Blackhole, "unreachable": vip.Unreachable, "prohibit": vip.Prohibit}

func (w *Wiring) route(r config.Route) vip.Route {
	return vip.Route{
		To: r.To, Via: r.Via, Source: r.Source, Interface: r.Interface[w.Node], Table: r.Table, Metric: r.Metric, Kind: routeKinds[r.Type], Hops: w.nextHops(r),
		Optional: r.Optional,
	}
}

func (w *Wiring) address(in config.Instance, a config.Address) vip.Address {
	return vip.Address{
		Prefix: a.Prefix, Interface: a.Interface[w.Node], KeepPrefix: a.KeepPrefix, Label: a.Label, Scope: scopes[a.Scope], Preferred: a.Preferred,
		Key: InLedger(in, a),
	}
}

// InLedger is what the ledger calls an address, see [arbiter.Addresses].
func InLedger(in config.Instance, a config.Address) string {
	ip := a.Prefix.Addr()
	if ip.Is6() && ip.IsLinkLocalUnicast() {
		return arbiter.LinkLocal(ip.String(), in.Links(a))
	}
	return ip.String()
}

// kernel is vip as the daemon sees it.
type kernel struct{ *vip.Kernel }

func (k kernel) Bind(p ...claim.Permit) error { return perGroup(k.Kernel.Bind(p...)) }

func (k kernel) Unbind(groups ...string) error { return perGroup(k.Kernel.Unbind(groups...)) }

func (k kernel) Changed(ctx context.Context) <-chan struct{} { return k.Kernel.Watch(ctx) }

// Sweep names the groups that are up without a permit afterwards: those that were adopted.
func (k kernel) Sweep(keep []string) (kept []string, err error) {
	if err := k.Kernel.Sweep(keep); err != nil || len(keep) == 0 {
		return nil, err
	}
	s, err := k.Kernel.Status()
	for _, g := range s.Groups {
		if g.Until > 0 {
			kept = append(kept, g.Group)
		}
	}
	return kept, err
}

func (k kernel) SurveyProblems() (moved []string, unreachable map[string][]api.Problem, err error) {
	s, err := k.Kernel.Survey()
	return s.Moved, s.Problems, err
}

func (k kernel) Reconcile() (mended []string, err error) {
	changes, err := k.Kernel.Reconcile()
	for _, c := range changes {
		mended = append(mended, c.String())
	}
	return mended, err
}

// groupErrors is an error that knows which groups it is about.
type groupErrors struct{ error }

func (e groupErrors) ByGroup() map[string]error { return vip.ByGroup(e.error) }

func (e groupErrors) Unwrap() error { return e.error }

func perGroup(err error) error {
	if err == nil {
		return nil
	}
	return groupErrors{err}
}

// group translates a group and opens the sockets of its instances.
func (w *Wiring) group(ctx context.Context, g config.Group, arbiterNode bool) (daemon.Group, error) {
	out := daemon.Group{
		Name: g.Name, Protection: arbiter.Protection(g.Protection), Accept: acceptOf(g), Member: !arbiterNode && g.MayHold(w.Node), Priority: map[string]uint8{},
		Promote: hookOf(g.Hooks.Promote), Demote: hookOf(g.Hooks.Demote), Post: hookOf(g.Hooks.Post),
		Announce:   announcements(g.Announce),
		StartDelay: g.StartDelay, Reads: g.Reads, MaxLag: g.MaxLag, NamesDatabase: g.Database != nil, Fault: w.away().Fault(g.Name),
	}
	if g.Database != nil {
		out.CloseWithin = g.Database.CloseWithin
	}
	for _, m := range g.Members {
		out.Priority[m] = g.Priority[m]
	}
	if out.Member {
		for stage, h := range map[string]hook.Hook{"promote": out.Promote, "demote": out.Demote, "post": out.Post} {
			if h.Path != "" {
				w.counters.ExpectHook(g.Name, stage)
			}
		}
		var err error
		if out.Checks, err = w.checks(g); err != nil && out.Fault == "" {
			return out, err
		}
		if out.Database, err = w.database(g); err != nil {
			return out, err
		}
	}
	for _, in := range g.Instances {
		for _, a := range in.All() {
			out.Addresses = append(out.Addresses, a.Prefix.String())
			out.Unique = append(out.Unique, InLedger(in, a))
		}
		if !out.Member {
			continue
		}
		i, err := w.instance(g, in)
		if err != nil && out.Fault != "" {
			continue // a password, perhaps, that can't be read
		}
		if err != nil {
			return out, err
		}
		out.Instances = append(out.Instances, i)
	}
	return out, nil
}

// acceptOf is a group's policy; the default has no words of its own in the ledger.
func acceptOf(g config.Group) arbiter.Accept {
	var kinds []arbiter.Evidence
	for _, k := range g.Accept {
		kinds = append(kinds, arbiter.Evidence(k))
	}
	if g.NewBootAnywhere {
		kinds = append(kinds, arbiter.NewBootAnywhere)
	}
	return arbiter.AcceptOf(kinds...)
}

func hookOf(h config.Hook) hook.Hook {
	return hook.Hook{Path: h.Path, Args: h.Args, Timeout: h.Timeout}
}

// Fencing makes the plan of every node that has devices.
func (w *Wiring) Fencing(ctx context.Context) (map[string]*fence.Plan, error) {
	out := map[string]*fence.Plan{}
	for _, f := range w.Conf.Fencing {
		if self, _ := w.Conf.Node(w.Node); f.Node == w.Node || self.Role == config.Arbiter {
			continue // nobody fences itself and arbiters nobody; their machines don't read the secrets
		}
		var levels []fence.Level
		b := fence.Budgets{Total: f.Timeout, Proof: f.VerifyTimeout, Confirm: f.VerifyPause, Calls: map[fence.Device]time.Duration{}}
		for _, devices := range f.Levels {
			var level fence.Level
			for _, d := range devices {
				made, err := w.device(ctx, d)
				if w.doWithout("a fence device of "+f.Node, err) {
					made, err = unmade{problem.Mark(problem.FenceUnusable, err)}, nil
				}
				if err != nil {
					return nil, fmt.Errorf("fencing of %s: %w", f.Node, err)
				}
				level = append(level, made)
				b.Calls[made] = d.Timeout()
			}
			levels = append(levels, level)
		}
		plan, err := fence.NewPlan(levels, b)
		if err != nil {
			return nil, fmt.Errorf("fencing of %s: %w", f.Node, err)
		}
		out[f.Node] = plan
	}
	return out, nil
}

func (w *Wiring) device(ctx context.Context, d config.Device) (fence.Device, error) {
	if d.Agent != nil {
		return w.agents.device(ctx, *d.Agent)
	}
	return device(d)
}

// CheckDevice is what makes a device useless that the schema has nothing against.
func CheckDevice(d config.Device) error {
	_, err := device(d)
	return err
}

// device makes what isn't an agent.
func device(d config.Device) (fence.Device, error) {
	switch {
	case d.IPMI != nil:
		return ipmiDevice(d.IPMI)
	case d.Redfish != nil:
		return redfishDevice(d.Redfish)
	case d.Script != nil:
		return script.New(script.Options{Path: d.Script.Path, Args: d.Script.Args, Timeout: d.Script.Timeout})
	}
	return webhookDevice(d.Webhook)
}

func ipmiDevice(i *config.IPMI) (fence.Device, error) {
	device, err := ipmi.New(ipmi.Options{
		Address: i.Address, Username: i.Username, Password: i.Password.Reveal(), Key: i.Key.Reveal(), Ciphers: i.Ciphers,
		Privilege: i.Privilege, Timeout: i.ConnectTimeout / ipmi.Sends,
	})
	if errors.Is(err, ipmi.ErrKey) {
		return nil, config.KeyError{Key: "kg_file", Err: ipmi.ErrKey}
	}
	return device, err
}

func redfishDevice(r *config.Redfish) (fence.Device, error) {
	o := redfish.Options{
		Address: r.Address, Username: r.Username, Password: r.Password.Reveal(), Fingerprint: r.Fingerprint,
		ServerName: r.ServerName, System: r.System, UUID: r.UUID, Timeout: r.Timeout, Connect: r.ConnectTimeout,
	}
	var err error
	if o.CA, err = authority(r.CAFile, r.CA); err != nil {
		return nil, err
	}
	return redfish.New(o)
}

// authority is what a file of certificates says; nothing when none is named. One without a certificate would stand for the system's.
func authority(file string, text []byte) ([]byte, error) {
	if text = input.DecodedPEM(text); file != "" && !x509.NewCertPool().AppendCertsFromPEM(text) {
		return nil, config.KeyError{Key: "ca_file", Err: problem.Mistake("no certificate is in "+file, "put the authority's there, in PEM form")}
	}
	return text, nil
}

func webhookDevice(h *config.Webhook) (fence.Device, error) {
	o := webhook.Options{URL: h.URL, Method: h.Method, Headers: http.Header{}, TrustAck: h.TrustAck, Timeout: h.Timeout, Connect: h.ConnectTimeout}
	for _, line := range h.Headers {
		o.Headers.Add(line.Name, line.Value.Reveal())
	}
	var err error
	if o.CA, err = authority(h.CAFile, h.CA); err != nil {
		return nil, err
	}
	if h.Status != nil {
		o.Status = &webhook.Status{URL: h.Status.URL, Method: h.Status.Method, Off: h.Status.Off}
	}
	return webhook.New(o)
}

// reachable reports whether a node's machine answers at its cluster port. To refuse a connection
// is to answer: then the daemon is gone, and the kernel, and whatever it serves, is not.
func (w *Wiring) reachable(ctx context.Context, node string) bool {
	n, ok := w.Conf.Node(node)
	if !ok || !n.Address.IsValid() {
		return false
	}
	d := net.Dialer{Timeout: time.Second}
	c, err := d.DialContext(ctx, "tcp", net.JoinHostPort(n.Address.String(), strconv.Itoa(int(w.Conf.Cluster.Port))))
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	c.Close() // it was the answer that counted
	return true
}

// nextHops are those of a route that has several.
func (w *Wiring) nextHops(r config.Route) (hops []vip.Hop) {
	for _, h := range r.NextHops {
		hops = append(hops, vip.Hop{Via: h.Via, Interface: h.Interface[w.Node], Weight: h.Weight})
	}
	return hops
}
