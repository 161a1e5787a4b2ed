package ledgers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/raftnode/rafttrace"
	"github.com/solevip/solevip/vrrp"
)

// process is one run of the daemon, put together as cmd/solevip does it.
type process struct {
	*machine
	boot     arbiter.Boot
	home     string
	lifetime context.Context
	stop     context.CancelCauseFunc

	daemon       *daemon.Daemon // nil until it is made
	ending       bool           // it was told to end or to reload, or its disk failed
	port         *listener
	adverts      map[string]chan vrrp.Heard // by group
	writeFailed  bool
	registered   bool
	sent, agreed time.Duration // of its last beat that was agreed
}

var errKilled = errors.New("killed")

func newProcess(m *machine) *process {
	p := &process{machine: m, boot: m.boot(), home: m.home(), adverts: map[string]chan vrrp.Heard{}}
	p.lifetime, p.stop = context.WithCancelCause(context.Background())
	m.w.must(os.MkdirAll(filepath.Join(p.home, "run"), 0o700))
	m.w.must(os.MkdirAll(filepath.Join(p.home, "state"), 0o700))
	for _, group := range m.w.plan.groups {
		p.adverts[group] = make(chan vrrp.Heard, 16)
	}
	if m.votes {
		p.port = &listener{p: p, queue: make(chan net.Conn, 128), done: make(chan struct{})}
	}
	return p
}

func (p *process) dead() bool { return p.running != p }

// do runs f with the world's lock, unless the process is dead.
func (p *process) do(f func()) error {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.dead() {
		return errKilled
	}
	f()
	return nil
}

// uptime is what every machine's clock reads when a history begins.
const uptime = time.Hour

func (p *process) clock() time.Duration { return uptime + p.w.now() }

// run is the process from its start to its exit.
func (p *process) run() {
	err := p.work()
	p.do(func() {
		p.w.log("%s: the daemon ends: %v", p.name, err)
		if !p.ending {
			p.w.audit.broken(endedByItself, "the daemon on %s ended by itself: %v", p.name, err)
		}
		p.kill()
		if errors.Is(err, daemon.ErrLeft) {
			p.start()
		}
	})
}

func (p *process) work() error {
	o := p.options()
	open := p.openRemote
	if p.votes {
		open = p.openRaft
	}
	ledger, err := open(o.Log)
	if err != nil {
		return err
	}
	defer ledger.Close()
	o.Ledger = ledger
	d, err := daemon.New(o)
	if err != nil {
		return err
	}
	p.do(func() { p.daemon = d; p.w.changed() })
	return d.Run(p.lifetime)
}

// end tells the daemon to hand everything over and exit.
func (p *process) end(cause error) {
	p.ending = true
	p.w.changed()
	p.stop(cause)
}

// reload has the next process take over what is up, unless the daemon refuses.
func (p *process) reload() {
	d := p.daemon
	if d == nil || p.ending {
		return
	}
	p.ending = true
	p.w.changed()
	go func() {
		ctx, cancel := context.WithTimeout(p.lifetime, p.w.plan.timing.TTL)
		defer cancel()
		if err := d.Leave(ctx, p.w.plan.groups); err != nil {
			p.do(func() {
				p.w.log("%s: the reload is refused: %v", p.name, err)
				p.ending = p.lifetime.Err() != nil
				p.w.changed()
			})
		}
	}()
}

func (p *process) options() daemon.Options {
	w, t := p.w, p.w.plan.timing
	o := daemon.Options{
		Node: p.name, Cluster: p.cluster, Version: "history", Boot: p.boot, Machine: "machine-" + p.name, Arbiter: p.arbiter, Exclusive: true,
		TTL: t.TTL, Margin: t.Margin, PublishEvery: t.TTL, ShortHistory: !p.votes, RunDir: filepath.Join(p.home, "run"),
		Clock: p.clock, Hook: p.hook, Fencing: map[string]*fence.Plan{}, Log: slog.New(diary{p}),
	}
	for _, m := range w.machines {
		if m.cluster != p.cluster {
			continue
		}
		o.Nodes = append(o.Nodes, daemon.Node{Name: m.name, Arbiter: m.arbiter, Address: m.address})
		if m == p.machine || m.arbiter || p.arbiter {
			continue
		}
		plan, err := fence.NewPlan([]fence.Level{{device{p, m}}}, fence.Budgets{})
		if err != nil {
			panic(err)
		}
		o.Fencing[m.name] = plan
	}
	if !p.arbiter {
		o.Kernel = kernel{p}
	}
	if w.plan.failsafe && !p.arbiter {
		o.AskSuccessor = p.askSuccessor
	}
	if p.cluster == w.members[0].cluster {
		for i, name := range w.plan.groups {
			o.Groups = append(o.Groups, p.group(i, name))
		}
	}
	return o
}

// group is the i-th group of the file. Each prefers another member.
func (p *process) group(i int, name string) daemon.Group {
	address, script := netip.AddrFrom4([4]byte{10, 0, 1, byte(i + 1)}), hook.Hook{Path: "/bin/true", Timeout: 30 * time.Second}
	g := daemon.Group{
		Name: name, Protection: arbiter.ProtectFence, Member: !p.arbiter, Priority: map[string]uint8{},
		Addresses: []string{address.String() + "/24"}, Unique: []string{address.String()}, Promote: script, Demote: script,
	}
	for k := range p.w.members {
		g.Priority[p.w.members[(i+k)%len(p.w.members)].name] = uint8(200 - 10*k)
	}
	if g.Member {
		g.Instances = []daemon.Instance{{Link: advertiser{p, name}, Router: vrrp.Config{
			VRID: uint8(50 + i), Priority: g.Priority[p.name], Interval: time.Second, Address: p.address, Addresses: []netip.Addr{address}, Protected: true,
		}}}
	}
	return g
}

// ledger is a backend as the daemon sees it.
type ledger interface {
	daemon.Arbiter
	io.Closer
}

func (p *process) openRaft(log *slog.Logger) (ledger, error) {
	w, t := p.w, p.w.plan.timing
	o := raftnode.Options{
		Self: p.name, Cluster: p.cluster, Dir: filepath.Join(p.home, "state"), TLS: p.tls, Insecure: p.tls == nil,
		TTL: t.TTL, Heartbeat: t.Heartbeat, Log: log, Listener: p.port, Dial: p.dial,
	}
	for _, m := range w.voters {
		o.Peers = append(o.Peers, raftnode.Peer{Name: m.name, Address: m.endpoint(), Arbiter: m.arbiter})
	}
	n, err := raftnode.Start(rafttrace.With(context.Background(), &rafttrace.Trace{
		Opened: func(file io.Closer) { w.do(func() { w.logs = append(w.logs, file) }) },
		Write:  p.write,
		Leads:  func(term uint64) { p.do(func() { w.audit.leads(p, term) }) },
	}), o)
	if err != nil { // only a sick disk excuses that
		p.do(func() {
			w.audit.left(p, err)
			p.end(err)
		})
		return nil, err
	}
	go func() {
		if err, failed := <-n.Failed(); failed {
			p.do(func() {
				w.audit.left(p, err)
				p.end(err)
			})
		}
	}()
	return raftLedger{n, p}, nil
}

type raftLedger struct {
	*raftnode.Node
	p *process
}

func (l raftLedger) Abilities() daemon.Abilities { return daemon.Abilities{StepDown: l.StepDown} }

func (l raftLedger) Status() daemon.LedgerStatus {
	s := l.Node.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Voters: s.Voters, Problems: s.Problems, Seats: s.Seats}
}

func (l raftLedger) Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error) {
	return l.p.propose(ctx, c, l.Node.Propose)
}

func (p *process) openRemote(log *slog.Logger) (ledger, error) {
	o := remote.Options{Cluster: p.cluster, Node: p.name, TLS: p.tls, TTL: p.w.plan.timing.TTL, Dir: filepath.Join(p.home, "state"), Log: log, Dial: p.dial}
	for _, m := range p.w.voters {
		o.Arbiters = append(o.Arbiters, m.endpoint())
	}
	l, err := remote.Open(o)
	return remoteLedger{l, p}, err
}

type remoteLedger struct {
	*remote.Ledger
	p *process
}

func (l remoteLedger) Abilities() daemon.Abilities {
	return daemon.Abilities{RenewalTimeout: l.RenewalTimeout}
}

func (l remoteLedger) Status() daemon.LedgerStatus {
	s := l.Ledger.Status()
	return daemon.LedgerStatus{Leader: s.Leader, Quorum: s.Quorum, Problems: s.Problems, Seats: s.Seats}
}

func (l remoteLedger) Propose(ctx context.Context, c arbiter.Command) (arbiter.Record, error) {
	return l.p.propose(ctx, c, l.Ledger.Propose)
}

// propose shows the audit what was agreed.
func (p *process) propose(ctx context.Context, c arbiter.Command, to func(context.Context, arbiter.Command) (arbiter.Record, error)) (arbiter.Record, error) {
	sent := p.w.now()
	r, err := to(ctx, c)
	if err == nil {
		p.do(func() { p.w.audit.agreed(p, c, sent) })
	}
	return r, err
}

// advertiser is a group's VRRP socket.
type advertiser struct {
	p     *process
	group string
}

func (a advertiser) Send(adverts ...vrrp.Advert) (err error) {
	for _, advert := range adverts {
		err = errors.Join(err, a.send(advert))
	}
	return err
}

// Follow reports nothing, because the address never changes.
func (a advertiser) Follow(context.Context, func(netip.Addr, error)) {}

func (a advertiser) send(advert vrrp.Advert) error {
	p := a.p
	p.do(func() {
		for _, m := range p.w.members {
			if m == p.machine || m.running == nil || p.w.noAdverts || p.w.net.path(p.machine, m).cuts > 0 {
				continue
			}
			select {
			case m.running.adverts[a.group] <- vrrp.Heard{Advert: advert, From: p.address}:
			default:
			}
		}
	})
	return nil
}

func (a advertiser) Run(ctx context.Context, deliver func(vrrp.Heard)) error {
	for {
		select {
		case heard := <-a.p.adverts[a.group]:
			deliver(heard)
		case <-ctx.Done():
			return nil
		}
	}
}
