package database

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/arbiter"
)

// open makes the server the writer of an epoch: it has everything that it acknowledged, it can
// write, the ledger says so, and then it accepts writes.
func (k *Keeper) open(ctx context.Context, epoch uint64) error {
	k.set(&k.opening, true)
	defer k.set(&k.opening, false)
	k.endHeartbeat(ctx)
	s, err := k.complete(ctx)
	if err == nil {
		err = k.verify(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the database is not ready for promotion: %w", err)
	}
	k.mu.Lock()
	g, full := k.standing, k.report.FullDisk
	k.mu.Unlock()
	if err := k.canWrite(ctx, g, full); err != nil {
		return fmt.Errorf("not promoting: the database's disk accepts no writes, and another node has all the data: %w", err)
	}
	swaps := k.swaps(ctx, g)
	k.set(&k.swapping, swaps)
	defer k.set(&k.swapping, false)
	open := arbiter.Open{Group: k.o.Group, Boot: k.o.Boot, Epoch: epoch, Life: s.Life, Position: s.Position}
	if err := k.o.Agree(ctx, open); err != nil {
		return fmt.Errorf("the ledger did not confirm the promotion: %w", err)
	}
	k.mu.Lock()
	k.unopened = false
	if k.beating.fails() { // that was before this opening, and the next one may wait long for the partner
		k.beating.failed = nil
	}
	mayRestore := g.hasPartner() && !k.breached && k.missed == ""
	k.mu.Unlock()
	if mayRestore {
		return k.openOrRestore(ctx, g, epoch)
	}
	if swaps {
		return k.openPaired(ctx, epoch, g.Data.Writer)
	}
	return k.o.Server.Open(ctx, k.o.Never)
}

// hasPartner reports whether this node wrote last, and its partner is complete as far as it said.
func (g Standing) hasPartner() bool {
	partner, _ := g.member(g.Data.Partner)
	return g.undecided() && partner.Life == g.Data.Life
}

// canWrite refuses to open a server whose disks take no writes, where that would cost another node
// its right to the group. Without such a node there is nothing to lose.
func (k *Keeper) canWrite(ctx context.Context, g Standing, full string) error {
	writer, _ := g.member(g.Data.Writer)
	switch {
	case g.hasPartner() && full != "":
		return fmt.Errorf("the disk of %s is full", full)
	case g.hasPartner() || writer.Node != g.Self && writer.Alive:
		return k.testDisks(ctx)
	}
	return nil
}

func (k *Keeper) testDisks(ctx context.Context) error {
	server, can := k.o.Server.(DiskTester)
	if !can {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, k.tolerance())
	defer cancel()
	return server.TestDisks(ctx)
}

// openOrRestore opens a server whose partner the ledger has just dropped; g is from before that.
// Commits wait until the server has opened. So if that fails, the partner still has every
// acknowledged write, and the ledger names it again.
func (k *Keeper) openOrRestore(ctx context.Context, g Standing, epoch uint64) error {
	err := k.o.Server.Open(ctx, true)
	switch {
	case err == nil && k.o.Never:
		return nil
	case err == nil:
		return k.o.Server.Unpair(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookWithin)
	defer cancel()
	again := arbiter.Pair{Group: k.o.Group, Boot: k.o.Boot, Epoch: epoch, Partner: g.Data.Partner, Life: g.Data.Life, Seen: g.Data.Serial + 1}
	return errors.Join(err, k.o.Agree(ctx, again))
}

// set changes one of the keeper's flags under its lock.
func (k *Keeper) set(flag *bool, is bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	*flag = is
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
	if s := k.lookPatiently(ctx); s.Writable && !s.Source.IsValid() {
		return s, nil
	}
	return k.o.Server.Complete(ctx)
}
