package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// evictTime is how long a foreign replica may keep acknowledging while members are queried.
	evictTime = 400 * time.Millisecond
	// leaveTime is how long the server may list a connection that it has ended.
	leaveTime = 2 * time.Second
	// evictionShown is how long an eviction stays in the status, unless the replica is corrected.
	evictionShown = 10 * time.Minute
)

// evict disconnects the foreign replicas, and fails while the server still lists one.
func (r *replication) evict(ctx context.Context) error {
	return r.db.with(ctx, func(c session, f facts) error {
		if err := r.evictForeign(ctx, c, f); err != nil {
			return err
		}
		brief, cancel := mysqlbase.Soon(ctx, evictTime)
		defer cancel()
		return mysqlbase.Until(brief, func() (bool, error) {
			who, err := r.replicas.list(ctx, c)
			if err != nil || len(who.foreign) == 0 {
				return true, err
			}
			return false, fmt.Errorf("%s still acknowledges commits", who.foreign[0])
		})
	})
}

// evictForeign queries the members first, because one of them may connect from a new address.
func (r *replication) evictForeign(ctx context.Context, c session, f facts) error {
	if who, err := r.replicas.list(ctx, c); err != nil || !f.waits() || len(who.foreign) == 0 {
		return err
	}
	brief, cancel := mysqlbase.Soon(ctx, evictTime)
	defer cancel()
	queried := r.replicas.entitled()
	_ = r.replicas.queryAll(brief) // a member that doesn't answer can't vouch for a connection
	return r.evicting.Do(ctx, func() error {
		who, err := r.replicas.list(ctx, c)
		if err != nil || !slices.Equal(queried, r.replicas.entitled()) { // the next standby was not queried
			return cmp.Or(err, errors.New("the synchronous standby changed during the eviction"))
		}
		return r.disconnect(ctx, c, f, who.foreign)
	})
}

// disconnect evicts replicas. After KILL a replica would reconnect at once. It stops for good when
// the server reports that another replica has connected with its UUID.
func (r *replication) disconnect(ctx context.Context, c session, f facts, foreign []acknowledger) error {
	for _, a := range foreign {
		if r.replicas.isLeaving(a) { // the standby may be connecting with that UUID just now
			continue
		}
		r.log.Warn("disconnecting a replica that acknowledges commits but is not the synchronous standby", "host", a.host, "uuid", a.uuid)
		if a.uuid == "" || r.displace(ctx, f, a.uuid) != nil {
			if err := c.Kill(ctx, a.session); err != nil {
				return err
			}
		}
		r.replicas.noteForeign(f.process)
		r.replicas.noteEvicted(a)
	}
	return nil
}

// shutOut keeps the standby's rivals from acknowledging, and returns the sessions that it has interrupted.
// The server lists those until the next acknowledgement arrives, for up to a second.
func (r *replication) shutOut(ctx context.Context, c session) (interrupted []string, err error) {
	if _, rivals := r.host.Rivals(); len(rivals) == 0 {
		return nil, nil
	}
	readers, unlocked := r.host.ShutOut(ctx, c.Session, r.replicas.hostOf)
	acks, err := c.acknowledgers(ctx)
	for _, a := range acks {
		if err == nil && slices.Contains(readers, a.session) {
			interrupted, err = append(interrupted, a.session), c.Interrupt(ctx, a.session)
		}
	}
	return interrupted, errors.Join(unlocked, err)
}

// awaitDumpsEnd kills only those interrupted dump threads that stay, such as one that writes to a dead
// replica. KILL closes the socket at once. If an acknowledgement arrives just then, the thread that
// reads all of them can hang, and later crash the server. An interrupted thread deregisters first.
func (c session) awaitDumpsEnd(ctx context.Context, interrupted []string) (err error) {
	brief, cancel := mysqlbase.Soon(ctx, evictTime)
	defer cancel()
	for _, id := range interrupted {
		if mysqlbase.Until(brief, func() (bool, error) { return c.IsGone(ctx, id) }) != nil {
			err = errors.Join(err, c.End(ctx, id))
		}
	}
	return err
}

// displace connects with a replica's UUID for a moment.
func (r *replication) displace(ctx context.Context, f facts, uuid string) error {
	end, err := r.db.logEnd(ctx, f)
	if err != nil {
		return err
	}
	return r.host.BeginDump(ctx, fmt.Sprintf("@replica_uuid = %s, @slave_uuid = %[1]s", mysqlbase.Quote(uuid)), end.file, end.offset)
}

func (r *replicas) evictionProblems() []dbstate.Problem {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.evictedAt) > evictionShown {
		return nil
	}
	return []dbstate.Problem{{
		Code:   problem.ForeignReplica,
		Text:   r.evicted.String() + " acknowledged commits but is not the synchronous standby, and was disconnected",
		Remedy: "on that replica: SET PERSIST rpl_semi_sync_replica_enabled = OFF; START REPLICA. A clone of a member also needs its own server_uuid and server_id",
		Warns:  true,
	}}
}

func (r *replicas) noteEvicted(a acknowledger) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evicted, r.evictedAt = a, time.Now()
}

// noteCorrected ends the report of an eviction once that replica is back, and doesn't acknowledge.
func (r *replicas) noteCorrected(ctx context.Context, c session) {
	r.mu.Lock()
	a, at := r.evicted, r.evictedAt
	r.mu.Unlock()
	if time.Since(at) > evictionShown {
		return
	}
	back, _ := c.Rows(ctx, `SELECT thread_id FROM performance_schema.threads JOIN performance_schema.user_variables_by_thread USING (thread_id)
		WHERE processlist_command LIKE 'Binlog Dump%' AND processlist_host = ? GROUP BY thread_id
		HAVING MAX(variable_name IN ('replica_uuid', 'slave_uuid') AND variable_value = ?)
			AND NOT MAX(variable_name IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave') AND variable_value <> '0' OR variable_name = ?)`,
		a.host, a.uuid, ownDump)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(back) > 0 && r.evictedAt.Equal(at) {
		r.evictedAt = time.Time{}
	}
}

func (r *replicas) isLeaving(a acknowledger) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return a == r.evicted && time.Since(r.evictedAt) < leaveTime
}

// noteBypass records that commits may have ended without the standby until now.
func (r *replicas) noteBypass() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bypassedAt = time.Now()
}

// noteForeign is noteBypass for a foreign replica that the next check may not see.
func (r *replicas) noteForeign(in local.Process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bypassedAt, r.mark, r.markedIn = time.Now(), r.mark+1, in
}

func (r *replicas) evictionMark(in local.Process) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if in != r.markedIn {
		return 0
	}
	return r.mark
}

func (r *replicas) noteConfirmed(upTo time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if upTo.After(r.confirmedAt) {
		r.confirmedAt = upTo
	}
}

// lastBypass also reports whether the standby has yet to confirm the commits up to then.
func (r *replicas) lastBypass() (at time.Time, unconfirmed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bypassedAt, !r.bypassedAt.IsZero() && !r.bypassedAt.Before(r.confirmedAt)
}
