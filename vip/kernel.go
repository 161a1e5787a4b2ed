package vip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/internal/network/linkwatch"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vip/internal/address"
	"github.com/solevip/solevip/vip/internal/conns"
	"github.com/solevip/solevip/vip/internal/events"
	"github.com/solevip/solevip/vip/internal/guard"
	"github.com/solevip/solevip/vip/internal/neighbour"
	"github.com/solevip/solevip/vip/internal/reach"
	"github.com/solevip/solevip/vip/internal/route"
	"github.com/solevip/solevip/vip/internal/rtnl"
	"github.com/solevip/solevip/vip/internal/subject"
	"github.com/solevip/solevip/vip/internal/sysctl"
	"github.com/solevip/solevip/vip/internal/vmac"
)

// Kernel holds addresses in the network namespace that it was opened in. Its methods may be called
// from any goroutine; they run one at a time.
type Kernel struct {
	log   *slog.Logger
	clock func() time.Duration

	// These parts are used without the lock.
	sender    *neighbour.Sender
	conflicts *neighbour.Detector
	watcher   *events.Watcher
	clients   Clients
	lastReset lastReset

	mu        sync.Mutex
	groups    *groupTable
	timing    armTiming
	guard     *guard.Guard
	links     *rtnl.Conn
	addresses *address.Table
	settings  *sysctl.Settings
	vmacs     *vmac.Manager
	routes    *route.Manager
	conntrack *conns.Conntrack
	cleaner   *conns.Cleaner
	ports     *portControl
	prober    *reach.Prober
	sockets   []io.Closer // everything that dial has opened

	inherited bool // Open adopted the guard of an earlier process
	swept     bool // Sweep has dealt with the rest of what that process left
}

// Open installs the guard. From then on every listed address is silent, unless an earlier process
// left it live. Open uses the network namespace of the calling thread, and needs CAP_NET_ADMIN and
// CAP_NET_RAW. Call Sweep next.
func Open(o Options) (*Kernel, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Slew == nil {
		o.Slew = func() (float64, error) { return 0, nil }
	}
	k := &Kernel{
		log: o.Log, clock: o.Clock, groups: newGroupTable(o),
		timing: armTiming{log: o.Log, clock: o.Clock, slew: o.Slew, slack: leastSlack},
	}
	k.clients.k, k.lastReset.clients = k, &k.clients
	err := k.dial(o)
	if err == nil {
		k.inherited, err = k.guard.Start(k.groups.guardPlan(o.Balanced, o.Unfiltered), k.conntrack.InUse)
	}
	if err == nil {
		err = k.startVirtualMACs()
	}
	if errors.Is(err, unix.EPERM) {
		err = fmt.Errorf("%w (CAP_NET_ADMIN and CAP_NET_RAW are needed)", err)
	}
	if err != nil {
		if k.cleaner != nil {
			k.cleaner.Wait()
		}
		return nil, errors.Join(err, k.closeSockets())
	}
	k.log.Info("installed the nftables rules that block a VIP when its lease expires", "table", k.guard.Table(), "addresses", len(k.groups.byAddress), "owned", k.guard.Owned())
	return k, nil
}

// dial builds the parts. It opens every socket now, so that all belong to this thread's namespace.
func (k *Kernel) dial(o Options) (err error) {
	opened := func(c io.Closer, err error) bool {
		if err == nil {
			k.sockets = append(k.sockets, c)
		}
		return err == nil
	}
	table := guard.TableName(o.Name)
	// Resets reach the clients of a former node port only through its rules. Sweep repeats a failure.
	reset := func(former []subject.Key) { _ = k.cleaner.EndInBackground(nodePortConns(former)) }
	k.guard, err = guard.Dial(guard.Options{
		Table: table, Own: !o.shared, KeepHeaders: o.keepHeaders, OnFormer: reset, Clock: o.Clock, Log: o.Log,
	})
	if !opened(k.guard, err) {
		return err
	}
	if k.links, err = rtnl.Dial(); !opened(k.links, err) {
		return err
	}
	if k.settings, err = sysctl.Open(); !opened(k.settings, err) {
		return err
	}
	sockets, err := conns.DialSockets()
	if !opened(sockets, err) {
		return err
	}
	if k.conntrack, err = conns.DialConntrack(); !opened(k.conntrack, err) {
		return err
	}
	if k.sender, err = neighbour.DialSender(); !opened(k.sender, err) {
		return err
	}
	if k.conflicts, err = neighbour.DialDetector(k.sender, o.Log); !opened(k.conflicts, err) {
		return err
	}
	if k.prober, err = reach.Dial(); !opened(k.prober, err) {
		return err
	}
	tickler, err := conns.DialTickler(sockets)
	if !opened(tickler, err) {
		return err
	}
	if k.clients.scanner, err = sockdiag.NewScanner(); !opened(k.clients.scanner, err) {
		return err
	}
	if k.lastReset.sockets, err = conns.DialSockets(); !opened(&k.lastReset, err) {
		return err
	}
	if k.watcher, err = events.Dial(o.Log); !opened(k.watcher, err) {
		return err
	}
	k.addresses = address.New(k.links, k.settings, k.groups.hasAddress, o.Clock, o.Log)
	k.vmacs = vmac.New(k.links, k.settings, table, k.groups.virtualMACs())
	k.routes = route.New(k.links, o.Log)
	k.cleaner = conns.NewCleaner(sockets, k.conntrack, k.addresses.Key, o.Log)
	k.ports = &portControl{
		log: o.Log, rules: k.guard.Ports(), sockets: sockets, tickler: tickler,
		byGroup: maps.Clone(o.Ports), responders: map[*group]context.CancelFunc{}, suspensions: map[*group]*suspension{},
		requests: map[uint16]*conns.Requests{}, cannotStop: map[uint16]error{},
		queues: map[*group]*queue{}, syns: map[uint16]*conns.Requests{},
	}
	for _, port := range slices.Compact(slices.Sorted(maps.Values(o.Ports))) {
		if r, err := conns.DialRequests(port); opened(r, err) {
			k.ports.requests[port] = r
		} else {
			k.ports.cannotStop[port] = err
		}
	}
	return nil
}

// startVirtualMACs removes stale macvlans, and creates the configured ones. If a parent does not
// exist yet, its macvlan is created when the group comes up.
func (k *Kernel) startVirtualMACs() error {
	if err := k.vmacs.Sweep(); err != nil {
		return err
	}
	var errs []error
	for _, g := range k.groups.all {
		err := k.ensureVirtualMACs(g)
		if vmac.InterfaceMissing(err) {
			k.log.Warn("the group can't come up on this node yet", "group", g.name, "error", err)
			err = nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Close closes the sockets. If a group may be up, the guard stays behind and closes on time, and
// the next process adopts it. The same holds if an earlier process's leftovers have not been swept.
// Otherwise Close removes the guard, and leaves nothing behind.
func (k *Kernel) Close() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.clock()
	var err error
	if may := func(g *group) bool { return g.mayBeUp(now) }; (k.swept || !k.inherited) && !slices.ContainsFunc(k.groups.all, may) {
		if err = k.uninstall(); err != nil {
			err = fmt.Errorf("the nftables guard stays in place: %w", err)
		}
	} else {
		err = k.guard.DissolvePool() // the next process may be a release without pools
	}
	return errors.Join(err, k.disconnect())
}

// uninstall removes the guard and the virtual MACs, unless a guarded address is still on a link.
func (k *Kernel) uninstall() error {
	present, err := k.addresses.List(k.groups.hasAddress)
	if err != nil {
		return err
	}
	if len(present) > 0 {
		return fmt.Errorf("%v is still on %s", present[0].Addr, k.links.Name(present[0].Index))
	}
	if err := k.ports.discardAll(); err != nil {
		return err
	}
	return errors.Join(k.vmacs.RemoveAll(), k.settings.Restore(nil), k.guard.Remove())
}

// disconnect ends the background work and closes the sockets. It leaves guard and addresses as they
// are.
func (k *Kernel) disconnect() error {
	k.ports.stopResponders()
	k.cleaner.Wait()
	return k.closeSockets()
}

func (k *Kernel) closeSockets() error {
	var errs []error
	for _, s := range k.sockets {
		errs = append(errs, s.Close())
	}
	return errors.Join(errs...)
}

// findLinks looks up the links that groups use. A missing link is left out.
func (k *Kernel) findLinks(groups []*group) rtnl.Links {
	links, _ := k.links.Find(interfacesOf(groups)...)
	return links
}

// Status reads the state of all groups from the kernel.
func (k *Kernel) Status() (Status, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := Status{Table: k.guard.Table(), Owned: k.guard.Owned(), Lateness: k.timing.lateness}
	live, err := k.guard.ReadBack()
	if err != nil {
		return s, err
	}
	present, err := k.addresses.List(k.groups.hasAddress)
	if err != nil {
		return s, err
	}
	links := k.findLinks(k.groups.all)
	places := map[subject.Key][]address.Found{}
	for _, f := range present {
		places[f.Key] = append(places[f.Key], f)
	}
	now := k.clock()
	for _, g := range k.groups.all {
		status := GroupStatus{Group: g.name, Epoch: g.permit.Epoch(), Up: len(g.allowed) > 0 || g.mayBeUp(now)}
		if g.mayBeUp(now) {
			status.Until = g.until()
		}
		for _, a := range g.allowed {
			on := slices.ContainsFunc(places[a.subject()], func(f address.Found) bool { return f.Matches(a.spec(), links) })
			open, _ := live.Span(a.subject())
			status.Addresses = append(status.Addresses, AddressStatus{a, on, open.First})
			status.Up = status.Up && (on || isOptional(a.IP())) && open.First > 0
		}
		s.Groups = append(s.Groups, status)
	}
	return s, nil
}

// FilterNodePort takes a port out of [Options.Unfiltered]. Open connections stay open. In
// the middle of a planned move it changes nothing, and reports false.
func (k *Kernel) FilterNodePort(port uint16) (done bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.guard.Filter(port)
}

// WaitingRoutes returns a problem for each optional route that a group is up without. It waits for
// no other call.
func (k *Kernel) WaitingRoutes() []problem.Problem { return k.routes.Waiting() }

// Survey looks for changes and problems in the network around the addresses that are up. Call it
// after [Kernel.Reconcile], which restores missing addresses.
func (k *Kernel) Survey() (Survey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.clock()
	up := where(k.groups.all, func(g *group) bool { return g.permit.Valid(now) && now < g.openUntil && len(g.allowed) > 0 })
	s := surveyor{conn: k.links, prober: k.prober, links: k.findLinks(up), routes: reach.NewRoutes(k.links, k.addresses.Networks())}
	return s.survey(up, k.clock())
}

// Watch signals that it is time to Reconcile: another program has changed addresses, links or
// nftables, or events were lost. At most one signal is pending. The channel is closed when ctx ends
// or the Kernel is closed. Only one Watch may run at a time.
func (k *Kernel) Watch(ctx context.Context) <-chan struct{} {
	return k.watcher.Watch(ctx, events.Filter{
		AddressPort: k.links.PortID(), TablePort: k.guard.PortID(),
		Tables:  !k.guard.Owned(), // no other program can change owned tables
		Address: k.needsReconcile,
	})
}

// needsReconcile reports whether an address event may call for a repair.
func (k *Kernel) needsReconcile(a linkwatch.Address, deleted bool) bool {
	addr := a.IP.Unmap()
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.groups.byAddress[k.addresses.Key(addr, a.Index)]
	if g == nil {
		return true // routes and prefix lengths depend on the node's own addresses
	}
	// The kernel names the author of a change for IPv4 only. An IPv6 event may be this process's
	// own, so it counts only if it contradicts the permit.
	return addr.Is4() || g.mayBeUp(k.clock()) == deleted
}

// WatchesAll reports whether [Kernel.Watch] sees every change that needs a repair. It does not see
// changes of routes and rules.
func (k *Kernel) WatchesAll() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.watcher.Subscribed() && !slices.ContainsFunc(k.groups.all, func(g *group) bool { return !g.routes.Empty() })
}

// Announce announces the groups' addresses to the neighbours, once. IPv4 gets an ARP request and a
// reply, and IPv6 an unsolicited neighbour advertisement. A group without a valid permit is
// refused. A group's burst stops when its permit ends or Unbind begins; the other groups' bursts
// continue.
func (k *Kernel) Announce(ctx context.Context, groups ...string) error {
	bursts, err := k.announcements(groups)
	errs := []error{err}
	failed := map[*group]bool{}
	for _, b := range bursts {
		for _, frame := range b.frames {
			if ctx.Err() != nil {
				return errors.Join(append(errs, context.Cause(ctx))...)
			}
			err := k.sendPermitted(b, frame)
			if err != nil && !failed[b.group] {
				failed[b.group] = true
				errs = append(errs, &GroupError{b.group.name, fmt.Errorf("announcement of %v: %w", b.addr, err)})
			}
		}
	}
	k.clients.reportAnnounced(groups)
	return errors.Join(errs...)
}

// announcement is the burst for one address.
type announcement struct {
	group  *group
	addr   netip.Addr
	index  int
	frames [][]byte
}

// announcements prepares the bursts of the groups that have a permit.
func (k *Kernel) announcements(names []string) ([]announcement, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	groups, err := k.groups.lookup(names)
	errs := []error{err}
	links := k.findLinks(groups)
	now := k.clock()
	var bursts []announcement
	for _, g := range groups {
		if !g.permit.Valid(now) {
			errs = append(errs, &GroupError{g.name, ErrNoPermit})
			continue
		}
		for _, a := range g.allowed {
			on, known := links[a.Interface]
			if !known {
				errs = append(errs, &GroupError{g.name, fmt.Errorf("announcement of %v: there is no interface %s", a.IP(), a.Interface)})
				continue
			}
			if !on.Ethernet() {
				continue
			}
			frames, err := neighbour.Announcement(k.links, a.IP(), on)
			if err != nil {
				errs = append(errs, &GroupError{g.name, fmt.Errorf("announcement of %v: %w", a.IP(), err)})
				continue
			}
			bursts = append(bursts, announcement{g, a.IP(), on.Index, frames})
		}
	}
	return bursts, errors.Join(errs...)
}

// sendPermitted checks the permit before each frame, because a process that was stopped in a burst
// must not finish it.
func (k *Kernel) sendPermitted(b announcement, frame []byte) error {
	if !b.group.permitted(k.clock()) {
		return fmt.Errorf("%w: announcement cancelled", ErrNoPermit)
	}
	return k.sender.Send(b.index, frame)
}

// Ask probes once for each address of the groups, as a host does before it uses an address. It
// sends an ARP probe (RFC 5227 section 2.1.1) or a neighbour solicitation (RFC 4862 section 5.4.2),
// from which neighbours learn nothing. [Kernel.AddressConflicts] receives the replies. The groups may be
// up or down, and no other call is delayed.
func (k *Kernel) Ask(groups ...string) error {
	targets, err := k.probeTargets(groups)
	return errors.Join(err, probeError(k.conflicts.Probe(targets)))
}

func (k *Kernel) probeTargets(names []string) (targets []neighbour.Target, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	groups, err := k.groups.lookup(names)
	for _, g := range groups {
		for _, a := range g.allowed {
			targets = append(targets, probeTarget(g.name, a, g.egress(a.Interface)))
		}
	}
	return targets, err
}

// AddressConflicts reports address conflicts: other hosts that claim an address that [Kernel.Ask] has
// probed for. It returns when ctx ends, or with an error when it can no longer receive. It ignores
// this node's own interfaces, of which several may be in one segment, and routers with proxy ARP.
// If several hosts have the same address, it reports one of them.
func (k *Kernel) AddressConflicts(ctx context.Context, report func(group string, s claim.AddressConflict)) error {
	return k.conflicts.Listen(ctx, func(t neighbour.Target, mac net.HardwareAddr) { report(t.Group, conflictOf(t, mac)) })
}

func probeTarget(group string, a Address, via string) neighbour.Target {
	return neighbour.Target{Group: group, Name: a.key(), Addr: a.IP(), Interface: a.Interface, Via: via}
}

func probeError(failures []neighbour.Failure) error {
	errs := make([]error, len(failures))
	for i, f := range failures {
		if errs[i] = f.Err; f.Group != "" {
			errs[i] = &GroupError{f.Group, f.Err}
		}
	}
	return errors.Join(errs...)
}

func conflictOf(t neighbour.Target, mac net.HardwareAddr) claim.AddressConflict {
	return claim.AddressConflict{Address: t.Name, Interface: t.Via, MAC: mac.String()}
}

// Hold holds back the data that a group's port sends from any address, until Release or Discard.
// [PortScreen.Screen] exempts connections. Neither Unbind nor Close ends a hold.
func (k *Kernel) Hold(group string) error {
	return k.withPort(group, func(port uint16) error { return k.ports.hold(k.groups.byName[group], port) })
}

// HoldOnly is like Hold, but until an instant of the clock it holds only the clients with these ports.
func (k *Kernel) HoldOnly(group string, clients []uint16, until time.Duration) error {
	return k.withPort(group, func(port uint16) error {
		return k.ports.holdOnly(k.groups.byName[group], port, clients, until-k.clock())
	})
}

// WatchStandby makes the kernel itself hold a group's answers for a time, once the standby closes the
// connection that has this remote end. Naming another connection, or none, ends that hold.
func (k *Kernel) WatchStandby(group string, standby netip.AddrPort, lasts time.Duration) (holds bool, err error) {
	err = k.withPort(group, func(port uint16) error {
		addrs := ipsOf(k.groups.byName[group].addrs)
		changed, err := k.ports.rules.WatchStandby(port, addrs, standby, lasts)
		if changed {
			_ = k.ports.tickler.Tickle(port, everybody) // otherwise TCP retransmits a little later
		}
		holds = standby.IsValid() && k.ports.rules.StandbyLeft(port)
		return err
	})
	return holds, err
}

// Holds reports whether a group's answers are held back.
func (k *Kernel) Holds(group string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ports.holds(group)
}

// Release ends a hold. The clients get the data that was held back.
func (k *Kernel) Release(group string) error {
	return k.withPort(group, func(port uint16) error { return k.ports.release(group, port) })
}

// Discard destroys the connections whose answers are held back, and then ends the hold. If one
// can't be destroyed, the hold stays. A hold by [Kernel.WatchStandby] counts too, but ends only there.
func (k *Kernel) Discard(group string) error { return k.withPort(group, k.ports.discard) }

// withPort calls do with a group's port, under the lock.
func (k *Kernel) withPort(group string, do func(port uint16) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	port, known := k.ports.byGroup[group]
	if !known || k.groups.byName[group] == nil {
		return &GroupError{group, errors.New("no database port is configured, so replies can't be held back")}
	}
	return do(port)
}

// Refuse is like [ServerPort.Disconnect], but new connections fail at once at a VIP too.
func (k *Kernel) Refuse(name string, port uint16) error {
	return k.ifUp(name, func(g *group) error { return k.ports.refuse(g, port) })
}

// ifUp calls do under the lock, if the guard is open for a group.
func (k *Kernel) ifUp(name string, do func(*group) error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g := k.groups.byName[name]; g != nil && k.clock() < g.openUntil {
		return do(g)
	}
	return nil
}

// ServerPort returns the control of one port of a group.
func (k *Kernel) ServerPort(group string, port uint16) ServerPort { return ServerPort{k, group, port} }

// PortScreen returns the control of the screen of a group's port.
func (k *Kernel) PortScreen(group string) PortScreen { return PortScreen{k, group} }

// Clients returns the part that lists and tickles the VIPs' clients.
func (k *Kernel) Clients() *Clients { return &k.clients }
