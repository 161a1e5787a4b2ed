package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/proof"
)

// Options are what a keeper is made of.
type Options struct {
	Group  string
	Boot   arbiter.Boot
	Server Server
	// AloneAfter is how long commits wait for a partner that doesn't answer, until the writer goes on
	// alone. Never says that it doesn't: rather no writes than one copy.
	AloneAfter time.Duration
	Never      bool
	// Guard holds back answers to clients while commits wait for a silent partner. It may be nil,
	// and needs a Server that is a [Meter].
	Guard Guard
	// Agree has the ledger agree to a command. An error means that it was refused, or that nobody
	// knows.
	Agree func(context.Context, arbiter.Command) error
	// Copy gets a copy of another node's data, for a [Renewer]. It may be nil.
	Copy func(ctx context.Context, node string) (io.ReadCloser, error)
	// Clock reads the node's clock.
	Clock func() time.Duration
	// Changed is called when [Keeper.Report] has news. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Report is what a keeper knows of its server.
type Report struct {
	State
	At     time.Duration // when it was looked at; 0: never yet
	Doing  string        // what is being done, or why nothing is
	Extra  *Extra        // what keeps it from following the writer
	Stop   Stop          // that an operator ordered
	Serves bool          // it was opened for an epoch, and nobody has begun to close it
	Failed string        // how the last step failed; "" once one went well

	NotSetUp    bool // it failed with [ErrNotSetUp]
	AnswersHeld bool // by the [Guard]

	made   made
	own    proof.Facts // only while a step is chosen
	missed string      // likewise, and only while the ledger must be told
}

// Keeper looks after the server behind one group: it opens and closes it when the group moves, and in
// between keeps a partner for the writer, or follows the writer. One thing is done at a time.
type Keeper struct {
	o      Options
	prover Prover        // nil if the server is none
	turn   chan struct{} // to change the server
	kick   chan struct{}
	opened chan struct{} // the next heartbeat needn't wait
	late   *time.Timer   // fires when the last heartbeat is no longer fresh
	looks  atomic.Uint64 // that were begun
	turns  atomic.Uint64 // that have ended

	holder *holder // nil: answers are never held back

	mu       sync.Mutex
	standing Standing
	report   Report
	reported uint64 // the look that it is from
	memory   memory
	serves   uint64             // the epoch for which the server is open; 0: it is closed
	stop     context.CancelFunc // of the step under way
	unopened bool               // a promotion has begun on a closed server, and did not get as far as opening it
	opening  bool               // no heartbeat begins: the server is being completed

	lookedAt uint64 // the serial of the ledger's record when the report's look began
	copyID   string // the last that a look knew
	beating  beating
	reading  reading
	missed   string // why writes may have been left out, until the ledger knows
	missedAt uint64 // [arbiter.Data.Distrusts] when that was first seen
	lacking  lacking
	gist     string // of the facts that were announced last
}

// NewKeeper is a keeper that has done nothing yet.
func NewKeeper(o Options) *Keeper {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Changed == nil {
		o.Changed = func() {}
	}
	k := &Keeper{o: o, turn: make(chan struct{}, 1), kick: make(chan struct{}, 1), opened: make(chan struct{}, 1), late: time.NewTimer(0)}
	k.late.Stop()
	k.prover, _ = o.Server.(Prover)
	k.holder = newHolder(o, k.ledgerForHold)
	k.turn <- struct{}{}
	return k
}

// Times within which a server must do what is asked of it. A switchover or a failover waits for what
// was received to be applied, so that has no limit but its caller's.
const (
	lookEvery  = time.Second
	lookWithin = 2 * time.Second
	pairWithin = 10 * time.Second
	stepWithin = 30 * time.Second
	killWithin = 5 * time.Second
)

// Tell says how the group stands now.
func (k *Keeper) Tell(g Standing) {
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.standing
	k.standing = g
	if k.prover != nil && (was.Self == "" || !reflect.DeepEqual(was.expected(), g.expected())) {
		k.prover.Expect(g.expected())
	}
	if g.Data.Serial != was.Data.Serial || g.Data.Copies != was.Data.Copies || g.gists() != was.gists() {
		k.again()
	}
}

// writes reports whether the server is open for an epoch in which the ledger has it as the writer.
// It is called with the lock.
func (k *Keeper) writes() bool {
	g := k.standing
	return k.serves != 0 && !k.opening && k.serves == g.Epoch && g.Data.Epoch == g.Epoch && g.Data.Writer == g.Self && !g.Data.IsDetached()
}

// Inherit says that a former process of this boot opened the server for an epoch that still runs.
func (k *Keeper) Inherit(epoch uint64) {
	k.holder.begin()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.serves = epoch
}

// Report says how the server stands.
func (k *Keeper) Report() Report {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := k.report
	if g := k.standing; g.Data.Writer != g.Self && g.side(g.Data.Writer).Lacks != "" { // nothing may advise a new copy
		r.Failed, r.Extra, r.Doing = "", nil, "keep these data: "+g.Data.Writer+" may lack writes that they have"
		r.Problems = slices.Clone(r.Problems)
		for i, p := range r.Problems {
			if p.Breaks {
				r.Problems[i].Remedy = ""
			}
		}
	}
	r.AnswersHeld = k.holder.holds()
	r.Serves, r.NotSetUp = k.serves != 0, r.NotSetUp && r.Failed != ""
	return r
}

// Run looks at the server every second, and does what is to be done, until ctx ends. It leaves the
// server as it is then.
func (k *Keeper) Run(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	var steps sync.WaitGroup
	defer steps.Wait()
	if k.prover != nil {
		steps.Go(func() { k.beat(ctx, k.prover) })
	}
	steps.Go(func() { k.holder.run(ctx) })
	for ctx.Err() == nil {
		turns := k.turns.Load()
		k.look(ctx)
		k.wakeHeartbeat()
		select {
		case <-k.turn:
			if k.turns.Load() != turns { // the server was changed since that look; another one is due
				k.turn <- struct{}{}
				break
			}
			what, why := k.next()
			if what == nothing || what == complain {
				k.turn <- struct{}{}
				break
			}
			within := stepWithin
			if what.isChore() {
				within = chorePause
			} else if what == renew {
				within = renewWithin
			}
			ctx, stop := context.WithTimeout(ctx, within)
			k.mu.Lock()
			k.stop = stop
			k.mu.Unlock()
			steps.Go(func() {
				defer k.give()
				defer stop()
				k.perform(ctx, what, why)
			})
		default: // somebody is at it
		}
		select {
		case <-tick.C:
		case <-k.kick:
		case <-k.late.C:
			k.announce()
		case <-ctx.Done():
		}
	}
}

// again has the server looked at now.
func (k *Keeper) again() {
	select {
	case k.kick <- struct{}{}:
	default:
	}
}

func (k *Keeper) look(ctx context.Context) State {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	serial := k.looks.Add(1)
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	s := k.o.Server.Look(ctx)
	var read reading
	if k.prover != nil && s.Up && !s.Writable && g.Data.Writer != "" && g.Data.Writer != g.Self && !g.Data.IsDetached() {
		read = k.read(ctx, k.prover, g)
		s.Lag = g.lag(s, read)
	}
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return s // the end of this process says nothing about the server
	}
	stop := k.stopped() // after the look: a stop is noted before the server ends
	now := k.o.Clock()  // never with the lock: who stops a process there would stop all of it
	k.mu.Lock()
	news := k.report.At == 0 || s.Life != k.report.Life || s.Up != k.report.Up || s.Writable != k.report.Writable || stop != k.report.Stop
	if serial > k.reported { // a slow look may be overtaken
		k.report.State, k.report.Stop, k.report.At, k.reported = s, stop, now, serial
		k.lookedAt = g.Data.Serial
		k.noteProof(now, s, read)
	}
	k.mu.Unlock()
	if news {
		k.o.Changed()
	}
	k.announce()
	return s
}

// noteProof takes what a look adds to the proof. It is called with the lock.
func (k *Keeper) noteProof(now time.Duration, s State, read reading) {
	k.copyID = cmp.Or(s.Copy, k.copyID)
	k.reading.update(now, read)
	k.noteGap(now, s)
	if k.lacking.outdated(s, k.standing.Data.Serial) {
		k.lacking = lacking{}
	}
	switch b := &k.beating; {
	case !s.Waits:
		b.unanswered = false
	case k.prover != nil && s.Waiting > 0 && b.underWay(now) > proof.Fresh-proof.Every:
		b.unanswered = true
	}
	if !s.Up && k.memory.down != 0 { // not one missed look; a snapshot brings the same life back
		k.beating.life = ""
	}
	if k.standing.Data.IsDetached() { // the data are the operator's matter now
		k.beating.committed = arbiter.Heartbeat{}
	}
	if k.report.Stop.Ordered && k.standing.Data.Writer == k.standing.Self {
		k.beating.committed.Last = true
	}
}

func (k *Keeper) stopped() Stop {
	if server, can := k.o.Server.(Stoppable); can {
		return server.Stopped()
	}
	return Stop{}
}

// next chooses what to do, and notes it for people.
func (k *Keeper) next() (step, string) {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	serves := k.serves != 0 && k.serves == k.standing.Epoch
	r := k.report
	if r.own = k.facts(now); k.standing.KnowsCopies && k.standing.mustDistrust(k.missedAt) {
		r.missed = k.missed
	}
	what, why := k.memory.choose(now, &k.o, k.standing, r, serves)
	if why != "" {
		k.report.Doing = why
	}
	if what == nothing || k.memory.again(now, what) {
		return k.memory.chore(now, k.standing, r, serves)
	}
	return what, why
}

// perform does a step. What it is done for may have changed since: every command to the ledger quotes
// the epoch.
func (k *Keeper) perform(ctx context.Context, what step, why string) {
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	log := k.o.Log.With("group", k.o.Group, "reason", why)
	var err error
	switch what {
	case start:
		log.Info("starting the database server")
		err = k.start(ctx)
	case shut:
		log.Warn("closing the database server")
		err = k.shut(ctx)
	case reopen:
		log.Info("opening the database server again")
		err = k.open(ctx, g.Epoch)
	case goAlone:
		log.Warn("going on without a partner")
		err = k.goAlone(ctx, g, false)
	case rewait:
		log.Warn("having commits wait again")
		if err = k.stillTheData(ctx, g); err == nil {
			err = k.o.Server.Open(ctx, true)
		}
	case distrust:
		log.Warn("writes may have been left out, so a new copy is needed")
		err = k.distrust(ctx, g)
	case enrol:
		err = k.enrol(ctx)
	case mend:
		log.Warn("correcting the database server")
		err = k.mend(ctx)
	case unpair:
		log.Info("ending the wait for a replica")
		err = k.o.Server.Unpair(ctx)
	case pair:
		partner, _ := g.answering(k.Report().Answering)
		log.Info("pairing", "partner", partner.Node)
		err = k.pair(ctx, g, partner)
	case follow:
		writer, _ := g.member(g.Data.Writer)
		log.Info("following the writer", "writer", writer.Node)
		err = k.follow(ctx, g, writer.Peer)
	case renew:
		log.Warn("taking a new copy", "writer", g.Data.Writer)
		err = k.renew(ctx, g)
	}
	k.done(what, err, log)
}

// start starts the server in the role that the ledger gives it.
func (k *Keeper) start(ctx context.Context) error {
	if stop := k.stopped(); stop.Ordered {
		return errors.New(stop.String())
	}
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	if g.Data.Writer == g.Self {
		return k.o.Server.Start(ctx, Writer)
	}
	if server, can := k.o.Server.(Trimmer); can && g.Data.Fork(g.Self) != "" {
		if err := server.Trim(ctx, g.Data.Fork(g.Self)); err != nil {
			return err
		}
	}
	return k.o.Server.Start(ctx, Replica)
}

// done notes how a step ended.
func (k *Keeper) done(what step, err error, log *slog.Logger) {
	stopped, now := k.stopped().Ordered, k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	extra, _ := errors.AsType[*Extra](err)
	if what == follow {
		k.report.Extra = extra
	}
	k.memory.ended(now, what, err != nil)
	if what.isChore() { // its problem stays in the status
		if err != nil && !errors.Is(err, context.Canceled) {
			log.Warn("database step failed", "step", what.String(), "error", err)
		}
		return
	}
	if err == nil || stopped || errors.Is(err, context.Canceled) { // a step that had to give way did not fail
		k.report.Failed = ""
		return
	}
	k.report.NotSetUp = errors.Is(err, ErrNotSetUp)
	if text := err.Error(); text != k.report.Failed {
		log.Warn("database step failed", "step", what.String(), "error", err)
		k.report.Failed = text
	}
}

// goAlone has the writer go on without a partner. From the moment at which the ledger says so, nobody
// else may take the group; before that, no commit may end alone.
// With alone_after: never its commits go on waiting.
// With gap, no other copy is trusted any more.
func (k *Keeper) goAlone(ctx context.Context, g Standing, gap bool) error {
	if err := k.stillTheData(ctx, g); err != nil {
		return err
	}
	if err := k.o.Agree(ctx, arbiter.Alone{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Gap: gap}); err != nil {
		return err
	}
	if k.o.Never {
		return nil
	}
	return k.o.Server.Unpair(ctx)
}

// distrust tells the ledger which copies may have missed writes.
func (k *Keeper) distrust(ctx context.Context, g Standing) error {
	if g.Data.Writer == g.Self {
		return k.goAlone(ctx, g, true)
	}
	return k.o.Agree(ctx, k.trust(g, "", 0))
}

func (k *Keeper) mend(ctx context.Context) error {
	if k.prover == nil {
		return errors.ErrUnsupported
	}
	return k.prover.Mend(ctx)
}

// pair gives the writer a partner. From the moment at which the ledger says so, the partner may take the
// group; before that, it must have every commit that ended, and each later one must wait for it.
func (k *Keeper) pair(ctx context.Context, g Standing, partner Member) error {
	limit, cancel := context.WithTimeout(ctx, pairWithin)
	defer cancel()
	err := k.o.Server.Pair(limit, partner.Peer)
	if err == nil {
		err = k.o.Agree(ctx, arbiter.Pair{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Partner: partner.Node, Life: partner.Life, Seen: g.Data.Serial})
	}
	if err == nil || k.o.Never {
		return err
	}
	return errors.Join(err, k.goAlone(ctx, g, false)) // whatever the ledger says by now
}

// open makes the server the writer of an epoch: it has everything that it acknowledged, the ledger says
// so, and then it accepts writes.
func (k *Keeper) open(ctx context.Context, epoch uint64) error {
	k.setOpening(true)
	defer k.setOpening(false)
	k.endHeartbeat(ctx)
	s, err := k.complete(ctx)
	if err == nil {
		err = k.verify(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the database is not complete: %w", err)
	}
	open := arbiter.Open{Group: k.o.Group, Boot: k.o.Boot, Epoch: epoch, Life: s.Life, Position: s.Position}
	if err := k.o.Agree(ctx, open); err != nil {
		return fmt.Errorf("the ledger does not let the database open: %w", err)
	}
	k.mu.Lock()
	k.unopened = false
	k.mu.Unlock()
	return k.o.Server.Open(ctx, k.o.Never)
}

func (k *Keeper) setOpening(is bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.opening = is
}

// complete has the server apply all that it received. That closes it, so it is left out for the
// open server that db init named: that one has everything, and clients.
func (k *Keeper) complete(ctx context.Context) (State, error) {
	k.mu.Lock()
	adopts := k.standing.adopts()
	k.mu.Unlock()
	if !adopts {
		return k.o.Server.Complete(ctx)
	}
	s := k.look(ctx)
	for tries := 1; !s.Up && tries < adoptTries && ctx.Err() == nil; tries++ { // a busy server may miss a look
		s = k.look(ctx)
	}
	if s.Writable && !s.Source.IsValid() {
		return s, nil
	}
	return k.o.Server.Complete(ctx)
}

// adoptTries is how many looks the first writer may miss before it is treated like any other.
const adoptTries = 10

// shut closes the server, or kills it. A step that is cancelled never kills.
func (k *Keeper) shut(ctx context.Context) error {
	k.endHeartbeat(ctx)
	err := k.o.Server.Close(ctx, false)
	if err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), killWithin)
	defer cancel()
	if killed := k.o.Server.Kill(ctx); killed != nil {
		return errors.Join(err, killed)
	}
	return nil
}

// Promote opens the server for an epoch that this node holds, before the group's addresses come up.
func (k *Keeper) Promote(ctx context.Context, epoch uint64) error {
	k.mu.Lock()
	k.unopened = k.serves == 0 && !k.report.Writable && k.standing.Data.Partner == k.standing.Self
	k.mu.Unlock()
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	k.holder.begin()
	if k.leavesAlone(epoch) {
		return nil
	}
	if s := k.look(ctx); !s.Up {
		if err := k.start(ctx); err != nil {
			return err
		}
		k.look(ctx) // or it would count as down when the ledger opens it, and the group be given up
	}
	if err := k.open(ctx, epoch); err != nil {
		return err
	}
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.serves = epoch
	k.memory.ended(now, reopen, false)
	return nil
}

// ErrKept says that the server could not be closed in time, and goes on as before.
var ErrKept = errors.New("the database could not be closed in time, and goes on")

// Demote closes the server: after it no write is acknowledged. A planned move may wait for it no longer
// than limit: then everything is as it was, and the error is [ErrKept], unless the server is about
// to be stopped. Otherwise what can't be closed by then is killed.
func (k *Keeper) Demote(ctx context.Context, limit time.Duration, planned bool) (failed error) {
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	defer func() {
		if failed == nil { // a server that may still be open stays under watch
			k.holder.end()
		}
	}()
	if k.leavesAlone(0) {
		return nil
	}
	if planned {
		if err := k.lastCheck(ctx); err != nil {
			return err
		}
	}
	k.mu.Lock()
	epoch, unopened := k.serves, k.unopened
	k.serves, k.unopened = 0, false
	if k.report.At != 0 && !k.report.Up { // it hangs, and is killed in the end: the outage needn't be longer
		limit, planned = min(limit, lookEvery), false
	}
	k.mu.Unlock()
	if unopened && k.stopped().Ordered { // the group came as the partner was stopped: a Close would kill it as it ends
		return nil
	}
	polite, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !planned {
		return k.shut(polite)
	}
	k.endHeartbeat(polite)
	err := k.o.Server.Close(polite, true)
	if err == nil {
		return nil
	}
	if k.stopped().Ordered { // the stop cuts the clients off anyway, and a server that ends can't be closed
		last, cancel := context.WithTimeout(ctx, 2*killWithin)
		defer cancel()
		return k.shut(last)
	}
	again, cancel := context.WithTimeout(ctx, killWithin)
	defer cancel()
	if back := k.o.Server.Reopen(again); back != nil {
		return k.shut(again)
	}
	k.Inherit(epoch)
	return fmt.Errorf("%w: %w", ErrKept, err)
}

// lastCheck ends a partnership that broke since the last look, before a planned move hands the
// group to the partner. The move is then off, unless the server is about to be stopped.
func (k *Keeper) lastCheck(ctx context.Context) error {
	if r := k.Report(); k.prover == nil || !r.Up || !r.Serves {
		return nil
	}
	k.look(ctx)
	now := k.o.Clock()
	k.mu.Lock()
	g, own, writes := k.standing, k.facts(now), k.writes()
	k.mu.Unlock()
	verdict := proof.Judge(g.pair(own, g.Data.Partner))
	if !writes || g.Data.Partner == "" || verdict.Level != proof.Broken {
		return nil
	}
	err := k.goAlone(ctx, g, own.Gap && g.KnowsCopies)
	if err == nil && k.stopped().Ordered {
		return nil
	}
	return errors.Join(fmt.Errorf("%w: %s", ErrKept, verdict.Why), err)
}

// Rebuild replaces this node's data by a copy. It refuses where that is what others would be copied from.
func (k *Keeper) Rebuild(ctx context.Context, from io.Reader) error {
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	k.mu.Lock()
	g, serves := k.standing, k.serves != 0
	k.mu.Unlock()
	if g.Data.IsDetached() {
		return errors.New("the database is detached")
	}
	if serves || g.Data.Writer == g.Self || g.Data.Writer == "" {
		return fmt.Errorf("%s has the authoritative data, so it cannot be rebuilt", g.Self)
	}
	if err := k.awaitCopyable(ctx); err != nil {
		return err
	}
	if err := k.o.Server.Replace(ctx, from); err != nil {
		return err
	}
	return k.trustNewCopy(ctx, g)
}

// ErrCopyNotTrusted says that a new copy is in place, and that the ledger refused to trust it.
var ErrCopyNotTrusted = errors.New("the new copy is in place, but is not trusted")

// trustNewCopy forgets what was known of the old data. The copy began when the group stood as g.
func (k *Keeper) trustNewCopy(ctx context.Context, g Standing) error {
	k.mu.Lock()
	k.report.Extra, k.report.Failed, k.memory, k.missed = nil, "", memory{}, ""
	k.report.Copy, k.report.made = "", made{is: true, seen: g.Data.Distrusts}
	k.reported = k.looks.Load() // a look that has begun may be of the old data
	k.mu.Unlock()
	k.look(ctx)
	switch err := k.enrol(ctx); {
	case arbiter.RefusedAs(err) != "":
		return fmt.Errorf("%w: %w", ErrCopyNotTrusted, err)
	case err != nil: // it is tried again
		k.o.Log.Warn("the new copy is not trusted yet", "group", k.o.Group, "error", err)
	}
	return nil
}

// take has the step under way end, and waits for the turn to change the server.
func (k *Keeper) take(ctx context.Context) error {
	k.mu.Lock()
	if k.stop != nil {
		k.stop()
	}
	k.mu.Unlock()
	select {
	case <-k.turn:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the database server is busy (%s): %w", k.Report().Doing, context.Cause(ctx))
	}
}

func (k *Keeper) give() {
	k.turns.Add(1)
	k.turn <- struct{}{}
	k.again()
}

// downLimit is how long the server may be down, or hang, until another node should have the group. A
// crashed server that comes back within it needs no move.
const downLimit = 10 * time.Second

// endLimit takes the place of downLimit while the server ends in order, which takes a large one
// minutes. A move would kill it, and its unit has tried one already.
const endLimit = 5 * time.Minute

// Fault says why this node should not have the group, or "".
func (k *Keeper) Fault() string {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	r, serves := k.report, k.serves != 0
	partner, paired := k.standing.member(k.standing.Data.Partner)
	limit := downLimit
	if r.Stop.Ordered {
		limit = endLimit
	}
	switch {
	case r.At == 0 || k.standing.Data.Writer == "" || k.standing.Data.IsDetached():
		return ""
	case k.lacking.why != "":
		return k.lacking.why
	case r.Stop.Ordered && serves && partner.Life != k.standing.Data.Life: // nobody could take over
		return ""
	case r.Stop.Ordered && (!serves || r.Stop.Done && paired && partner.Alive):
		return "its database server was stopped"
	case r.Up || !serves && k.standing.undecided():
		return ""
	case serves && (!paired || !partner.Alive || now-k.memory.down < limit):
		return ""
	}
	return "its database server is down"
}
