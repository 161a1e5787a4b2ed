package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/host/sleep"
)

// The server treats the position from which a replica requests the log as an acknowledgement. So
// solevip can release the commits before a position, while all later ones keep waiting.

// releaseCommits asks the standby what it has received, and acknowledges that for it. A standby
// doesn't repeat an acknowledgement that was lost with its connection.
func (r *replication) releaseCommits(ctx context.Context) error {
	return r.db.with(ctx, func(c session, f facts) error {
		acks, err := c.acknowledgers(ctx)
		standby, known := r.replicas.sole(acks)
		if err != nil || !known || f.waiting() == 0 {
			return err
		}
		end, err := r.db.logEnd(ctx, f)
		if err != nil {
			return err
		}
		if err := r.replicas.query(ctx, c, standby); err != nil {
			return err
		}
		return r.db.acknowledge(ctx, end)
	})
}

// releaseHeartbeat keeps a waiting heartbeat from blocking a backup's lock.
func (r *replication) releaseHeartbeat(ctx context.Context) error {
	return r.db.with(ctx, func(c session, f facts) error {
		if !f.heartbeatBlocksLock() {
			return nil
		}
		return r.db.releaseHeartbeat(ctx, c, f)
	})
}

// ownDump is a user variable that marks solevip's own requests for the log.
const ownDump = "solevip_dump"

type logOffset struct {
	file   string
	offset uint32
}

// logStatus is the query for the binary log's end and filters. A disabled log returns no row.
func (f facts) logStatus() string {
	if f.before(8, 2) {
		return "SHOW MASTER STATUS"
	}
	return "SHOW BINARY LOG STATUS"
}

func endOf(status map[string]string) (logOffset, error) {
	offset, err := strconv.ParseUint(status["position"], 10, 32)
	if err != nil {
		return logOffset{}, fmt.Errorf("end of the binary log: %w", err)
	}
	return logOffset{status["file"], uint32(offset)}, nil
}

// logEndTime limits the wait for a log whose rotation is blocked by a waiting commit. A demotion
// then kills the server, so the limit is longer than a busy server needs.
const logEndTime = 3 * time.Second

func (db connections) logEnd(ctx context.Context, f facts) (logOffset, error) {
	ctx, cancel := mysqlbase.Soon(ctx, logEndTime)
	defer cancel()
	status, err := mysqlbase.Once(ctx, db.host.Log, f.logStatus())
	if err != nil {
		return logOffset{}, err
	}
	return endOf(status)
}

// acknowledge releases all commits before an offset.
func (db connections) acknowledge(ctx context.Context, upTo logOffset) error {
	return db.host.BeginDump(ctx, "@rpl_semi_sync_replica = 1, @rpl_semi_sync_slave = 1, @"+ownDump+" = 1", upTo.file, upTo.offset)
}

// heartbeats are the sessions in which a heartbeat commits, whichever process began it.
func (f facts) heartbeats() (ids []string) {
	for _, t := range f.threads {
		if t["info"] == mysqlbase.HeartbeatCommit {
			ids = append(ids, t["id"])
		}
	}
	return ids
}

// onlyHeartbeatWaits reports whether a commit waits, and no client's seems to be among them.
func (f facts) onlyHeartbeatWaits() bool {
	return f.waiting() > 0 && f.waiting() == len(f.heartbeats())
}

// releaseHeartbeat releases a heartbeat if no other commit waits. It first kills the heartbeat's
// session, so that the release is not mistaken for the standby's acknowledgement.
func (db connections) releaseHeartbeat(ctx context.Context, c session, f facts) error {
	if !f.waits() { // at another wait point, a commit that waits owns no GTID
		return errWaits
	}
	// A commit owns its GTID from before it is logged until its wait ends, so read the end first.
	end, err := db.logEnd(ctx, f)
	if err != nil {
		return err
	}
	owned, err := c.value(ctx, "@@global.gtid_owned")
	if err != nil {
		return err
	}
	ours := f.heartbeats()
	for _, number := range owner.FindAllString(owned, -1) {
		if !slices.Contains(ours, number[1:]) {
			return errWaits
		}
	}
	for _, id := range ours {
		if err := c.Kill(ctx, id); err != nil {
			return err
		}
	}
	return db.acknowledge(ctx, end)
}

// clearHeartbeat releases a heartbeat that waits alone, and returns fresh facts. A connected
// standby first gets some time to acknowledge it.
func (db connections) clearHeartbeat(ctx context.Context, c session, patience time.Duration) (f facts, err error) {
	began := time.Now()
	var released time.Time
	err = mysqlbase.Until(ctx, func() (bool, error) {
		var err error
		asked := time.Now()
		if f, err = db.facts(ctx, c); err != nil || !f.onlyHeartbeatWaits() {
			return true, err
		}
		switch {
		case !released.IsZero():
			return asked.Sub(released) > time.Second, nil
		case f.stranded() || time.Since(began) > patience:
			err = db.releaseHeartbeat(ctx, c, f)
			released = time.Now()
		}
		return err != nil, err
	})
	return f, err
}

// heartbeatBlocksLock reports whether only a heartbeat waits, and a session's lock waits for it.
func (f facts) heartbeatBlocksLock() bool {
	return f.onlyHeartbeatWaits() && slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return strings.HasPrefix(t["state"], "Waiting for commit lock") || strings.HasPrefix(t["state"], "Waiting for global read lock")
	})
}

// withoutHeartbeats runs work that would hang behind an unacknowledged heartbeat.
func (db connections) withoutHeartbeats(ctx context.Context, work func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	var releasing sync.WaitGroup
	defer releasing.Wait()
	defer cancel()
	releasing.Go(func() {
		for ctx.Err() == nil {
			err := db.with(ctx, func(c session, _ facts) error {
				_, err := db.clearHeartbeat(ctx, c, 2*time.Second)
				return err
			})
			if err != nil && ctx.Err() == nil && !errors.Is(err, errWaits) {
				db.o.Log.Debug("could not release a heartbeat write from its semi-sync wait", "err", err)
			}
			sleep.For(ctx, stuckAfter)
		}
	})
	return work()
}
