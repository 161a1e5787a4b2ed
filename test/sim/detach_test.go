package sim

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// operate runs an operator's command on the server's node, one at a time, and calls then if it succeeds.
func (s *Server) operate(req api.DetachRequest, then func()) {
	p := s.n.process
	req.Group, req.Operator = s.n.own(s.data.group), "ann"
	s.operated = p
	p.request(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		err := p.Detach(ctx, req)
		p.tell("operator", func() {
			if s.operated = nil; err == nil {
				then()
			}
		})
		return err
	})
}

// operable reports whether an operator can run a command for the server now.
func (s *Server) operable() bool {
	p := s.n.process
	return p != nil && !p.paused && s.operated != p
}

// detach is solevip db detach: the ledger first, then the server becomes an ordinary one.
func (s *Server) detach() {
	primary := s.n.replica.Groups[s.data.group].Data.Primary
	if !s.operable() || !s.works() || primary == "" || s.writable && primary != s.n.name {
		return
	}
	s.note("solevip db detach")
	s.operate(api.DetachRequest{Primary: primary}, func() {
		s.ordinary, s.startsWritable, s.acknowledges = true, primary == s.n.name, false
		s.note("is an ordinary one, writable: %v", s.startsWritable)
		if s.up && s.startsWritable {
			s.openAlone()
		}
	})
}

// openAlone makes an ordinary server writable.
func (s *Server) openAlone() {
	s.applyAll()
	s.source, s.writable = nil, true
	s.unwait()
	s.data.becameWritable(s)
}

// attach is solevip db init on a detached server: the server first, then the ledger.
func (s *Server) attach() {
	data := s.n.replica.Groups[s.data.group].Data
	due := data.IsOrdinary(s.n.name)
	if data.IsDetached() {
		due = data.Primary == s.n.name
	}
	if !due || !s.operable() {
		return
	}
	s.note("solevip db init")
	s.ordinary, s.startsWritable = false, false
	s.operate(api.DetachRequest{Undo: true}, func() { s.n.w.audit.Attached++ })
}

// attachAll is an operator who sets up again whatever the status shows as detached.
func (d *Data) attachAll() {
	for _, s := range d.servers {
		s.attach()
	}
}

// detached is that the ledger knows of every ordinary server, and that a writable one has no rival.
func (a *Audit) detached(c arbiter.Command, after arbiter.Record) {
	if detach, is := c.(arbiter.Detach); is && !detach.Undo {
		a.Detached++
	}
	for _, d := range a.w.data {
		g := after.Groups[d.group]
		for _, s := range d.servers {
			rival := !g.Holder.IsZero() && g.Holder.Node != s.n.name || g.Data.Primary != s.n.name || g.Data.Standby != ""
			switch {
			case s.ordinary && (!g.Data.IsOrdinary(s.n.name) || g.Data.Standby == s.n.name):
				a.w.fail("detach", "the server of %s is an ordinary one; after %v the ledger has %+v", s.n.name, c, g.Data)
			case s.startsWritable && (rival || !g.Data.IsDetached()):
				a.w.fail("detach", "the server of %s starts writable; after %v the ledger has %+v", s.n.name, c, g)
			}
		}
	}
}

// leftAlone is that solevip does nothing to the ordinary server of a detached database.
func (a *Audit) leftAlone(s *Server, does string) {
	if s.startsWritable {
		a.w.fail("detach", "%s does this to its detached server: %s", s.n.name, does)
	}
}

func rejoins(p *Plan) { p.Manual = false }

// detachAll lets a world without faults run until every server is an ordinary one.
func (w *World) detachAll(primary *Node) bool {
	for _, s := range w.data[0].servers {
		for end := w.now + recovery; w.Found == "" && !s.ordinary; w.runTo(w.now + 500*time.Millisecond) {
			if s.detach(); w.now > end {
				w.fail("liveness", "the server of %s is not detached", s.n.name)
			}
		}
	}
	return w.Found == "" && w.awaits("the primary is writable", func() bool { return w.data[0].on(primary).writable })
}

// attachesAgain is that all is well after db init on every node.
func (w *World) attachesAgain() {
	w.heal()
	w.runTo(w.now + recovery)
	w.audit.recovered()
}

// detachedPrimaryDies crashes the primary of a detached database for a while. No node takes over.
func detachedPrimaryDies(w *World) {
	if primary, ok := w.paired(); ok && w.detachAll(primary) {
		primary.halt("machine crashes")
		w.runTo(w.now + 15*time.Second)
		primary.boot()
		w.awaits("the primary has g1 up again", func() bool { return primary.answers("g1") })
		w.attachesAgain()
	}
}

// detachedTwice is an operator who changes her mind twice, while copies of her commands are under way.
func detachedTwice(w *World) {
	primary, ok := w.paired()
	if !ok || !w.detachAll(primary) {
		return
	}
	w.calm = false // from now on commands are copied
	w.data[0].attachAll()
	w.runTo(w.now + 2*time.Second)
	w.calm = true
	if w.detachAll(primary) {
		w.runTo(w.now + copiesLast)
		w.attachesAgain()
	}
}
