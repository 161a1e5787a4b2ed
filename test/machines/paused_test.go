package machines_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	viaVIP      = route{"the VIP", "web1", netip.AddrPortFrom(lab.VIP, serverPort)}
	viaOldMAC   = route{"the VIP at the guest's MAC", "web2", viaVIP.to}
	viaNodePort = route{"node_port", "web1", netip.AddrPortFrom(lab.Nodes[0].Addr, nodePort)}
	unguarded   = route{"the node's own address", "web1", netip.AddrPortFrom(lab.Nodes[0].Addr, serverPort)}
	routes      = []route{viaVIP, viaOldMAC, viaNodePort, unguarded}
)

// bystander asks for the VIP's MAC during the pause, and sends nothing that could correct the answer.
const bystander = "client"

// pause is one way to pause the primary through a failover.
type pause struct {
	name       string
	clockJumps bool // the emulator gets SIGSTOP; otherwise its monitor stops the guest and its clock
	timeOuts   bool // the commits that are sent during the pause are also cancelled during it
	quiet      bool // there is only one client, so even an emulated server reacts to its cancel at once
	lateDaemon bool // the daemon wakes only after all waits were cancelled, so it loses every race
}

var pauses = []pause{
	{name: "clock stands"},
	{name: "clock jumps", clockJumps: true},
	{name: "time-outs, clock jumps", timeOuts: true, clockJumps: true},
	{name: "one time-out, clock stands", timeOuts: true, quiet: true},
	{name: "time-outs, late daemon", timeOuts: true, lateDaemon: true},
}

// A primary that resumes after an unfenced failover acknowledges no row that the new one lacks.
func TestGuestPausedThroughFailover(t *testing.T) {
	tier.Long(t)
	for name, find := range map[string]func(*testing.T) server{"postgresql": postgreSQL, "mariadb": mariaDB, "mysql": mySQL} {
		t.Run(name, func(t *testing.T) {
			s := find(t)
			c := newDatabaseCluster(t, s)
			c.sh(viaOldMAC.from, fmt.Sprintf("ip neighbour replace %s lladdr %s dev eth0 nud permanent", lab.VIP, c.Guest("db1").MAC))
			for _, p := range pauses {
				c.story(p.name, func(c cluster) { (&pausedPrimary{cluster: c, pause: p, server: s}).play() })
			}
		})
	}
}

// pausedPrimary plays one pause.
type pausedPrimary struct {
	cluster
	pause
	server server

	busy, during, after []*session // they commit all the time, once during the pause, and once after it
	admin               *sql.DB    // bypasses the guard
	clients             sync.WaitGroup
}

func (p *pausedPrimary) play() {
	p.attachClients()
	ctx, hangUp := context.WithCancel(p.t.Context())
	defer p.clients.Wait()
	defer hangUp()
	for _, s := range p.busy {
		p.clients.Go(func() {
			for s.insert(ctx) == nil {
			}
		})
	}
	time.Sleep(time.Second)
	if p.lateDaemon {
		p.must(p.SignalDaemon("db1", syscall.SIGSTOP))
	}
	p.pauseDuring(func() { p.failOver(ctx) })
	for _, s := range p.after {
		p.clients.Go(func() { s.insert(ctx) })
	}
	if p.lateDaemon {
		p.cancelAllWaits(ctx)
		// As if the guest had answered an ARP request in the last moment of its lease.
		p.sh(bystander, fmt.Sprintf("ip neighbour replace %s lladdr %s dev eth0 nud stale", lab.VIP, p.Guest("db1").MAC))
		p.must(p.SignalDaemon("db1", syscall.SIGCONT))
	}
	if p.timeOuts && p.server.cancelDiverges {
		p.rebuildIfDiverged()
	}
	if primary := p.awaitPair(); primary != "db2" {
		p.t.Fatalf("the primary is %s after the resume", primary)
	}
	p.expectNewMAC()
	p.expectArrivals()
	kept := p.rows(p.pool(p.server, viaVIP))

	// A reply that still lay in one of the guest's sockets could leave when the VIP returns.
	p.makeGuestPrimary()
	hangUp()
	p.clients.Wait()
	p.expectNoLoss(kept)
}

func (p *pausedPrimary) rebuildIfDiverged() {
	var guest api.DatabaseNode
	p.awaitStatus("db2", func(s api.Status) bool {
		nodes := lab.GroupOf(s).Database.Nodes
		guest = nodes[slices.IndexFunc(nodes, func(n api.DatabaseNode) bool { return n.Node == "db1" })]
		return guest.MayTakeOver || guest.State == api.DatabaseDiverged
	})
	if !guest.MayTakeOver {
		p.t.Log(p.sh("db1", "solevip db rebuild db"))
	}
}

func (p *pausedPrimary) makeGuestPrimary() {
	p.eventually(func() error {
		if p.awaitPair() == "db1" {
			return nil
		}
		_, err := p.Ask(p.ctx(), "db2", "", "switchover", "db", "--to", "db1")
		return fmt.Errorf("db1 is not the primary; the last switchover: %v", err)
	})
}

func (p *pausedPrimary) attachClients() {
	p.makeGuestPrimary()
	for _, r := range routes {
		if !p.quiet || r == viaNodePort {
			p.during = append(p.during, p.attach(p.server, r))
		}
		if !p.quiet {
			p.busy, p.after = append(p.busy, p.attach(p.server, r)), append(p.after, p.attach(p.server, r))
		}
	}
	p.admin = p.pool(p.server, unguarded)
	p.must(p.admin.PingContext(p.ctx()))
	// The emulator is slow when code runs for the first time, which would favour the daemon.
	p.must(p.attach(p.server, viaVIP).timeOut(p.ctx()))
	p.awaitPair()
}

func (p *pausedPrimary) pauseDuring(f func()) {
	if p.clockJumps {
		p.must(p.PauseDuring("db1", f))
		return
	}
	monitor, err := p.Guest("db1").Monitor(p.ctx())
	p.must(err)
	defer monitor.Close()
	p.must(monitor.PauseDuring(p.ctx(), f))
}

// failOver is what happens while the guest is paused.
func (p *pausedPrimary) failOver(ctx context.Context) {
	for _, s := range p.during {
		p.clients.Go(func() { s.insert(ctx) })
	}
	time.Sleep(time.Second)
	if p.timeOuts {
		for _, s := range slices.Concat(p.busy, p.during) {
			p.clients.Go(func() { s.timeOut(ctx) })
		}
	}
	p.awaitStatus("db2", func(s api.Status) bool { return lab.GroupOf(s).Up })
	p.sh(bystander, "ip neighbour flush all")
	conn, err := p.Dial(p.ctx(), bystander, viaVIP.to.String())
	p.must(err)
	conn.Close()
	p.attach(p.server, viaVIP)  // the new primary commits
	time.Sleep(6 * time.Second) // its second burst of announcements is over
}

// cancelAllWaits makes the old server report its commits as successful. That their rows become
// visible proves that only the guard keeps the replies from the clients.
func (p *pausedPrimary) cancelAllWaits(ctx context.Context) {
	time.Sleep(time.Second)
	p.eventually(func() error {
		for _, s := range slices.Concat(p.busy, p.during, p.after) {
			s.cancelThrough(ctx, p.server, p.admin) // fails if the session has ended
		}
		visible := p.rows(p.admin)
		for _, r := range []route{viaOldMAC, viaNodePort, unguarded} {
			committed := func(s *session) bool { return s.route == r && visible[s.last.Load()] }
			if p.server.cancelCommits && !slices.ContainsFunc(slices.Concat(p.during, p.after), committed) {
				return fmt.Errorf("the old primary has committed no row that came through %s", r.name)
			}
		}
		return nil
	})
	time.Sleep(p.TTL) // the kernel alone must keep the replies until the lease has ended
}

// expectArrivals checks that the old server got statements after it was deposed.
func (p *pausedPrimary) expectArrivals() {
	log := p.sh("db1", "grep -a 'INSERT INTO shop' /srv/log | tail -n 500")
	arrived := map[string]int{}
	for _, s := range slices.Concat(p.during, p.after) {
		if strings.Contains(log, insertion(s.last.Load())) {
			arrived[s.name]++
		}
	}
	if p.t.Log("statements that reached the deposed primary:", arrived); len(arrived) == 0 {
		p.t.Error("the pause has proved nothing")
	}
}

func (p *pausedPrimary) expectNewMAC() {
	p.eventually(func() error {
		if entry := p.sh(bystander, "ip neighbour show "+lab.VIP.String()); !strings.Contains(entry, p.Guest("db2").MAC.String()) {
			return fmt.Errorf("a client's neighbour entry doesn't name the new primary: %s", entry)
		}
		return nil
	})
}

// expectNoLoss takes the rows of the primary that took over.
func (p *pausedPrimary) expectNoLoss(kept map[int64]bool) {
	later := p.rows(p.pool(p.server, viaVIP))
	total, lost := 0, map[route]int{}
	for _, s := range slices.Concat(p.busy, p.during, p.after) {
		for _, row := range s.acknowledged {
			if total++; !kept[row] || !later[row] {
				lost[s.route]++
			}
		}
	}
	p.t.Logf("%d rows were acknowledged", total)
	if p.server.cancelCommits && p.timeOuts {
		// This is the documented limit, and it shows that the test sees a loss.
		p.t.Logf("%d cancelled commits that bypassed the guard were acknowledged and lost", lost[unguarded])
		if p.lateDaemon && lost[unguarded] == 0 {
			p.t.Error("the cancels have proved nothing")
		}
		delete(lost, unguarded)
	}
	for r, n := range lost {
		p.t.Errorf("%d rows that were acknowledged through %s are lost", n, r.name)
	}
}
