package wire

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// How a daemon keeps to the ledger that its state directory belongs to.
//
// It opens the file's ledger only if that may be its own. Otherwise it runs without one, and looks at
// the file's ledger now and then. When it finds one there that descends from its own, it notes that
// and reloads: the next process joins it.

const (
	peekTime     = 2 * time.Second        // for one look at a ledger
	firstPeek    = 250 * time.Millisecond // the pause between looks begins with this, and doubles
	longestPause = 4 * time.Second
)

// belonging is what a daemon knows of the ledger that it belongs to. After the start, one goroutine owns it.
type belonging struct {
	w         *Wiring
	log       *slog.Logger
	place     lineage.Place // by the file
	addresses string        // the same
	note      lineage.Note
	doubt     *lineage.Doubt // nil: the file's ledger is open
	ledger    daemon.Arbiter
	unsaved   bool                        // the last write of the note failed
	used      bool                        // the state directory has taken part in a ledger
	remembers bool                        // a backend had left its memory of a ledger there at the start
	astray    atomic.Pointer[api.Problem] // says that the file's addresses lead to another ledger; nil: nothing does
	raftID    func() string               // of the open embedded ledger
}

// belong gives the daemon the file's ledger if the state directory belongs to it, or else a [refusedLedger].
func (w *Wiring) belong(ctx context.Context, o *daemon.Options) (err error) {
	b := &belonging{
		w: w, log: w.log.With("component", "ledger"), place: lineage.PlaceOf(w.Conf), addresses: lineage.AddressesOf(w.Conf),
		raftID: func() string { return "" }, remembers: lineage.HasTraces(w.Flags.StateDir),
	}
	w.belonging = b
	if b.place.Backend != lineage.Raft {
		o.Backend = b.place.Backend
	}
	if b.note, err = lineage.Read(w.Flags.StateDir); err != nil {
		b.log.Warn("the note of this node's ledger is not used; the ledger's own files say which one it is", "error", err)
	}
	if next := b.note.Next; next != nil && next.Place == b.place && next.Addresses == b.addresses {
		err = b.join(*next)
	} else {
		o.LedgerChanged = b.note.Backend != "" && b.note.Addresses != b.addresses
		err = b.judge(ctx)
	}
	if err != nil {
		return err
	}
	b.used = b.note.Backend != "" || lineage.HasTraces(w.Flags.StateDir)
	Inspect(o, func() []api.Problem {
		if p := b.astray.Load(); p != nil {
			return []api.Problem{*p}
		}
		return nil
	})
	if b.doubt != nil {
		o.Ledger, o.LedgerChanged = b.ledger, true
		return nil
	}
	if err := os.Remove(w.Flags.Refusal()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if b.ledger, err = w.ledger(ctx); err != nil {
		return err
	}
	if embedded, is := b.ledger.(ledger); is {
		b.raftID = func() string { return embedded.Node.Status().Ledger }
	}
	o.Ledger = b.ledger
	return nil
}

// judge finds out whether the node stays in its ledger, joins a descendant, or is refused.
func (b *belonging) judge(ctx context.Context) error {
	if b.doubt = lineage.Check(b.w.Flags.StateDir, b.note, b.place); b.doubt != nil && b.inUse() {
		b.doubt = nil
	}
	moving := b.place.Backend != lineage.Raft && b.note.Seal != ""
	if b.doubt == nil && (!moving || b.holds()) { // a lease may be running, so nothing is waited for
		return nil
	}
	next, why := b.look(ctx)
	switch {
	case why == nil:
		return b.join(next)
	case b.doubt == nil:
		return nil
	}
	refused := &refusedLedger{node: b.w.Node, doubt: b.doubt}
	refused.because(why)
	b.ledger = refused
	b.log.Error("this node takes no group and fences nobody", "why", refused.what(), "remedy", b.doubt.Remedy())
	return os.WriteFile(b.w.Flags.Refusal(), nil, 0o644)
}

// inUse reports whether the process before this one took part in the file's ledger. That is better
// proof than the traces of a former release, and an upgrade must not cost a lease.
func (b *belonging) inUse() bool {
	if b.w.source == nil || !b.w.source.HasPredecessor() {
		return false
	}
	is := reload.ReadInForce(b.w.Flags.Config, b.w.Flags.RunDir)
	return is.InLedger() && lineage.PlaceOf(is.Conf) == b.place
}

func (b *belonging) holds() bool {
	held := daemon.Held(b.w.Flags.RunDir)
	for _, g := range b.w.Conf.Groups {
		if g.Protection != config.ProtectVRRP && slices.Contains(held, g.Name) {
			return true
		}
	}
	return false
}

// look returns the note of the file's ledger if the node is to join it, or else says why not.
func (b *belonging) look(ctx context.Context) (next lineage.Note, why error) {
	ctx, cancel := context.WithTimeout(ctx, peekTime)
	defer cancel()
	records, err := b.w.peek(ctx, b.raftID())
	if err != nil {
		return next, fmt.Errorf("can't be read (%w)", err)
	}
	for _, r := range records {
		switch {
		case b.doubt != nil:
			why = b.doubt.Settle(b.w.Node, r)
		case b.place.Backend == lineage.Raft && r.Origin.Seal == "" && r.Origin.Awaited == "": // only an operator gives up a good disk for a restore
			why = errors.New("comes from a backup")
		default:
			why = b.note.Descends(b.w.Node, r)
		}
		if why == nil {
			next = b.note.Seeing(b.place, b.addresses, r)
			next.Left = b.raftID()
			return next, nil
		}
		if b.doubt == nil && b.place.Backend != lineage.Raft && b.note.Foreign(b.w.Node, r) {
			b.warnAstray(why)
		}
	}
	return next, why
}

// warnAstray explains why a backend refuses the ledger at the file's addresses. An etcd that was
// emptied where it is has its own remedy, and a backend whose memory was deleted refuses nothing.
func (b *belonging) warnAstray(why error) {
	if !b.remembers || b.place.Backend == lineage.Etcd && b.note.Addresses == b.addresses {
		return
	}
	what := fmt.Sprintf("%s belongs to another ledger than the one at %s, which %v", b.w.Flags.StateDir, b.addresses, why)
	if b.astray.Swap(&api.Problem{Code: problem.OtherLedger, What: what, Remedy: lineage.Remedy}) == nil {
		b.log.Error("this node takes no group and fences nobody", "why", what, "remedy", lineage.Remedy)
	}
}

// join makes the state directory belong to the file's ledger.
func (b *belonging) join(next lineage.Note) error {
	if b.note.Backend == "" && next.Origin == "" { // it is the ledger that a former release remembers
		b.note, b.doubt = next, nil
		return next.Write(b.w.Flags.StateDir)
	}
	former, err := lineage.Join(b.w.Flags.StateDir, next)
	if err != nil {
		return err
	}
	b.note, b.doubt = next, nil
	if former != "" {
		b.log.Info("this node joins a ledger that was imported from its own", "ledger", b.place.String(), "former_ledger", former)
	}
	return nil
}

// FollowLedger keeps the state directory's note up to date until the daemon stops. While the node
// takes no part, it looks for a ledger to join, and then calls reload.
func (w *Wiring) FollowLedger(reload func(context.Context)) {
	if w.belonging == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { w.belonging.follow(ctx, reload) })
	w.undo.OnStop("note of the ledger", func() error {
		cancel()
		wg.Wait()
		return nil
	})
}

func (b *belonging) follow(ctx context.Context, reload func(context.Context)) {
	records, pause := b.ledger.Watch(ctx), firstPeek
	peek := time.After(pause)
	for {
		select {
		case r, open := <-records:
			if !open {
				return
			}
			// A peer may lead the descendant of an embedded ledger that is sealed, or is only on this disk.
			// holds reads each group's file, which is too much work for every record.
			if peek != nil && (b.place.Backend != lineage.Raft || b.holds() || !r.Sealed() && b.ledger.Status().Quorum) {
				peek = nil
			}
			b.see(r)
		case <-peek:
			if b.found(ctx) {
				reload(ctx)
			}
			pause = min(2*pause, longestPause)
			peek = time.After(pause)
		case <-ctx.Done():
			return
		}
	}
}

// see notes what a record says of the node's ledger. The node belongs to it once it has registered.
func (b *belonging) see(r arbiter.Record) {
	b.astray.Store(nil)
	next := b.note.Seeing(b.place, b.addresses, r)
	if reflect.DeepEqual(next, b.note) || b.note.Place != b.place && r.Nodes[b.w.Node].Boot.IsZero() {
		return
	}
	if err := next.Write(b.w.Flags.StateDir); err != nil {
		if !b.unsaved {
			b.log.Warn("can't note which ledger this node belongs to; make room in the state directory", "error", err)
		}
		b.unsaved = true
		return
	}
	b.note, b.unsaved = next, false
}

// found reports whether the next process will join the file's ledger.
func (b *belonging) found(ctx context.Context) bool {
	if b.doubt == nil && (!b.used || b.holds()) {
		return false
	}
	next, why := b.look(ctx)
	if why == nil {
		pending := b.note
		pending.Next = &next
		if err := pending.Write(b.w.Flags.StateDir); err != nil {
			why = fmt.Errorf("can't be joined (%w)", err)
		}
	}
	if refused, is := b.ledger.(*refusedLedger); is && why != nil {
		refused.because(why)
	}
	if why == nil {
		b.log.Info("reloading to join the ledger that the file names", "ledger", b.place.String())
	}
	return why == nil
}
