package database

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/internal/gauge"
)

// Renewer is a [Server] that can only give up an applied commit by taking a new copy. A third
// member needs that after it applied a commit which the writer's partner never received.
type Renewer interface {
	// IsTail reports whether all extra transactions continue the former writer's log after a fork.
	IsTail(extra Extra, fork string) bool
	// Renew is [Server.Replace] for a trusted copy with such a tail. It keeps the tail beside the
	// data. Only if that fails does it keep all of the old data.
	Renew(ctx context.Context, from io.Reader, extra Extra, fork string) error
}

// takeOver is how the writer got the group from a former one, whose partner it was. The ledger
// forgets that when the former writer is back, which may be before this node has compared its data.
type takeOver struct {
	writer string
	former netip.AddrPort
	fork   string
}

func (t *takeOver) note(g Standing) {
	switch former, known := g.member(g.Data.Former); {
	case g.Data.Clean && known:
		*t = takeOver{g.Data.Writer, former.Address, g.Data.Position}
	case g.Data.Writer != t.writer:
		*t = takeOver{}
	}
}

// A copy is heavy work for the writer, so the pause after one that failed grows to an hour.
const (
	firstRenewPause = 10 * time.Second
	lastRenewPause  = time.Hour
)

// renewals is when the next copy may begin that nobody asked for.
type renewals struct{ next, pause time.Duration }

func (r *renewals) failed(now time.Duration) {
	r.pause = min(max(2*r.pause, firstRenewPause), lastRenewPause)
	r.next = now + r.pause
}

// mayRenew reports whether this node's data may be replaced without an operator. The ledger's
// partner may have the only copy of acknowledged writes, and an untrusted copy may have anything.
func (g Standing) mayRenew(r Report) bool {
	return r.Extra != nil && r.Extra.Unacknowledged && !r.Stop.Ordered && !g.Aside && !g.Data.IsDetached() &&
		g.Data.Partner != g.Self && g.Data.Trusts(g.Self, r.Copy) && g.whyNoCopy() == nil
}

// follow has the server follow the writer, and finds out whether a new copy may settle a refusal.
func (k *Keeper) follow(ctx context.Context, g Standing, writer Peer) error {
	r := k.Report()
	err := k.o.Server.Follow(ctx, writer, g.isPartner(r.Copy))
	extra, refused := errors.AsType[*Extra](err)
	if server, can := k.o.Server.(Renewer); can && refused && k.o.Copy != nil {
		t := k.takeOver()
		extra.Unacknowledged = t.fork != "" && r.Source == t.former && server.IsTail(*extra, t.fork)
	}
	return err
}

func (k *Keeper) takeOver() takeOver {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.memory.takeOver
}

// renew replaces a third member's data by a copy of the writer's.
func (k *Keeper) renew(ctx context.Context, g Standing) error {
	ctx, end := gauge.Patient(ctx)
	defer end()
	gauge.Wait(ctx, preparing(g))
	receiving, cancel := context.WithCancel(ctx) // a copy that has arrived is put in place
	watched := make(chan struct{})
	defer func() { cancel(); <-watched }()
	r, fork := k.Report(), k.takeOver().fork
	go func() {
		defer close(watched)
		defer cancel()
		k.whileRenewable(receiving, g.Data.Writer, r)
	}()
	stream, err := k.o.Copy(receiving, g.Data.Writer)
	if err != nil {
		return err
	}
	defer stream.Close()
	if err := k.o.Server.(Renewer).Renew(ctx, stream, *r.Extra, fork); err != nil {
		return err
	}
	return k.trustNewCopy(ctx, g)
}

// whileRenewable returns when a copy that is under way must be given up.
func (k *Keeper) whileRenewable(ctx context.Context, writer string, began Report) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookEvery):
		}
		k.mu.Lock()
		g := k.standing
		began.Stop = k.report.Stop
		k.mu.Unlock()
		if g.Data.Writer != writer || !g.mayRenew(began) {
			return
		}
	}
}
