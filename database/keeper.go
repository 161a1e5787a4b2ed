package database

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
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
	// DownAfter is how long no commit may end on a writer, because of its server or its storage,
	// until it hands over to its partner. Zero means 4 s.
	DownAfter time.Duration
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
	// OldestWait is how long the oldest commit has waited for the partner, in whole seconds. The time
	// that its transaction took before the commit doesn't count.
	OldestWait time.Duration
	// Copying is how a copy or a rewind stands. Its Phase is "" while none is under way.
	Copying Copying

	// Undecided says that this node wrote last, and its partner may still take over. Its unit must
	// not restart the server by itself then: see [Role].
	Undecided bool

	made   made
	own    proof.Facts   // only while a step is chosen
	missed string        // likewise, and only while the ledger must be told
	yields string        // likewise: why the group is left to the partner
	owed   time.Duration // likewise: how long the partner has owed an answer
	stuck  bool          // likewise: see [Keeper.keepsPartner]

	breached bool // likewise: the partner may lack writes
}

// Keeper looks after the server behind one group: it opens and closes it when the group moves, and in
// between keeps a partner for the writer, or follows the writer. One thing is done at a time.
type Keeper struct {
	o      Options
	prover Prover        // nil if the server is none
	turn   chan struct{} // to change the server
	kick   signal
	opened signal        // the next heartbeat needn't wait
	late   *time.Timer   // fires when the last heartbeat is no longer fresh
	looks  atomic.Uint64 // that were begun
	turns  atomic.Uint64 // that have ended

	answered          signal      // a look has found the server up
	told              signal      // the standing may have changed
	downDue, aloneDue *time.Timer // fire when down_after and alone_after run out

	holder *holder // nil: answers are never held back

	gauge      gauge.Gauge // of whoever has the turn
	asking     gauge.Gauge // of a rebuild that doesn't have it yet
	rebuilding sync.Mutex

	mu          sync.Mutex
	standing    Standing
	writerLacks bool // by standing, another node is the writer and lacks data
	report      Report
	reported    uint64 // the look that it is from
	memory      memory
	serves      uint64             // the epoch for which the server is open; 0: it is closed
	stop        context.CancelFunc // of the step under way
	unopened    bool               // a promotion has begun on a closed server, and did not get as far as opening it
	opening     bool               // no heartbeat begins: the server is being completed

	promoting bool // from the begin of a promotion until its end
	swapping  bool // that part of it in which the former writer becomes the partner
	starting  bool // the server is being started
	breached  bool // the last look at the open server showed that the partner may lack writes
	vitals    vitals
	yield     yield
	recovery  recovery
	kill      string // see [Killable]; only while the server is silent

	blockedAt time.Duration // when a look last found replay blocked

	lookedAt uint64 // the serial of the ledger's record when the report's look began
	copyID   string // the last that a look knew
	beating  beating
	reading  reading
	waits    waitWatch
	missed   string // why writes may have been left out, until the ledger knows
	missedAt uint64 // [arbiter.Data.Distrusts] when that was first seen
	recalled string // what an earlier process could not tell the ledger; it becomes missed
	gap      gapMark
	lacking  lacking
	refusals refusals
	quote    Quote  // of the last step that failed with one
	gist     string // of the facts that were announced last

	replication proof.Replication // as of the report's look
}

// NewKeeper is a keeper that has done nothing yet.
func NewKeeper(o Options) *Keeper {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Changed == nil {
		o.Changed = func() {}
	}
	o.DownAfter = cmp.Or(o.DownAfter, defaultDownAfter)
	k := &Keeper{
		o: o, turn: make(chan struct{}, 1), kick: newSignal(), opened: newSignal(), answered: newSignal(), told: newSignal(),
		late: stoppedTimer(), downDue: stoppedTimer(), aloneDue: stoppedTimer(),
	}
	k.prover, _ = o.Server.(Prover)
	k.holder = newHolder(o, k.ledgerForHold, k.again)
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
	reported := g.Data.Writer != was.Data.Writer || !slices.Equal(g.Members, was.Members)
	if reported {
		k.writerLacks = g.Data.Writer != g.Self && g.side(g.Data.Writer).Lacks != ""
	}
	k.told.send()
	if g.losesHistory() {
		k.gap.note()
	}
	if k.prover != nil && (was.Self == "" || !reflect.DeepEqual(was.expected(), g.expected())) {
		k.prover.Expect(g.expected())
	}
	if g.Data.Serial != was.Data.Serial || g.Data.Copies != was.Data.Copies || reported && g.gists() != was.gists() || g.Failsafe != was.Failsafe {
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
	r.Problems = append(slices.Clip(k.pointToQuotes(r.Problems)), k.vitalProblems(r.At)...)
	if k.holder.delayedLogins() {
		r.Problems = slices.DeleteFunc(slices.Clone(r.Problems), func(p Problem) bool { return p.Code == problem.LoginsSlow })
	}
	r.Undecided = k.standing.undecided() && !k.starting && !k.opening && !k.standing.Aside
	if g := k.standing; k.writerLacks { // nothing may advise a new copy
		r.Failed, r.Extra, r.Doing = "", nil, "don't rebuild this node: "+g.Data.Writer+" may be missing writes that this node has"
		for i, p := range r.Problems {
			if p.Breaks {
				r.Problems[i].Remedy, r.Problems[i].Command, r.Problems[i].Verb = "", "", ""
			}
		}
	}
	if r.LockedOut { // its problem says why a step failed
		r.Failed = ""
	}
	r.Copying = k.copying()
	r.AnswersHeld, r.OldestWait = k.holder.holds(), k.oldestWait()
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
	if server, can := k.o.Server.(GapMarker); can {
		steps.Go(func() { k.markGaps(ctx, server) })
	}
	if server, can := k.o.Server.(ExitWatcher); can {
		steps.Go(func() { k.watchExits(ctx, server) })
	}
	steps.Go(func() { k.watchDeadlines(ctx) })
	steps.Go(func() { k.holder.run(ctx) })
	for soon := lookEvery; ctx.Err() == nil; soon = min(2*soon, lookEvery) {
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
			}
			ctx, stop := gauge.Limit(ctx, within)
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
		if k.awaitLook(ctx, tick.C, soon) {
			soon = lookEvery / 64
		}
	}
}

// next chooses what to do, and notes it for people.
func (k *Keeper) next() (step, string) {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	serves := k.serves != 0 && k.serves == k.standing.Epoch
	r := k.report
	if r.own = k.facts(now); k.standing.KnowsCopies && !k.standing.Sealed && k.standing.mustDistrust(k.missedAt) {
		r.missed = k.missed
	}
	k.noteBreach(now)
	k.weigh(now)
	r.yields, r.stuck, r.breached = k.yield.why, k.keepsPartner(now), k.breached
	r.owed = k.holder.owedFor()
	what, why := k.memory.choose(now, &k.o, k.standing, r, serves)
	if k.memory.lonely != 0 {
		expire(k.aloneDue, now-k.memory.lonely, k.o.AloneAfter)
	}
	if why != "" {
		k.report.Doing = why
	}
	if what == nothing || k.memory.again(now, what) {
		return k.memory.chore(now, k.standing, r, serves)
	}
	return what, why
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
