package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/internal/problem"
)

// swapTime is how long clients wait for the previous primary to become the standby.
const swapTime = time.Second

// Promote makes the server the primary of an epoch that this node holds, before the VIP comes up.
func (k *Keeper) Promote(ctx context.Context, epoch uint64) error {
	defer k.enter(control.Promotion)()
	if err := k.acquire(ctx); err != nil {
		return err
	}
	defer k.release()
	k.hold.begin()
	if k.detached() { // the epoch counts when the database is attached again
		k.record(control.Serving{Epoch: epoch})
		return nil
	}
	if s := k.check(ctx); !s.Up {
		if err := k.withPrograms(ctx, k.start); err != nil {
			return k.keepQuote(err)
		}
		k.check(ctx) // or it would count as down once it is the primary, and the group be given up
	}
	if err := k.makeWritable(ctx, epoch); err != nil {
		if ctx.Err() == nil && !k.check(ctx).Up { // that is a problem of its own, for as long as it lasts
			err = problem.Interrupted{Err: err}
		}
		return k.keepQuote(err)
	}
	failpoint.Reach("keeper.promote.writable")
	k.send(control.Promoted{Epoch: epoch})
	k.promoted.send()
	k.o.Admission.Prepare(ctx, k.lacksFirstStandby)
	return nil
}

// lacksFirstStandby reports whether a new primary's commits still wait for a follower.
func (k *Keeper) lacksFirstStandby() bool {
	now, m := k.o.Clock(), k.view()
	return m.GroupState().Data.Standby == "" && (k.o.Never || m.WaitsForStandby(now) > 0)
}

// makeWritable keeps this order: the server applies all that it acknowledged, its data and disks are
// verified, the ledger records the promotion, and only then does the server accept writes.
func (k *Keeper) makeWritable(ctx context.Context, epoch uint64) error {
	defer k.enter(control.MakingWritable)()
	k.endHeartbeat(ctx)
	k.endUpkeep(ctx)
	s, err := k.applyReceived(ctx)
	if err == nil {
		err = k.verifyComplete(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the database is not ready for promotion: %w", err)
	}
	failpoint.Reach("keeper.promote.log-applied")
	before := k.view()
	needed, err := before.PromotionNeedsDiskTest()
	if needed {
		err = k.testDisks(ctx)
	}
	if err != nil {
		return fmt.Errorf("not promoting: the database's disk accepts no writes, and another node has all the data: %w", err)
	}
	followers := before.Followers()
	swaps := len(followers) > 0 && k.prepareSwap(ctx) && before.ExpectsSwap()
	if swaps {
		defer k.enter(control.Swap)()
	}
	command := arbiter.SetPrimary{Group: k.o.Group, Boot: k.o.Boot, Epoch: epoch, RunID: s.RunID, Position: s.Position}
	if err := k.o.Agree(ctx, command); err != nil {
		if arbiter.RefusedAs(err) == "" { // as during an election
			err = problem.Interrupted{Err: err}
		}
		return fmt.Errorf("the ledger did not confirm the promotion: %w", err)
	}
	failpoint.Reach("keeper.promote.recorded")
	k.record(control.PromotionRecorded{})
	g := before.GroupState()
	if before.MayRestoreStandby(g) && k.view().MayRestoreStandby(g) {
		return k.promoteOrRestoreStandby(ctx, g, epoch, followers)
	}
	if err := k.promoteServer(ctx, followers); err != nil || !swaps {
		return err
	}
	k.addFirstStandby(ctx, epoch, g.Data.Primary)
	return nil
}

// promoteServer makes the server writable. Its commits wait if a member can follow, until a later step
// adds the standby or ends the wait.
func (k *Keeper) promoteServer(ctx context.Context, followers []string) error {
	err := k.o.Server.Promote(ctx, k.o.Never || len(followers) > 0)
	if errors.Is(err, ErrNotInForce) && !k.o.Never && ctx.Err() == nil { // alone_after has passed
		k.o.Log.Warn("promoting with asynchronous commits", "reason", err)
		return k.o.Server.Promote(ctx, false)
	}
	if err == nil && len(followers) > 0 {
		k.awaitFollowers(followers)
	}
	return err
}

func (k *Keeper) awaitFollowers(nodes []string) {
	k.o.Log.Info("commits wait until another member replicates them", "members", strings.Join(nodes, ","))
	k.send(control.AwaitsFollowers{Nodes: nodes})
	failpoint.Reach("keeper.promote.awaiting-standby")
}

// Wait describes the wait of commits for the first standby, or is "". The caller keeps it for
// [Keeper.ResumeWait] in the next process of this boot, so that a restart doesn't prolong the wait.
func (k *Keeper) Wait() string {
	w := k.view().FollowerWait()
	if w.Began == 0 {
		return ""
	}
	text, _ := json.Marshal(w) // numbers and strings can't fail
	return string(text)
}

// ResumeWait takes what [Keeper.Wait] said in an earlier process. After any other text, a wait that the
// server has begins anew.
func (k *Keeper) ResumeWait(text string) {
	var w control.FollowerWait
	if json.Unmarshal([]byte(text), &w) == nil && w.Began <= k.o.Clock() && !k.o.Never {
		k.record(control.WaitResumed{Wait: w})
	}
}

// applyReceived makes the server read-only, so it spares the writable server that db init named. That
// one has everything, and has clients.
func (k *Keeper) applyReceived(ctx context.Context) (dbstate.State, error) {
	if why := k.view().WhyRecoveryWaits(); why != "" {
		return dbstate.State{}, errors.New(why)
	}
	if k.view().Adopts() {
		if s := k.checkPatiently(ctx); s.Writable && !s.Source.IsValid() {
			return s, nil
		}
	}
	defer k.enter(control.Replay)()
	return k.o.Server.CatchUp(ctx)
}

// verifyComplete refuses to promote a server that may lack acknowledged writes.
func (k *Keeper) verifyComplete(ctx context.Context, s dbstate.State) error {
	row, err := k.o.Server.LastHeartbeat(ctx)
	if err != nil {
		return fmt.Errorf("last heartbeat: %w", err)
	}
	if s.Copy == "" {
		s.Copy = k.check(ctx).Copy
	}
	if why := k.view().WhyIncomplete(row, s.Copy); why != "" {
		return k.reject(s, why)
	}
	return nil
}

// reject records why a server must stay read-only, and returns that as an error.
func (k *Keeper) reject(s dbstate.State, why string) error {
	if !s.Up {
		return errors.New("the database server is not responding")
	}
	k.send(control.DataRejected{State: s, Why: why})
	return errors.New(why)
}

// promoteOrRestoreStandby promotes a server whose standby the ledger has just dropped; g is from before
// that. Commits wait until the promotion is done. So if it fails, the standby still has every
// acknowledged write, and the ledger names it again.
func (k *Keeper) promoteOrRestoreStandby(
	ctx context.Context, g dbstate.GroupState, epoch uint64, followers []string,
) error {
	err := k.o.Server.Promote(ctx, true)
	for errors.Is(err, ErrNotInForce) && ctx.Err() == nil {
		err = k.o.Server.Promote(ctx, true)
	}
	failpoint.Reach("keeper.promote.writable-again")
	switch {
	case err == nil && len(followers) > 0:
		k.awaitFollowers(followers)
		return nil
	case err == nil && k.o.Never:
		return nil
	case err == nil:
		return k.o.Server.DisableSync(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), control.CheckLimit)
	defer cancel()
	again := arbiter.AddStandby{Group: k.o.Group, Boot: k.o.Boot, Epoch: epoch, Standby: g.Data.Standby, RunID: g.Data.RunID, Seen: g.Data.Serial + 1}
	return errors.Join(err, k.o.Agree(ctx, again))
}

// prepareSwap reports whether a follower that has all of the log will be able to connect at once.
func (k *Keeper) prepareSwap(ctx context.Context) bool {
	if !k.o.Server.Abilities().Swaps {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, swapTime)
	defer cancel()
	err := k.o.Server.PrepareSwap(ctx)
	if err != nil {
		k.o.Log.Info("the other members may be slow to connect", "reason", err)
	}
	return err == nil
}

// addFirstStandby adds a standby in the usual order before the VIP comes up, if one comes in time.
func (k *Keeper) addFirstStandby(ctx context.Context, epoch uint64, previous string) {
	end := time.Now().Add(swapTime)
	limit, cancel := context.WithDeadlineCause(ctx, end, errors.New(previous+" is not replicating yet"))
	defer cancel()
	k.check(ctx) // a primary may have faults that a replica hasn't
	m, standby, err := k.awaitFollower(limit, epoch, previous)
	if err == nil {
		k.o.Log.Info("enabling synchronous replication", "reason", "switchover", "partner", standby.Node)
		err = k.addStandby(ctx, m, standby, time.Until(end))
	}
	if err != nil {
		k.o.Log.Info("the switchover ends without a synchronous standby", "reason", err)
	}
}

// awaitFollower returns the member that reports that it acknowledges this server's commits.
func (k *Keeper) awaitFollower(ctx context.Context, epoch uint64, previous string) (*control.Machine, dbstate.Member, error) {
	for {
		now, m := k.o.Clock(), k.view()
		switch follower, recheck, err := m.Follower(now, epoch, previous); {
		case follower.Node != "" || err != nil:
			return m, follower, err
		case !k.recorded.await(ctx):
			return m, follower, context.Cause(ctx)
		case recheck: // the end of the wait must not count as a missed check
			k.check(context.WithoutCancel(ctx))
		}
	}
}
