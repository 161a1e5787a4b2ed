package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// Process is one daemon, the real one. It can be frozen and killed between any two of its steps:
// whatever it wants of the world, and each reading of its clock, goes through here.
type Process struct {
	*daemon.Daemon
	endpointWatch
	n        *Node
	boot     arbiter.Boot
	file     file
	old      bool            // of the release before
	trial    bool            // the file is another one than that of who had it up before
	lifetime context.Context // for the requests of operators
	stop     context.CancelCauseFunc
	halted   atomic.Bool // frozen or dead: whoever reads the clock looks closer
	dead     atomic.Bool
	gone     chan struct{} // closed when it is killed
	thaws    atomic.Pointer[chan struct{}]
	pushes   chan arbiter.Record
	links    []*Link
	checks   map[string]*check

	weighted map[string]*check // see [Plan.Preempt]
	health   map[string]memberHealth

	// The world's.
	paused    bool
	started   bool // and not by a reload
	began     time.Duration
	pushed    uint64 // the newest record that it was given
	stopping  bool
	leaving   bool
	thawed    time.Duration           // when it was thawed last
	piles     bool                    // what reaches it while it is frozen piles up in its inbox
	held      []func()                // what is done when it is thawed
	readAt    time.Duration           // when it was last answered a reading of the ledger
	readIndex uint64                  // of the record in that answer
	permits   map[string]claim.Permit // by which its kernel's adapter has groups up
	ended     problem.Code            // why it says that its boot may do nothing more

	failedToPromote map[string]bool // at the last attempt, by group
	// unproved has the groups with a failed start, if only another start can show that it works now.
	unproved         map[string]bool
	failedPromotions int
}

// file is what a node's file says.
type file struct {
	ttl     time.Duration
	renames bool // its groups have their other names
	listing listing
	keyOff  bool // failsafe is turned off
	short   bool // it lacks the newcomer
	async   bool // see [Plan.Async]

	powerFence bool // the database needs one, despite [Plan.Unfenced]
}

// newFile is the node's file as somebody writes it now.
func (n *Node) newFile() file {
	p := n.w.plan
	f := file{ttl: p.TTL, renames: p.Renames && n.w.chance(50), listing: n.w.listing, async: p.Async}
	f.keyOff, f.short = p.Toggles && n.w.chance(25), n.w.short && n != n.w.newcomer()
	f.powerFence = p.Unfenced && (n.old || n.wantsFence || p.Switches && n.w.chance(30))
	if p.TTLs && n.w.chance(50) {
		f.ttl = 2 * p.TTL
	}
	return f
}

// longest is the longest ttl of any node's file.
func (p Plan) longest() time.Duration {
	if p.TTLs {
		return 2 * p.TTL
	}
	return p.TTL
}

var errKilled = errors.New("killed")

func newProcess(n *Node) *Process {
	p := &Process{
		began: n.w.now,
		n:     n, boot: n.bootID(), file: n.file, old: n.old, gone: make(chan struct{}), pushes: make(chan arbiter.Record, 1),
		checks: map[string]*check{}, permits: map[string]claim.Permit{}, failedToPromote: map[string]bool{},
		unproved: map[string]bool{}, weighted: map[string]*check{}, health: map[string]memberHealth{},
	}
	p.lifetime, p.stop = context.WithCancelCause(context.Background())
	return p
}

// begin starts the daemon.
func (p *Process) begin() {
	n := p.n
	n.w.log("%s: daemon starts, %v", n.name, p.boot)
	for _, s := range n.services {
		s.ending = false // hooks die with the daemon that ran them
	}
	for _, group := range n.w.groups {
		n.stack(group).read(p.file.listing)
	}
	d, err := daemon.New(p.options())
	if err != nil {
		panic(err)
	}
	p.Daemon = d
	n.w.audit.daemonStarts(p)
	n.w.stir(0)                              // it can't tell how old the beats are that it finds
	for l, until := range n.w.audit.leases { // who challenges it goes by the ttl that it registers with
		if l.boot == p.boot {
			n.w.audit.leases[l] = min(until, n.read()+p.file.ttl)
		}
	}
	go func() {
		var err error
		defer func() { p.tell("ends", func() { p.leaves(err); n.ended(p, err) }) }()
		err = d.Run(p.lifetime)
	}()
	n.ledger.push(n)
}

func (p *Process) options() daemon.Options {
	n, w := p.n, p.n.w
	o := daemon.Options{
		Node: n.name, Cluster: "sim", Version: "sim", Boot: p.boot, TTL: p.file.ttl, Margin: w.plan.Margin,
		Trial: p.trial, Exclusive: true, Machine: fmt.Sprintf("machine-%d", n.index), RejoinManually: n.manual, RunDir: n.runDir, Clock: p.clock, Hook: p.hook, Stuck: n.stuckHook, Ledger: &line{p}, Kernel: &netlink{p}, Copies: &courier{p},
		Fencing: map[string]*fence.Plan{}, Log: slog.New(&diary{p: p}), StateDir: n.stateDir(), ReconnectGrace: w.plan.Grace,
	}
	o.Inspect = p.endpointProblems
	o.Userspace = func(context.Context) string { return fmt.Sprint(n.softBoots.Load()) }
	if w.plan.Probes {
		o.Reachable, o.Pings = p.probe, p.probe
	}
	if w.plan.Virtual {
		o.Machine = arbiter.UnknownMachine
	}
	if !w.plan.Unnamed {
		o.UUID = n.uuid()
	}
	if n.dog.there {
		o.Watchdog, o.WatchdogTimeout = &driver{p}, w.plan.DogTime
	}
	if p.failsafe() {
		o.AskSuccessor, o.Next = p.askSuccessor, nextFile{p}
	}
	for _, m := range p.listed() {
		o.Nodes = append(o.Nodes, daemon.Node{Name: m.name, Address: m.address, Watchdog: m.dog.there})
		if m.name == n.name || !w.plan.hasDevices() && !p.file.powerFence {
			continue
		}
		plan, err := fence.NewPlan([]fence.Level{{&device{p: p, target: m}}}, fence.Budgets{Call: callLimit, Confirm: verifyPause, Proof: proofLimit, Total: fenceLimit})
		if err != nil {
			panic(err)
		}
		o.Fencing[m.name] = plan
		if w.plan.PowerOnAfterFence {
			o.PowerOnAfterFence = append(o.PowerOnAfterFence, m.name)
		}
	}
	for i, name := range w.groups {
		o.Groups = append(o.Groups, p.group(i, name))
	}
	if w.plan.Observed || w.plan.Preempt { // a failback needs the other members' checks of the fence devices
		o.PublishEvery, o.Notify = p.file.ttl, w.audit.chronicle.notified
	}
	if slices.Contains(w.voters(), "arb") {
		o.Nodes = append(o.Nodes, daemon.Node{Name: "arb", Arbiter: true, Address: w.nodes[w.plan.Members].address})
	}
	if n.votesOnly() {
		asArbiter(&o)
	}
	if w.plan.hasServices() {
		o.Item = p.item
		p.file.listing.configure(&o)
	}
	return o
}

// group is a group as the node's file has it. Each group prefers another member.
func (p *Process) group(i int, name string) daemon.Group {
	n, w := p.n, p.n.w
	address := netip.AddrFrom4([4]byte{10, 0, 1, byte(i + 1)})
	g := daemon.Group{
		Name: n.own(name), Member: true, Priority: map[string]uint8{},
		Addresses: []string{address.String() + "/24"}, Unique: []string{address.String()},
		Promote: hook.Hook{Path: "promote", Timeout: hookLimit}, Demote: hook.Hook{Path: "/bin/true", Timeout: hookLimit},
	}
	g.Protection, g.Accept = p.terms(name)
	for k := range w.plan.Members {
		g.Priority[w.nodes[(i+k)%w.plan.Members].name] = uint8(200 - 10*k)
	}
	if p.file.short {
		delete(g.Priority, w.newcomer().name)
	}
	if w.plan.Readers && i == 1 {
		g.Reads = w.groups[0]
	}
	g.NamesDatabase = w.serverOf(w.nodes[0], name) != nil
	if p.file.async {
		g.Async = []string{w.distant().name}
	}
	if s := w.serverOf(n, name); s != nil {
		g.Database = &daemon.Database{Server: &statements{p: p, s: s}, AloneAfter: w.plan.aloneAfter(),
			Never: w.plan.Never, CloseWithin: w.plan.demoteWithin()}
		g.Database.RebuildOnMissingLog = w.plan.RebuildsOnMissingLog
		if p.mayDiffer() {
			g.Database.Remote, g.Database.BackgroundVerify = (&statements{p: p, s: s}).remoteTables, true
		}
		g.Database.Admission = admission{p, name}
		if w.plan.Applications {
			g.Database.Clients = (&statements{p: p, s: s}).watchApplication()
		}
		if w.plan.TimeOuts {
			holdAnswers(g.Database)
		}
		for _, m := range w.nodes[:w.plan.Members] {
			g.Database.Peers = append(g.Database.Peers, dbstate.Peer{Node: m.name, Address: netip.AddrPortFrom(m.address, port)})
		}
	}
	p.configureFailback(&g, name)
	if n.votesOnly() {
		return g
	}
	c := &check{p: p, tells: make(chan bool, 16)}
	c.tells <- !n.ineligible[name]
	p.checks[name] = c
	p.noteHealth(name, !n.ineligible[name])
	g.Checks = append(g.Checks, c)
	if w.plan.SlowCheck != noSlowCheck && i == 0 {
		g.Checks = append(g.Checks, n.newSlowCheck())
	}
	l := w.segment(name).link(p)
	p.links = append(p.links, l)
	g.Instances = []daemon.Instance{{Link: l, Router: vrrp.Config{
		VRID: uint8(50 + i), Priority: g.Priority[n.name], Address: n.address, Addresses: []netip.Addr{address}, Protected: true,
	}}}
	return g
}

// clock is the node's, as this process reads it. One that is frozen stops here, and one that was
// killed ends here.
func (p *Process) clock() time.Duration {
	for p.halted.Load() {
		if p.dead.Load() {
			runtime.Goexit()
		}
		if thaw := p.thaws.Load(); thaw != nil {
			select {
			case <-*thaw:
			case <-p.gone:
			}
		}
	}
	return p.n.clock.At(time.Since(p.n.w.began))
}

// tell has the world do something, and waits for nothing.
func (p *Process) tell(kind string, do func()) { p.n.w.ask(ask{p: p, kind: kind, do: do}) }

// wait has the world do something and waits for its answer.
func (p *Process) wait(ctx context.Context, kind, what string, do func(answer func())) error {
	answered := make(chan struct{})
	p.n.w.ask(ask{p, kind, what, func() { do(func() { p.hand(func() { close(answered) }) }) }})
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return cmp.Or(context.Cause(ctx), ctx.Err())
	case <-p.gone:
		return errKilled
	}
}

// carry does something that the process asked for: now, or when it is thawed, or never.
func (p *Process) carry(do func()) {
	switch {
	case p.dead.Load():
	case p.paused:
		p.held = append(p.held, do)
	default:
		do()
	}
}

// hand gives the process something: now, or when it is thawed, or never. What is piled up while it
// is frozen is what its loop finds first; what is held back comes after the loop has looked at the
// time.
func (p *Process) hand(do func()) {
	if p.paused && p.piles && !p.dead.Load() {
		do()
		return
	}
	p.carry(do)
}

func (p *Process) freeze() {
	thaw := make(chan struct{})
	p.thaws.Store(&thaw)
	p.paused, p.piles = true, p.n.w.chance(50)
	p.halted.Store(true)
}

func (p *Process) thaw() {
	if p.dead.Load() || !p.paused {
		return
	}
	w := p.n.w
	w.log("%s: daemon thawed", p.n.name)
	p.paused, p.thawed = false, w.now
	w.stir(0)
	held := p.held
	p.held = nil
	wake := func() {
		p.halted.Store(false)
		close(*p.thaws.Load())
	}
	timersFirst := w.chance(50) // a timer may be looked at before what came meanwhile
	if timersFirst {
		wake()
	}
	for _, do := range held {
		w.after(0, func() { p.carry(do) })
	}
	if !timersFirst {
		w.after(0, func() {
			if p.paused {
				return // frozen anew at this very instant: by who will thaw it
			}
			wake()
		})
	}
}

// kill ends the process as kill -9 does: nothing that it does reaches anybody any more.
func (p *Process) kill() {
	if p.dead.Swap(true) {
		return
	}
	p.halted.Store(true)
	close(p.gone)
	p.stop(errKilled)
	for _, l := range p.links {
		l.unplug()
	}
}

// push gives the process the newest record, in place of one that it hasn't looked at yet.
func (p *Process) push(r arbiter.Record) {
	select {
	case <-p.pushes:
	default:
	}
	p.pushes <- r
}

// request is what an operator asks of the daemon.
func (p *Process) request(do func(ctx context.Context) error) {
	go func() {
		if err := do(p.lifetime); err != nil && !p.dead.Load() {
			p.n.w.log("%s: refused: %v", p.n.name, err)
		}
	}()
}

// silence is for how long a node must be watched to stand still, by the plan's ttl.
func (w *World) silence() time.Duration { return claim.Takeover(w.plan.TTL, w.plan.Margin) }

// diary is the daemon's log. The checks read two of its fields, and never a message: the code with
// which a boot ends, and the step that replaces a standby.
type diary struct {
	p    *Process
	with string
}

func (d *diary) Enabled(context.Context, slog.Level) bool { return !d.p.dead.Load() }

func (d *diary) Handle(_ context.Context, r slog.Record) error {
	text, fields := r.Message, map[string]string{}
	r.Attrs(func(a slog.Attr) bool {
		text += " " + a.String()
		fields[a.Key] = a.Value.String()
		return true
	})
	switch code := problem.Code(fields["ended"]); {
	case code != "":
		d.p.tell("log", func() { d.p.ended = code })
	case fields["step"] != "replace":
	case fields["error"] == "":
		d.p.tell("log", func() { d.p.n.w.data[0].on(d.p.n).beginsReplacement(d.p) })
	default:
		d.p.tell("log", func() { d.p.n.w.data[0].on(d.p.n).replacing.failed = true })
	}
	d.p.n.w.log("%s:   %s%s", d.p.n.name, text, d.with)
	return nil
}

func (d *diary) WithAttrs(as []slog.Attr) slog.Handler {
	with := d.with
	for _, a := range as {
		if a.Key != "component" {
			with += " " + a.String()
		}
	}
	return &diary{d.p, with}
}

func (d *diary) WithGroup(string) slog.Handler { return d }
