package database

import "context"

// A heartbeat needs no new block, so it may commit on a disk on which every client's write fails.
// While a disk is full, the keeper therefore looks for commits between two heartbeats.

// commitsOnFullDisk is [State.Commits] of an open server whose disk is full, or "".
func (k *Keeper) commitsOnFullDisk(ctx context.Context) string {
	k.mu.Lock()
	full := k.writes() && k.report.FullDisk != ""
	k.mu.Unlock()
	if !full {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	return k.o.Server.Look(ctx).Commits
}

// noteCrammed finds out before a heartbeat whether only heartbeats commit, on a disk that takes no
// more. Last is what [Keeper.commitsOnFullDisk] said after the heartbeat before.
func (k *Keeper) noteCrammed(ctx context.Context, last string) {
	crammed := last != "" && k.commitsOnFullDisk(ctx) == last
	if crammed {
		ctx, cancel := context.WithTimeout(ctx, slowHeartbeat)
		defer cancel()
		crammed = k.testDisks(ctx) != nil && ctx.Err() == nil
	}
	k.set(&k.vitals.crammed, crammed)
}
