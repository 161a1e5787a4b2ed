package ledgers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/raftnode"
)

const (
	peekTime     = 2 * time.Second        // the timeout of one peek
	firstPeek    = 250 * time.Millisecond // the first pause between peeks; it doubles
	longestPause = 4 * time.Second
)

// Binding keeps a daemon with the ledger that its state directory belongs to. If the configuration
// names another one, the daemon runs without a ledger and polls the configured one. When that turns
// out to be imported from its own, the daemon reloads, and the next process joins it. After Open,
// only Follow uses a Binding.
type Binding struct {
	env       *startup.Env
	backend   *backend
	log       *slog.Logger
	place     lineage.Place // of the configured ledger
	addresses string        // of the configured ledger
	note      lineage.Note
	doubt     *lineage.Doubt // nil if the configured ledger is open
	ledger    daemon.Arbiter
	unsaved   bool                        // the last write of the note failed
	used      bool                        // the state directory has taken part in a ledger
	hadState  bool                        // the state directory had a backend's files at the start
	mismatch  atomic.Pointer[api.Problem] // set while the configured addresses lead to another ledger
	raftID    func() string               // of the open embedded ledger
}

// Open gives the daemon the configured ledger if the state directory belongs to it. Otherwise the
// daemon gets a stand-in that refuses everything.
func Open(ctx context.Context, env *startup.Env, store *certs.Store, protocols raftnode.Protocols, o *daemon.Options, fail context.CancelCauseFunc) (*Binding, error) {
	b := &Binding{
		env: env, backend: &backend{env, store, protocols}, log: env.Log.With("component", "ledger"),
		place: lineage.PlaceOf(env.Conf), addresses: lineage.AddressesOf(env.Conf),
		raftID: func() string { return "" }, hadState: lineage.HasTraces(env.Paths.StateDir),
	}
	return b, b.open(ctx, o, fail)
}

func (b *Binding) open(ctx context.Context, o *daemon.Options, fail context.CancelCauseFunc) (err error) {
	if b.place.Backend != lineage.Raft {
		o.Backend = b.place.Backend
	}
	if b.note, err = lineage.Read(b.env.Paths.StateDir); err != nil {
		b.log.Warn("can't read which ledger this node belongs to; using the ledger's own files to find out", "error", err)
	}
	if next := b.note.Next; next != nil && next.Place == b.place && next.Addresses == b.addresses {
		err = b.join(*next)
	} else {
		o.LedgerChanged = b.note.Backend != "" && b.note.Addresses != b.addresses
		err = b.decide(ctx)
	}
	if err != nil {
		return err
	}
	b.used = b.note.Backend != "" || lineage.HasTraces(b.env.Paths.StateDir)
	startup.AddProblems(o, func() []api.Problem {
		if p := b.mismatch.Load(); p != nil {
			return []api.Problem{*p}
		}
		return nil
	})
	if b.place.Backend != lineage.Raft { // a voter reports its own disk
		gauge := &room.Gauge{Dir: b.env.Paths.StateDir}
		startup.AddProblems(o, func() []api.Problem {
			level, _ := gauge.Read()
			return slices.DeleteFunc([]api.Problem{level.Problem(b.env.Node, gauge.Dir)}, api.Problem.IsZero)
		})
	}
	if b.doubt != nil {
		o.Ledger, o.LedgerChanged = b.ledger, true
		return nil
	}
	if err := os.Remove(b.env.Paths.Refusal()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if b.ledger, err = b.backend.open(ctx, b.note.Left, fail); err != nil {
		return err
	}
	if embedded, is := b.ledger.(raftLedger); is {
		b.raftID = func() string { return embedded.Node.Status().Ledger }
	}
	o.Ledger = b.ledger
	return nil
}

// decide finds out whether the node stays in its ledger, joins a descendant, or is refused.
func (b *Binding) decide(ctx context.Context) error {
	if b.doubt = lineage.Check(b.env.Paths.StateDir, b.note, b.place); b.doubt != nil && b.usedByPredecessor() {
		b.doubt = nil
	}
	moving := b.place.Backend != lineage.Raft && b.note.Seal != ""
	if b.doubt == nil && (!moving || b.holdsProtectedGroup()) { // a lease may be running out, so don't wait for a peek
		return nil
	}
	next, why := b.findSuccessor(ctx)
	switch {
	case why == nil:
		return b.join(next)
	case b.doubt == nil:
		return nil
	}
	refused := &refusedLedger{node: b.env.Node, doubt: b.doubt}
	refused.setCause(why)
	b.ledger = refused
	b.log.Error("this node will not hold groups or fence other nodes", "why", refused.what(), "remedy", b.doubt.Remedy())
	return os.WriteFile(b.env.Paths.Refusal(), nil, 0o644)
}

// usedByPredecessor reports whether the previous process took part in the configured ledger. That
// is better proof than an older release's files, and an upgrade must not cost a lease.
func (b *Binding) usedByPredecessor() bool {
	if !b.env.HasPredecessor() {
		return false
	}
	is := reload.ReadInForce(b.env.Paths.Config, b.env.Paths.RunDir)
	return is.InLedger() && lineage.PlaceOf(is.Conf) == b.place
}

func (b *Binding) holdsProtectedGroup() bool {
	held := daemon.Held(b.env.Paths.RunDir)
	for _, g := range b.env.Conf.Groups {
		if g.Protection != config.ProtectVRRP && slices.Contains(held, g.Name) {
			return true
		}
	}
	return false
}

// findSuccessor returns the note of the configured ledger if the node should join it, or else the
// reason against that.
func (b *Binding) findSuccessor(ctx context.Context) (next lineage.Note, why error) {
	ctx, cancel := context.WithTimeout(ctx, peekTime)
	defer cancel()
	records, err := b.backend.peek(ctx, b.raftID())
	if err != nil {
		return next, fmt.Errorf("can't be read (%w)", err)
	}
	for _, r := range records {
		switch {
		case b.doubt != nil:
			why = b.doubt.Settle(b.env.Node, r)
		case b.place.Backend == lineage.Raft && r.Origin.Seal == "" && r.Origin.Awaited == "": // only an operator may replace good state with a backup
			why = errors.New("comes from a backup")
		default:
			why = b.note.Descends(b.env.Node, r)
		}
		if why == nil {
			next = b.note.Seeing(b.place, b.addresses, r)
			next.Left = b.raftID()
			return next, nil
		}
		if b.doubt == nil && b.place.Backend != lineage.Raft && b.note.Foreign(b.env.Node, r) {
			b.warnMismatch(why)
		}
	}
	return next, why
}

// warnMismatch explains why a backend refuses the ledger at the configured addresses. It skips an
// etcd that was emptied in place, which has its own remedy. It also skips a node without saved
// state, whose backend refuses nothing.
func (b *Binding) warnMismatch(why error) {
	if !b.hadState || b.place.Backend == lineage.Etcd && b.note.Addresses == b.addresses {
		return
	}
	what := fmt.Sprintf("%s belongs to another ledger than the one at %s, which %v", b.env.Paths.StateDir, b.addresses, why)
	if b.mismatch.Swap(&api.Problem{Code: problem.OtherLedger, What: what, Remedy: lineage.Remedy}) == nil {
		b.log.Error("this node will not hold groups or fence other nodes", "why", what, "remedy", lineage.Remedy)
	}
}

// join makes the state directory belong to the file's ledger.
func (b *Binding) join(next lineage.Note) error {
	if b.note.Backend == "" && next.Origin == "" { // an older release used this ledger, and wrote no note
		b.note, b.doubt = next, nil
		return next.Write(b.env.Paths.StateDir)
	}
	former, err := lineage.Join(b.env.Paths.StateDir, next)
	if err != nil {
		return err
	}
	b.note, b.doubt = next, nil
	if former != "" {
		b.log.Info("the cluster state was migrated or restored; this node joins the new state, and sets its old state aside", "ledger", b.place.String(), "former_ledger", former)
	}
	return nil
}

// Follow keeps the state directory's note up to date until ctx ends. While the node takes no part
// in a ledger, it polls for one to join, and then calls reload.
func (b *Binding) Follow(ctx context.Context, reload func(context.Context)) {
	records, pause := b.ledger.Watch(ctx), firstPeek
	peek := time.After(pause)
	for {
		select {
		case r, open := <-records:
			if !open {
				return
			}
			// Keep peeking while an embedded ledger is sealed or has no quorum, because a peer may
			// lead its successor. holdsProtectedGroup reads each group's file, so it is called only
			// while peeking.
			if peek != nil && (b.place.Backend != lineage.Raft || b.holdsProtectedGroup() || !r.Sealed() && b.ledger.Status().Quorum) {
				peek = nil
			}
			b.recordLedger(r)
		case <-peek:
			if b.prepareJoin(ctx) {
				reload(ctx)
			}
			pause = min(2*pause, longestPause)
			peek = time.After(pause)
		case <-ctx.Done():
			return
		}
	}
}

// recordLedger updates the note from a record. A node belongs to a ledger once it has registered
// there.
func (b *Binding) recordLedger(r arbiter.Record) {
	b.mismatch.Store(nil)
	next := b.note.Seeing(b.place, b.addresses, r)
	if reflect.DeepEqual(next, b.note) || b.note.Place != b.place && r.Nodes[b.env.Node].Boot.IsZero() {
		return
	}
	if err := next.Write(b.env.Paths.StateDir); err != nil {
		if !b.unsaved {
			b.log.Warn("can't record which ledger this node belongs to; make room in the state directory", "error", err)
		}
		b.unsaved = true
		return
	}
	b.note, b.unsaved = next, false
}

// prepareJoin reports whether the next process will join the configured ledger, and saves the note
// for it.
func (b *Binding) prepareJoin(ctx context.Context) bool {
	if b.doubt == nil && (!b.used || b.holdsProtectedGroup()) {
		return false
	}
	next, why := b.findSuccessor(ctx)
	if why == nil {
		pending := b.note
		pending.Next = &next
		if err := pending.Write(b.env.Paths.StateDir); err != nil {
			why = fmt.Errorf("can't be joined (%w)", err)
		}
	}
	if refused, is := b.ledger.(*refusedLedger); is && why != nil {
		refused.setCause(why)
	}
	if why == nil {
		b.log.Info("reloading solevip to join the migrated or restored cluster state", "ledger", b.place.String())
	}
	return why == nil
}
