package database

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/proof"
)

// heartbeatGrace is how long a demotion waits for the running heartbeat.
const heartbeatGrace = 200 * time.Millisecond

// runHeartbeats commits a heartbeat every second while this node is the primary, until ctx ends.
func (k *Keeper) runHeartbeats(ctx context.Context) {
	tick := time.NewTicker(proof.Every)
	defer tick.Stop()
	for commits := ""; ctx.Err() == nil; {
		onlyHeartbeats := commits != "" && k.commitsOnFullDisk(ctx) == commits
		k.record(control.DiskTested{Exhausted: onlyHeartbeats && k.disksRefuse(ctx)})
		k.heartbeatIfDue(ctx)
		commits = k.commitsOnFullDisk(ctx)
		select {
		case <-tick.C:
		case <-k.heartbeatNow:
			tick.Reset(proof.Every)
		case <-ctx.Done():
		}
	}
}

func (k *Keeper) heartbeatIfDue(ctx context.Context) {
	var job *runner.Job
	due, verify := control.HeartbeatDue{Stopped: k.stopped().Ordered}, false
	k.dispatch(k.o.Clock(), due, func(a control.Action) {
		if _, verify = a.(control.VerifyData); !verify {
			job, _ = k.lanes.Heartbeat.Start(ctx, "heartbeat", k.commitHeartbeat)
		}
	})
	if verify {
		k.verifyRow(ctx)
	}
	job.Wait(ctx)
}

func (k *Keeper) commitHeartbeat(ctx context.Context) {
	var position string
	row, err := k.lastRow(ctx)
	if err == nil {
		row = dbstate.Heartbeat{Data: cmp.Or(row.Data, rand.Text()), Number: row.Number + 1}
		position, err = k.o.Server.CommitHeartbeat(ctx, row)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Canceled
	}
	if k.send(control.HeartbeatEnded{Outcome: outcome(err), Row: row, Position: position}) == (control.LogFailure{}) {
		k.o.Log.Info("solevip's periodic test write (heartbeat) failed on the primary", "error", err)
	}
}

// lastRow returns the row that the next heartbeat continues, or rejects the server's data.
func (k *Keeper) lastRow(ctx context.Context) (dbstate.Heartbeat, error) {
	m := k.view() // before the row is read, because a heartbeat may end meanwhile
	row, err := k.o.Server.LastHeartbeat(ctx)
	if err != nil {
		return row, err
	}
	last, older := m.CompareRow(row)
	if older != "" {
		if s := k.check(ctx); !s.Up || !m.SameServer(s) {
			return row, k.reject(s, older)
		}
	}
	return last, nil
}

// verifyRow rejects older data on a writable server. A row that can't be read delays nothing.
func (k *Keeper) verifyRow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, control.CheckLimit)
	defer cancel()
	_, _ = k.lastRow(ctx)
}

// endHeartbeat returns when no heartbeat is running. The machine lets none begin during a role change.
func (k *Keeper) endHeartbeat(ctx context.Context) {
	grace, cancel := context.WithTimeout(ctx, heartbeatGrace)
	defer cancel()
	k.lanes.Heartbeat.Wait(grace)
	stopLane(ctx, &k.lanes.Heartbeat)
}

// commitsOnFullDisk is [dbstate.State.Commits] of a primary whose disk is full, or "".
func (k *Keeper) commitsOnFullDisk(ctx context.Context) string {
	if !k.view().WritesOnFullDisk() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, control.CheckLimit)
	defer cancel()
	return k.o.Server.Check(ctx).Commits
}

// disksRefuse reports whether a test write fails, and isn't only slow.
func (k *Keeper) disksRefuse(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, control.SlowHeartbeat)
	defer cancel()
	return k.testDisks(ctx) != nil && ctx.Err() == nil
}
