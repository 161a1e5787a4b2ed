package sim

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/private"
)

// statements is a daemon's way to the database server of its machine: [database.Driver].
type statements struct {
	database.Driver // nil: no simulated daemon reaches the other methods

	p *Process
	s *Server

	signalReader
	proofs  int
	nominee string // from the start of its proof until the ledger names it
}

var (
	errDown     = errors.New("can't connect to the server")
	errShutOut  = errors.New("the account is locked")
	errStuck    = errors.New("what was received is not applied")
	errWritable = errors.New("the server is writable")
	errEnded    = errors.New("the server was restarted or became a replica after it was demoted")
	errNoMarker = errors.New("the standby can't confirm a write")
)

// port is that of every server.
const port = 3306

func (d *statements) call(ctx context.Context, what string, do func(done func(error))) error {
	var came error
	lost := d.p.wait(ctx, "database", d.s.data.group+" "+what, func(answer func()) {
		if what != "check" && what != "disable sync" && what != "test disks" && !strings.Contains(what, "heartbeat") {
			d.s.n.w.audit.leftAlone(d.s, what)
		}
		if what == "catch up" {
			d.s.n.w.audit.respectsStop(d.p, d.s, "begins to open its server")
		}
		d.s.n.w.after(d.s.n.w.hop(), func() { do(func(err error) { came = err; answer() }) })
	})
	return errors.Join(lost, came)
}

// now does something on a server that answers. One that hangs does so later, if ever.
func (d *statements) now(ctx context.Context, what string, do func() error) error {
	return d.call(ctx, what, func(done func(error)) { d.when(do, done) })
}

func (d *statements) when(do func() error, done func(error)) {
	s, w := d.s, d.s.n.w
	switch {
	case !s.up || !s.n.running:
		done(errDown)
	case w.now < s.hangs:
		runCount := s.runCount
		w.after(s.hangs-w.now, func() {
			if s.runCount == runCount { // a session of a former server is gone
				d.when(do, done)
			}
		})
	default:
		done(do())
	}
}

// until tries something again and again, while the server lives that it began with.
func (d *statements) until(ctx context.Context, what string, do func() (bool, error)) error {
	return d.call(ctx, what, func(done func(error)) {
		runCount := d.s.runCount
		var try func()
		try = func() {
			if ctx.Err() != nil {
				return
			}
			if d.s.runCount != runCount || !d.s.up {
				done(errDown)
				return
			}
			ready, err := do()
			if ready || err != nil {
				done(err)
				return
			}
			d.s.n.w.after(10*time.Millisecond, try)
		}
		d.when(func() error { return nil }, func(err error) {
			if err != nil {
				done(err)
				return
			}
			try()
		})
	})
}

func (d *statements) Abilities() database.Abilities {
	return database.Abilities{Swaps: true, MayDiffer: d.p.mayDiffer()}
}

// Progress and Backlog work only where replies are held: see [holding]. That keeps other worlds quick.
func (*statements) Progress(context.Context) (database.Progress, error) {
	return database.Progress{}, errors.ErrUnsupported
}

func (*statements) Backlog(context.Context) (dbstate.Backlog, error) {
	return dbstate.Backlog{}, errors.ErrUnsupported
}

// The server's start and Follow remove unacknowledged commits, and its demotion needs no preparation.

func (*statements) Trim(context.Context, string) error           { return nil }
func (*statements) Flush(context.Context) error                  { return nil }
func (*statements) Places(context.Context) (int, error)          { return 100, nil }
func (*statements) FeedsRewind(context.Context) (bool, error)    { return false, nil }
func (*statements) CheckReplace(context.Context) (string, error) { return "", nil }
func (*statements) KillCommand() string                          { return "" }

func (d *statements) Check(ctx context.Context) dbstate.State {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s := d.s
	var answered, unanswered dbstate.State
	err := d.call(ctx, "check", func(done func(error)) {
		if unanswered = s.unanswered(); !s.up || !s.has(lateChecks) {
			d.when(func() error {
				s.checks++
				answered = s.state()
				answered.Due = d.letInDue()
				return nil
			}, done)
		}
	})
	if err == nil {
		return answered
	}
	unanswered.Recovery = s.recovery
	unanswered.Problems = []dbstate.Problem{{Text: err.Error()}}
	return unanswered
}

func (s *Server) state() dbstate.State {
	out := dbstate.State{
		Up: true, Writable: s.writable, RunID: s.runID(), Copy: s.copy, Recovery: s.recovery, Position: fmt.Sprint(len(s.log)), Waits: s.waits, Waiting: len(s.commits), Acknowledges: s.acknowledges,
	}
	if s.source != nil {
		out.Source = netip.AddrPortFrom(s.source.n.address, port)
		out.Connected, out.Applying = s.connected(), s.n.w.now >= s.stuck || s.blocked != 0
	}
	for _, r := range s.replicas() {
		if r.acknowledges {
			out.Answering = append(out.Answering, r.n.address)
		}
	}
	out.FullDisk, out.Commits = s.fullDisk(), fmt.Sprint(s.ended)
	out.Replay.Pending, out.Started = len(s.received) > 0, fmt.Sprint(s.runCount)
	if s.queried {
		out.Unsure, out.Replay.Blocked = "a query blocks replay", "a query blocks replay"
	}
	out.Tables = dbstate.Tables{Count: s.tables, From: 1, To: 1} // no logged write makes one, so lag is of no account
	out.Logins.Result = s.loginResult()
	s.showAilments(&out)
	s.showBlunders(&out)
	s.showAcks(&out)
	s.showDelay(&out)
	out.Slots = s.showSlots()
	return out
}

func (d *statements) Start(ctx context.Context, role database.Role) error {
	s, w := d.s, d.s.n.w
	stopped := d.Stopped().Ordered // a stop that comes later cancels the start
	return d.call(ctx, "start", func(done func(error)) {
		if stopped {
			w.fail("stop", "%s starts its server, which an operator stopped", s.n.name)
		}
		s.starts++
		this := s.starts
		w.after(w.between(200*time.Millisecond, 2*time.Second), func() {
			if s.starts != this {
				done(errDown)
				return
			}
			s.begin(role == database.Replica)
			s.whenAwake(ctx, func() { done(nil) })
		})
	})
}

// whenAwake goes on when the server no longer hangs or recovers.
func (s *Server) whenAwake(ctx context.Context, goOn func()) {
	switch {
	case ctx.Err() != nil:
	case s.up && s.n.w.now < s.hangs:
		s.n.w.after(250*time.Millisecond, func() { s.whenAwake(ctx, goOn) })
	default:
		goOn()
	}
}

// EnableSync ends with a write of its own, after all earlier ones. A standby that has received it
// has everything.
func (d *statements) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	s, marker, r := d.s, 0, d.s.data.named(standby.Node)
	err := d.until(ctx, "enable sync with "+standby.Node, func() (bool, error) {
		if s.logsNothing() {
			return false, database.ErrNotLogged
		}
		if s.suffersFrom(foreignReplica) || s.diskFails() {
			return false, errNoMarker
		}
		if marker == 0 {
			if !d.mayWaitFor(r) {
				return false, nil
			}
			if s.evict(); s.onPair != nil {
				s.onPair()
			}
			d.shutOutRivals(standby)
			s.waits = true
			s.data.written++
			s.log = append(s.log, s.data.written)
			marker = len(s.log)
			for _, r := range s.replicas() {
				r.fetch()
			}
		}
		return s.ended >= marker && len(r.log)+len(r.received) >= marker || s.n.w.plan.NoMarker, nil
	})
	d.p.tell("proof ends", func() { d.endProof(err) })
	return err
}

// mayWaitFor reports whether a replica keeps up, and no other acknowledges that can't be shut out.
func (d *statements) mayWaitFor(standby *Server) bool {
	s := d.s
	competes := func(r *Server) bool {
		named := func(p dbstate.Peer) bool { return p.Node == r.n.name }
		return r != standby && r.acknowledges && !slices.ContainsFunc(s.expected.MayAcknowledge, named)
	}
	near := standby.source == s && standby.connected() && standby.acknowledges && s.n.w.now >= s.data.bulk
	return near && !slices.ContainsFunc(s.replicas(), competes)
}

func (d *statements) DisableSync(ctx context.Context) error {
	return d.now(ctx, "disable sync", func() error {
		d.s.note("waits for nobody any more, %d commits end", len(d.s.commits))
		d.s.n.w.audit.disablesSync(d.s)
		d.s.judgeDisableSync(d.p)
		d.s.unwait()
		return nil
	})
}

func (d *statements) CatchUp(ctx context.Context) (state dbstate.State, err error) {
	s := d.s
	if err := d.demoteFirst(ctx); err != nil {
		return state, err
	}
	err = d.until(ctx, "catch up", func() (bool, error) {
		if s.failsOnce {
			s.failsOnce = false
			return false, errDisk
		}
		s.source, s.acknowledges, s.queried, s.paused = nil, false, false, false
		if len(s.received) > 0 {
			if s.n.w.now >= max(s.stuck, s.hangs) {
				s.applyAll()
			}
			return false, nil
		}
		state = s.state()
		return true, nil
	})
	if err != nil {
		return state, errors.Join(errStuck, err)
	}
	return state, nil
}

// demoteFirst is how CatchUp and Follow begin on a writable server.
func (d *statements) demoteFirst(ctx context.Context) error {
	writable := false
	err := d.p.wait(ctx, "database", d.s.data.group+" read role", func(answer func()) {
		writable = d.s.writable && d.s.works()
		answer()
	})
	if err != nil || !writable {
		return err
	}
	return d.Demote(ctx, false)
}

func (d *statements) Promote(ctx context.Context, wait bool) error {
	return d.now(ctx, "promote", func() error {
		s := d.s
		if g := s.data.record; !s.writable && (g.Data.Primary != s.n.name || g.Data.Epoch != g.Epoch) {
			s.n.w.fail("G7", "%s opens its server, and the ledger has not agreed to that", s.n.name)
		}
		if s.has(promotionFails) {
			d.p.failedPromotions++
			return errDisk
		}
		s.well, s.stalled, s.closing = s.n.w.now, false, false
		s.note("accepts writes, waits: %v", wait)
		if before := s.data.promoted; !s.writable && before != nil { // not the first primary
			s.promotedAt, s.previous = s.n.w.now, before.n.name
		}
		s.writable, s.waits = true, wait
		if !wait {
			s.unwait()
		}
		s.data.becameWritable(s)
		return nil
	})
}

func (d *statements) Demote(ctx context.Context, patient bool) error {
	polite, cancel := context.WithTimeout(ctx, d.s.n.w.plan.demoteWithin())
	defer cancel()
	s := d.s
	d.p.tell("begins to close", func() { s.closing = true; s.judgeUpkeepEnded(d.p) })
	if patient {
		d.p.tell("database", s.judgeAdmission)
	}
	err := d.readOnly(polite, "demote")
	if err == nil || patient || errors.Is(ctx.Err(), context.Canceled) { // the rule of demote.OrKill
		return err
	}
	return d.Kill(ctx)
}

func (d *statements) readOnly(ctx context.Context, what string) error {
	s := d.s
	return d.until(ctx, what, func() (bool, error) {
		if len(s.commits) > 0 {
			return false, nil // read_only waits for them
		}
		if s.writable {
			s.note("accepts no writes any more")
			s.writable, s.demoted = false, true
		}
		return true, nil
	})
}

func (d *statements) UndoDemote(ctx context.Context) error {
	return d.now(ctx, "undo demote", func() error {
		if !d.s.writable && !d.s.demoted {
			return errEnded
		}
		d.s.note("accepts writes again")
		d.s.writable, d.s.closing = true, false
		d.s.data.becameWritable(d.s)
		return nil
	})
}

// Kill may take effect after its caller gave up. Then it spares a server that was started since: a
// signal goes to one process.
func (d *statements) Kill(ctx context.Context) error {
	var runCount int
	d.p.tell("finds the process", func() { runCount = d.s.runCount })
	return d.call(ctx, "kill", func(done func(error)) {
		if ctx.Err() != nil && d.s.runCount != runCount {
			return
		}
		d.s.n.w.audit.spares(d.s)
		d.s.die("is killed")
		d.s.starts++ // what is about to start is killed, too
		done(nil)
	})
}

// Follow needs no login to stop acknowledging. It waits a while for a primary that has shut it out.
func (d *statements) Follow(ctx context.Context, primary dbstate.Peer, standby bool) error {
	s, source, tries := d.s, d.s.data.named(primary.Node), 0
	if err := d.demoteFirst(ctx); err != nil {
		return err
	}
	try := func() error {
		if s.acknowledges && !standby && !s.reaches(source) {
			s.acknowledges = false
		}
		switch {
		case source.up && slices.Contains(source.shutOut, s):
			return errShutOut
		case !source.up || !s.reaches(source):
			return errDown
		}
		if s.compareWith(source); s.lacksLogOf(source) {
			return errLogMissing
		}
		if errant := s.follow(source, standby); errant != nil {
			fork := common(errant, source.log)
			rows := private.New(fmt.Sprint(errant[fork:min(fork+20, len(errant))]))
			return &database.Errant{Positions: fmt.Sprint(fork), Detail: "writes", Rows: rows}
		}
		return nil
	}
	for ; ; tries++ {
		if err := d.now(ctx, "follow "+primary.Node, try); !errors.Is(err, errShutOut) || tries == 50 {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}
