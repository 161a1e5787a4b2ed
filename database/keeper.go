package database

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/clientwatch"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/verify"
)

// Options configure a keeper.
type Options struct {
	Group  string
	Boot   arbiter.Boot
	Server Driver
	// AloneAfter is how long commits wait for a standby that doesn't acknowledge, until it is
	// dropped. With Never they keep waiting: no commit ever ends with a single copy.
	AloneAfter time.Duration
	Never      bool
	// Unfenced says that the standby may take over while this node still has power.
	Unfenced bool
	// DownAfter is how long no commit may end on a primary, because of its server or its storage,
	// until it hands over to its standby. Zero means 4 s.
	DownAfter time.Duration
	// Guard holds back answers to clients while commits wait for a silent standby. It may be nil.
	Guard Guard
	// Admission stops new connections during a demotion. It may be nil.
	Admission Admission
	// Agree has the ledger agree to a command. An error means that it was refused, or that nobody
	// knows.
	Agree func(context.Context, arbiter.Command) error
	// Copy gets a copy of another node's data, for an automatic rebuild. It may be nil.
	Copy func(ctx context.Context, node string) (io.ReadCloser, error)
	// CopyKeys gives the running server the primary's generated certificate and keys, after a rebuild
	// or a rewind. It may restart the server, and may be nil.
	CopyKeys func(ctx context.Context, primary string) error
	// RebuildOnMissingLog also rebuilds a replica automatically when the primary no longer has the log
	// that it needs.
	RebuildOnMissingLog bool
	// Remote returns a reader of another member's data. It is nil if the members have no channel.
	Remote func(node string) verify.Source
	// BackgroundVerify also compares a replica with the primary when nothing is in doubt.
	BackgroundVerify bool
	// Clients keeps the list of the primary's clients. It may be nil.
	Clients *clientwatch.Watcher
	// Clock reads the node's clock.
	Clock func() time.Duration
	// Changed is called when [Keeper.Report] has news. It must not block.
	Changed func()
	Log     *slog.Logger
}

// defaultDownAfter stands in for an [Options.DownAfter] of zero.
const defaultDownAfter = 4 * time.Second

// Keeper manages the server behind one group. It promotes and demotes it when the group moves. In
// between it keeps a standby for the primary, or follows the primary. A state machine decides all
// that; the keeper feeds it events, and performs its actions.
type Keeper struct {
	o     Options
	lanes *runner.Runner
	hold  *replyHold

	mu      sync.Mutex
	machine control.Machine

	timers       [control.Timers]*time.Timer
	checkNow     signal
	heartbeatNow signal
	responded    signal // a check has found the server up
	recorded     signal // the ledger's record may have changed
	jobsAsked    signal // a node wants to know the running jobs
	promoted     signal // the clients are about to come

	signalsTurn chan struct{}      // held while the signals are read
	verifying   sync.WaitGroup     // the daemon's own comparison of the data
	stopVerify  context.CancelFunc // ends it; guarded by mu

	note      noteFile
	copies    copies
	gapPrefix string                // makes the names of this process's gaps unique
	quote     atomic.Pointer[Quote] // of the last step that failed with one
}

// NewKeeper returns a keeper that has done nothing yet.
func NewKeeper(o Options) *Keeper {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Changed == nil {
		o.Changed = func() {}
	}
	if o.Admission == nil {
		o.Admission = openAdmission{}
	}
	o.Log = o.Log.With("group", o.Group)
	k := &Keeper{
		o: o, lanes: runner.New(), gapPrefix: rand.Text()[:16], signalsTurn: make(chan struct{}, 1),
		checkNow: newSignal(), heartbeatNow: newSignal(), responded: newSignal(), recorded: newSignal(),
		promoted: newSignal(), jobsAsked: newSignal(),
	}
	for i := range k.timers {
		k.timers[i] = time.NewTimer(time.Hour)
		k.timers[i].Stop()
	}
	k.hold = newReplyHold(k)
	k.machine.Config = control.Config{
		Group: o.Group, AloneAfter: o.AloneAfter, Never: o.Never, Unfenced: o.Unfenced, DownAfter: cmp.Or(o.DownAfter, defaultDownAfter),
		HoldsReplies: o.Guard != nil, MarksGaps: o.Server.Abilities().MarksGaps,
		Rebuilds: o.Copy != nil, RebuildOnMissingLog: o.RebuildOnMissingLog,
		MayDiffer: o.Server.Abilities().MayDiffer, Verifies: o.Remote != nil, VerifiesInBackground: o.BackgroundVerify,
	}
	return k
}

// Tell passes on the group's state in the ledger.
func (k *Keeper) Tell(g dbstate.GroupState) {
	k.record(control.Recorded{GroupState: g})
	k.recorded.send()
}

// Inherit says that an earlier process of this boot promoted the server for an epoch that still runs.
func (k *Keeper) Inherit(epoch uint64) {
	k.hold.begin()
	k.record(control.Serving{Epoch: epoch})
}

// Recall takes what [Keeper.Missed] said in a process of release 0.5.0, which kept no note of it.
func (k *Keeper) Recall(missed string) { k.record(control.Recalled{Missed: missed}) }

// view returns a copy of the machine, for queries.
func (k *Keeper) view() *control.Machine { return new(k.snapshot()) }

func (k *Keeper) snapshot() control.Machine {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.machine
}

// dispatch steps the machine, and performs the actions that need no context. It hands the others to
// start, under the lock, so that a job is in its lane before the next event can end it.
//
// The clock is never read under the lock: a process that is suspended there would block every caller.
func (k *Keeper) dispatch(now time.Duration, e control.Event, start func(control.Action)) {
	notify := false
	k.mu.Lock()
	for _, action := range k.machine.Step(now, e) {
		switch a := action.(type) {
		case control.Notify:
			notify = true
		case control.CheckNow:
			k.checkNow.send()
		case control.HeartbeatNow:
			k.heartbeatNow.send()
		case control.ListJobs:
			k.jobsAsked.send()
		case control.SetTimer:
			k.timers[a.Timer].Reset(a.After)
		case control.Expect:
			k.o.Server.Expect(a.Expected)
		case control.StopVerify:
			k.stopVerify()
		default:
			start(a)
		}
	}
	k.mu.Unlock()
	if notify {
		k.o.Changed()
	}
}

// send dispatches an event, and returns the action that is left to the caller, or nil.
func (k *Keeper) send(e control.Event) (answer control.Action) {
	k.dispatch(k.o.Clock(), e, func(a control.Action) { answer = a })
	return answer
}

// record dispatches an event that needs no time and has no answer.
func (k *Keeper) record(e control.Event) { k.dispatch(0, e, nil) }

// tick brings the machine up to the present, and returns the time.
func (k *Keeper) tick() time.Duration {
	now := k.o.Clock()
	k.dispatch(now, control.Tick{}, nil)
	return now
}

// enter begins a phase, and returns the function that ends it.
func (k *Keeper) enter(p control.Phase) (leave func()) {
	k.record(control.Began{Phase: p})
	return func() { k.record(control.Ended{Phase: p}) }
}
