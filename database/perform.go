package database

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
)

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
		err = k.withPrograms(ctx, k.start)
	case shut:
		log.Warn("demoting the database server")
		err = k.shut(ctx)
	case reopen:
		log.Info("promoting the database server again")
		err = k.open(ctx, g.Epoch)
	case goAlone:
		log.Warn("the standby can no longer be relied on to have every commit; commits become asynchronous, and automatic failover is off until the cause is gone")
		if err = k.couldWriteAlone(ctx, g); err == nil {
			err = k.goAlone(ctx, g, false)
		}
	case rewait:
		log.Warn("re-enabling synchronous replication")
		if err = k.stillTheData(ctx, g); err == nil {
			err = k.o.Server.Open(ctx, true)
		}
	case distrust:
		log.Warn("replication may have skipped writes; the affected replicas need a rebuild")
		err = k.distrust(ctx, g)
	case enrol:
		err = k.enrol(ctx)
	case mend:
		if dbstate.FirstProblem(k.Report().State, func(p Problem) bool { return p.Mendable && (p.Breaks || p.Warns || p.Remedy != "") }) != "" {
			log.Warn("fixing a problem on the database server")
		} else { // routine, as after a switchover
			log.Info("solevip is handling a temporary condition on the database server; no action is needed")
		}
		err = k.mend(ctx)
	case unpair:
		log.Info("disabling synchronous replication")
		err = k.o.Server.Unpair(ctx)
	case pair:
		partner, _ := g.answering(k.Report().Answering)
		log.Info("enabling synchronous replication", "partner", partner.Node)
		err = k.pair(ctx, g, partner, pairWithin)
	case follow:
		writer, _ := g.member(g.Data.Writer)
		log.Info("starting or resuming replication from the primary", "writer", writer.Node)
		err = k.withPrograms(ctx, func(ctx context.Context) error { return k.follow(ctx, g, writer.Peer) })
	case renew:
		log.Warn("rebuilding this replica from the primary", "writer", g.Data.Writer)
		err = k.withPrograms(ctx, func(ctx context.Context) error { return k.renew(ctx, g) })
	}
	k.done(what, k.keepQuote(err), log)
}

// start starts the server in the role that the ledger gives it.
func (k *Keeper) start(ctx context.Context) error {
	if stop := k.stopped(); stop.Ordered {
		return errors.New(stop.String())
	}
	k.mu.Lock()
	g := k.standing
	k.mu.Unlock()
	k.set(&k.starting, true)
	defer k.set(&k.starting, false)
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

// goal describes a step for the log. The words follow "could not".
func (s step) goal() string {
	switch s {
	case start:
		return "start the database server"
	case shut:
		return "demote the database server"
	case reopen:
		return "promote the database server again"
	case goAlone, unpair:
		return "switch to asynchronous commits"
	case pair, rewait:
		return "enable synchronous replication"
	case follow:
		return "start replication from the primary"
	case distrust, enrol:
		return "update the cluster state"
	case renew:
		return "rebuild this replica"
	default:
		return "fix a problem on the database server"
	}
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
	// A wait that is set may begin at any moment, so no pause may keep the keeper from ending it.
	k.memory.ended(now, what, err != nil && !(what == pair && errors.Is(err, ErrNotInForce)))
	if what.isChore() { // its problem stays in the status
		if err != nil && !errors.Is(err, context.Canceled) {
			log.Warn("could not "+what.goal(), "step", what.String(), "error", err)
		}
		return
	}
	if err == nil || stopped || errors.Is(err, context.Canceled) { // a step that had to give way did not fail
		k.report.Failed = ""
		return
	}
	k.report.NotSetUp = errors.Is(err, ErrNotSetUp)
	if text := err.Error(); text != k.report.Failed {
		if extra != nil {
			log = log.With("next", "on this node, list the transactions that the primary doesn't have: solevip db extra "+k.o.Group)
		}
		log.Warn("could not "+what.goal(), "step", what.String(), "error", err)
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
	var seen uint64
	if g.KnowsCopies {
		seen = g.Data.Serial
	}
	if err := k.o.Agree(ctx, arbiter.Alone{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Gap: gap, Seen: seen}); err != nil {
		return err
	}
	if k.o.Never {
		return nil
	}
	return k.o.Server.Unpair(ctx)
}

// couldWriteAlone refuses to drop a complete partner while this server's disks take no writes. A
// partner that may lack writes is dropped whatever they do.
func (k *Keeper) couldWriteAlone(ctx context.Context, g Standing) error {
	k.mu.Lock()
	breached := k.breached
	k.mu.Unlock()
	if breached || !g.hasPartner() {
		return nil
	}
	return k.testDisks(ctx)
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
func (k *Keeper) pair(ctx context.Context, g Standing, partner Member, within time.Duration) error {
	limit, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := k.o.Server.Pair(limit, partner.Peer)
	if err == nil {
		err = k.o.Agree(ctx, arbiter.Pair{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Partner: partner.Node, Life: partner.Life, Seen: g.Data.Serial})
	}
	if err == nil || k.o.Never || errors.Is(err, ErrNotInForce) && g.Data.Partner == "" {
		return err
	}
	return errors.Join(err, k.goAlone(ctx, g, false)) // whatever the ledger says by now
}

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
