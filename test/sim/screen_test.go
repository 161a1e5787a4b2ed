package sim

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/network/screen"
)

// Clients that connect to the primary's own address from the standby's machine, and cancel a
// statement just after its commit has begun to wait.

// replicaPort is the remote port of each replication connection.
const replicaPort = 40000

// screening is the part of a kernel that exempts connections from a hold, and stops requests.
type screening struct {
	rules    screen.Rules
	report   func(screen.Request) // to the daemon that set the rules
	stopped  map[uint32]func()    // what each request does at the server, by its sequence number
	sessions []dbstate.Session    // the clients at the server's own address
}

// screenCalls is what a daemon's guard remembers. Like the real one, it calls the kernel only for a change.
type screenCalls struct {
	rules    screen.Rules
	requests chan screen.Request
}

func (h holding) Requests() <-chan screen.Request { return h.calls.requests }

func (h holding) Screen(r screen.Rules) error {
	was := h.calls.rules
	if r.Cancels == was.Cancels && r.NewConnections == was.NewConnections && r.Logins == was.Logins &&
		slices.Equal(r.Exempt, was.Exempt) {
		return nil
	}
	h.calls.rules = r
	return h.guard("screen", func(k *held) {
		k.rules, k.report = r, func(r screen.Request) { h.p.hand(func() { h.calls.requests <- r }) }
	})
}

func (h holding) Pass(all []screen.Request) error {
	return h.guard("pass", func(k *held) {
		for _, r := range all {
			k.stopped[r.Sequence]()
		}
	})
}

func (h holding) Sessions(ctx context.Context) ([]dbstate.Session, error) {
	var all []dbstate.Session
	err := h.p.wait(ctx, "database", h.s.data.group+" sessions", func(answer func()) {
		if h.s.works() {
			all = h.s.sessions()
			answer()
		}
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

func (h holding) Connections() ([]screen.Connection, error) {
	var all []screen.Connection
	if err := h.guard("connections", func(*held) {
		for _, s := range h.s.sessions() {
			all = append(all, screen.Connection{From: netip.AddrPortFrom(s.Addr, s.Port)})
		}
	}); err != nil {
		return nil, err
	}
	return all, nil
}

func (s *Server) sessions() []dbstate.Session {
	all := slices.Clone(s.n.kernel.held.sessions)
	for _, r := range s.replicas() {
		all = append(all, dbstate.Session{Addr: r.n.address, Port: replicaPort, Exempt: true})
	}
	return all
}

// cancelsAtOnce runs a write whose cancel reaches the node a moment after its commit. A hidden
// cancel is one that the kernel can't recognise: it comes inside TLS, or as a KILL.
func (s *Server) cancelsAtOnce(from netip.Addr, hidden bool) (id int) {
	d, w, k := s.data, s.n.w, &s.n.kernel.held
	d.written++
	id, session := d.written, len(k.sessions)
	client := netip.AddrPortFrom(from, uint16(id))
	k.sessions = append(k.sessions, dbstate.Session{Addr: from, Port: client.Port(), Writes: true})
	s.write(id, func(ok bool) {
		if k.sessions[session].Writes = false; ok {
			s.send(heldAnswer{id: id, client: client})
		}
	})
	cancel := func() {
		if i := slices.IndexFunc(s.commits, func(c *commit) bool { return s.log[c.at-1] == id }); i >= 0 && s.works() {
			s.note("a cancel of write %d ends its wait", id)
			own := s.commits[i]
			s.commits = slices.Delete(s.commits, i, i+1)
			own.answer(true)
		}
	}
	w.after(time.Millisecond, func() {
		if !k.rules.NewConnections && (hidden || !k.rules.Cancels) {
			cancel()
			return
		}
		if k.stopped == nil {
			k.stopped = map[uint32]func(){}
		}
		k.stopped[uint32(id)] = cancel
		k.report(screen.Request{From: netip.AddrPortFrom(from, 50000), Sequence: uint32(id), Cancel: !hidden})
	})
	return id
}

// sparesOnlyReplication is the invariant of a hold. It must spare no client, and a moment after its
// start it must spare the replicas that were connected then.
func (h holding) sparesOnlyReplication(k *held) {
	s, w, connected := h.s, h.s.n.w, h.s.replicas()
	if i := slices.IndexFunc(k.rules.Exempt, func(a netip.AddrPort) bool { return a.Port() != replicaPort }); i >= 0 {
		w.fail("G7", "the hold on %s spares the client %v", s.n.name, k.rules.Exempt[i])
	}
	w.after(time.Second, func() {
		for _, r := range s.replicas() {
			spared := slices.Contains(k.rules.Exempt, netip.AddrPortFrom(r.n.address, replicaPort))
			if k.judged && k.on && !spared && slices.Contains(connected, r) {
				w.fail("story", "the hold on %s stops the replication to %s", s.n.name, r.n.name)
			}
		}
	})
}

// pairOf returns the servers of a primary and of its standby.
func (w *World) pairOf(primary *Node) (own, standby *Server) {
	name := w.ledger.record.Groups["g1"].Data.Standby
	i := slices.IndexFunc(w.nodes, func(n *Node) bool { return n.name == name })
	return w.serverOf(primary, "g1"), w.serverOf(w.nodes[i], "g1")
}

// cancelledWhileCutOff is a story in which a primary loses its standby and the ledger, and some time
// later a client cancels a commit at once. The primary must not keep its hold once it is demoted.
func cancelledWhileCutOff(hidden bool, after time.Duration) func(*World) {
	return func(w *World) {
		primary, ok := w.paired()
		if !ok {
			return
		}
		w.data[0].quiet = w.now + 5*time.Second // or another commit would start the hold
		w.runTo(w.now + w.between(time.Second, 2*time.Second))
		s, standby := w.pairOf(primary)
		k := &primary.kernel.held
		w.data[0].part(20 * time.Second)
		w.runTo(w.now + after)
		s.cancelsAtOnce(standby.n.address, hidden)
		w.cut(primary, 0, 20*time.Second)
		if !w.awaits("the cancelled commit's answer is held", func() bool { return len(k.answers) > 0 }) {
			return
		}
		w.awaits("the demoted primary holds and stops nothing", func() bool {
			return !primary.running || &primary.kernel.held != k || !k.on && !k.rules.Active()
		})
		w.runTo(w.now + 12*time.Second)
		w.dies(primary)
	}
}

// cancelledWhileLagging is a story in which a connected standby confirms nothing for a while. The
// answer waits for it, and the hold ends with its cause. A later handover leaves no screen behind.
func cancelledWhileLagging(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.runTo(w.now + 2*time.Second)
	s, standby := w.pairOf(primary)
	d, k := w.data[0], &primary.kernel.held
	k.judged, standby.muteUntil = true, w.now+1900*time.Millisecond
	id := s.cancelsAtOnce(standby.n.address, false)
	w.runTo(w.now + 1800*time.Millisecond)
	if slices.Contains(d.acknowledged, id) {
		w.fail("G7", "%s acknowledged the cancelled write %d without its standby", primary.name, id)
	}
	w.awaits("the answer arrives", func() bool { return !k.on && slices.Contains(d.acknowledged, id) })
	k.judged = false
	s.die("it crashes")
	w.awaits("the demoted primary stops no request", func() bool { return !k.rules.Active() })
	w.dies(primary)
}

var (
	cancelledAtOnce = cancelledWhileCutOff(false, 0)
	killedAtOnce    = cancelledWhileCutOff(true, 1500*time.Millisecond)
)

var screenStories = []story{
	{"a commit at the primary's own address is cancelled at once", quickPair, cancelledAtOnce},
	{"a commit is killed at once, after the heartbeat is overdue", quickPair, killedAtOnce},
	{"a commit is cancelled at once while the standby confirms nothing", quickPair, cancelledWhileLagging},
}

func TestScreenStories(t *testing.T) { playAll(t, screenStories, *seeds/4) }

const screenFile = "database/internal/hold/screen.go"

var screenMistakes = []mistake{
	screenMistake("a cancel passes before the standby has confirmed anything", cancelledAtOnce,
		screenFile, "if r.confirmed ||", "if planted || r.confirmed ||"),
	screenMistake("a silent standby stops no new connection", killedAtOnce,
		screenFile, "NewConnections: sc.standbyIsSilent", "NewConnections: !planted && sc.standbyIsSilent"),
	screenMistake("a hold spares the members' addresses", cancelledAtOnce,
		screenFile, "from.Addr()); {", "from.Addr()); {\ncase planted && member:\n return roleExempt"),
	screenMistake("a hold stops replication", cancelledWhileLagging,
		screenFile, "case exempts &&", "case !planted && exempts &&"),
	screenMistake("a demoted primary keeps its screen", cancelledWhileLagging,
		"database/hold.go", "\tif watched || mayHold {", "\tif !planted && (watched || mayHold) {"),
}

func screenMistake(name string, play func(*World), file, old, new string) mistake {
	return mistake{name: name, in: quickPair, play: play, edits: []edit{{file, old, new}}}
}
