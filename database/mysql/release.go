package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// The server takes the position from which a replica asks for the log as that replica's
// acknowledgement. So solevip can end the wait of some commits, while all later ones wait on.

// ownDump is a user variable that marks solevip's own requests for the log.
const ownDump = "solevip_dump"

// place is a position in the binary log.
type place struct {
	file   string
	offset uint32
}

// logStatus is the query for the end of the binary log, and its filters. A log that is off has no row.
func (f facts) logStatus() string {
	if f.before(8, 2) {
		return "SHOW MASTER STATUS"
	}
	return "SHOW BINARY LOG STATUS"
}

func endOf(status map[string]string) (place, error) {
	offset, err := strconv.ParseUint(status["position"], 10, 32)
	if err != nil {
		return place{}, fmt.Errorf("end of the binary log: %w", err)
	}
	return place{status["file"], uint32(offset)}, nil
}

// logEndTime ends the wait for a log that a rotation holds, behind a commit that waits. A server
// that closes is then killed, so this is longer than a busy one takes.
const logEndTime = 3 * time.Second

func (s *Server) logEnd(ctx context.Context, f facts) (place, error) {
	ctx, cancel := mysqlbase.Soon(ctx, logEndTime)
	defer cancel()
	status, err := mysqlbase.Once(ctx, s.host.Log, f.logStatus())
	if err != nil {
		return place{}, err
	}
	return endOf(status)
}

// acknowledge ends the wait of all commits before a place.
func (s *Server) acknowledge(ctx context.Context, upTo place) error {
	return s.host.BeginDump(ctx, "@rpl_semi_sync_replica = 1, @rpl_semi_sync_slave = 1, @"+ownDump+" = 1", upTo.file, upTo.offset)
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

// releaseHeartbeat lets a heartbeat end that waits alone. The heartbeat's session is cut off first,
// so nobody takes that for the partner's answer.
func (s *Server) releaseHeartbeat(ctx context.Context, c session, f facts) error {
	if !f.waits() { // at another wait point, a commit that waits owns no GTID
		return errWaits
	}
	// A commit owns its GTID from before it is logged until its wait ends. So the end comes first.
	end, err := s.logEnd(ctx, f)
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
		if err := c.kill(ctx, id); err != nil {
			return err
		}
	}
	return s.acknowledge(ctx, end)
}

// clearHeartbeat returns fresh facts, in which no heartbeat waits alone any more. The partner has
// some time to answer it, if one is connected.
func (s *Server) clearHeartbeat(ctx context.Context, c session, patience time.Duration) (f facts, err error) {
	began := time.Now()
	var released time.Time
	err = mysqlbase.Until(ctx, func() (bool, error) {
		var err error
		asked := time.Now()
		if f, err = s.facts(ctx, c); err != nil || !f.onlyHeartbeatWaits() {
			return true, err
		}
		switch {
		case !released.IsZero():
			return asked.Sub(released) > time.Second, nil
		case f.stranded() || time.Since(began) > patience:
			err = s.releaseHeartbeat(ctx, c, f)
			released = time.Now()
		}
		return err != nil, err
	})
	return f, err
}

// unstick ends waits that help nobody. A partner doesn't repeat an acknowledgement that was lost
// with a connection, so it is asked. And a heartbeat must not keep a backup from its lock.
func (s *Server) unstick(ctx context.Context) ([]database.Problem, error) {
	return nil, s.with(ctx, func(c session, f facts) error {
		if f.onlyHeartbeatWaits() && f.awaitsLock() {
			return s.releaseHeartbeat(ctx, c, f)
		}
		acks, err := c.acknowledgers(ctx)
		if err != nil {
			return err
		}
		partner, known := s.roll.sole(acks)
		if !known {
			return nil
		}
		end, err := s.logEnd(ctx, f)
		if err != nil {
			return err
		}
		if err := s.ask(ctx, c, partner); err != nil {
			return err
		}
		return s.acknowledge(ctx, end)
	})
}

// awaitsLock reports whether a session waits for all commits to end.
func (f facts) awaitsLock() bool {
	return slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return strings.HasPrefix(t["state"], "Waiting for commit lock") || strings.HasPrefix(t["state"], "Waiting for global read lock")
	})
}

// withoutHeartbeats runs work that would hang behind a heartbeat which the partner doesn't answer.
func (s *Server) withoutHeartbeats(ctx context.Context, work func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			err := s.with(ctx, func(c session, _ facts) error {
				_, err := s.clearHeartbeat(ctx, c, 2*time.Second)
				return err
			})
			if err != nil && ctx.Err() == nil && !errors.Is(err, errWaits) {
				s.o.Log.Debug("could not release a heartbeat write from its semi-sync wait", "err", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(stuckAfter):
			}
		}
	}()
	defer func() {
		cancel()
		<-ended
	}()
	return work()
}
