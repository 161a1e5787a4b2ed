package sim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// Stopped reads the notes that the server's unit leaves.
func (d *statements) Stopped() dbstate.Stop {
	if stop := d.s.stop.Load(); stop != nil {
		return *stop
	}
	return dbstate.Stop{}
}

// orderStop is systemctl stop. The unit notes it and tries to hand the group over. After a while it
// closes the server, which takes as long again to end.
func (s *Server) orderStop(long time.Duration) {
	w := s.n.w
	if !s.works() || s.stop.Load() != nil {
		return
	}
	s.note("systemctl stop")
	stop := &dbstate.Stop{Ordered: true, Undo: "systemctl start"}
	s.stop.Store(stop)
	s.stoppedAt = w.now
	s.starts++
	if g := s.n.replica.Groups[s.data.group]; g.Holder.Node == s.n.name && g.Data.Standby != "" {
		w.switchover(s.n, w.machine(s.n.replica.Nodes[g.Data.Standby].Boot), s.data.group)
	}
	w.after(long, func() {
		if s.stop.Load() == stop && len(s.commits) == 0 {
			s.writable = false
		}
	})
	w.after(2*long, func() {
		if s.stop.CompareAndSwap(stop, &dbstate.Stop{Ordered: true, Done: true, Undo: stop.Undo}) {
			s.die("ends in order")
		}
	})
}

// undoStop is systemctl start.
func (s *Server) undoStop() {
	if s.stop.Swap(nil) != nil {
		s.die("ends in order")
		s.note("systemctl start")
		s.unit()
	}
}

// stopHeard is how long a daemon may take to see a stop: a look that hangs, and the next one.
const stopHeard = 4 * time.Second

// respectsStop is that a daemon which had the time to see a stop does not put the server to work.
func (a *Audit) respectsStop(p *Process, s *Server, does string) {
	if s.stop.Load() != nil && a.w.now > max(s.stoppedAt, p.began, p.thawed)+stopHeard {
		a.w.fail("stop", "%s %s; an operator stopped its server at %v", s.n.name, does, s.stoppedAt)
	}
}

// proposes judges a command when it is sent.
func (a *Audit) proposes(p *Process, c arbiter.Command) {
	if c, is := c.(arbiter.AddStandby); is {
		a.w.data[0].proposed = c.Standby
	}
	a.keepsStandby(p, c)
	a.keepsPromise(p, c)
	a.staysAsynchronous(p, c)
	a.requestsFailback(p, c)
	take, takes := plainCommand(c).(arbiter.Take)
	if !takes || !a.w.plan.Stops {
		return
	}
	if s := a.w.serverOf(p.n, take.Group); s != nil {
		a.respectsStop(p, s, "asks for "+take.Group)
	}
}

func stops(p *Plan)     { p.Stops = true }
func goesAlone(p *Plan) { p.Never = false }

// stopsPrimary stops the primary's server. The standby takes over, and the server stays stopped.
func stopsPrimary(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	s := w.data[0].on(primary)
	s.orderStop(w.between(time.Second, 5*time.Second))
	w.runTo(w.now + 20*time.Second)
	if up := w.upOn("g1"); s.up || len(up) != 1 || up[0] == primary.name {
		w.fail("stop", "g1 is up on %v, and the server of %s runs: %v", up, primary.name, s.up)
	}
	s.undoStop()
	w.comesBack(0)
}

// stopsLonePrimary stops a primary slowly, while no node can take over.
func stopsLonePrimary(w *World) {
	w.stopLonePrimary(func(n *Node) {
		n.kill("daemon killed")
		w.after(time.Second, n.start)
	})
}

// stoppedWithoutQuorum has a new daemon see the stop long before it can read the ledger.
func stoppedWithoutQuorum(w *World) {
	w.stopLonePrimary(func(n *Node) {
		n.stopAndStart() // it releases its groups, so that the cut leads to no fence
		w.runTo(w.now + 15*time.Second)
		w.cut(n, bothWays, 10*time.Second)
		w.after(time.Second, n.reload)
	})
}

func (w *World) stopLonePrimary(meanwhile func(*Node)) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.data[0].part(time.Minute)
	if !w.awaits("the primary goes on alone", func() bool { return w.ledger.record.Groups["g1"].Data.Standby == "" }) {
		return
	}
	s := w.data[0].on(primary)
	s.orderStop(2 * stopHeard)
	w.runTo(w.now + 20*time.Second)
	meanwhile(primary)
	w.runTo(w.now + 20*time.Second)
	s.undoStop()
	w.comesBack(0)
}
