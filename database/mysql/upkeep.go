package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// due lists a primary's housekeeping. Both tasks write, so they are due only while commits can end.
func (f facts) due(stuck bool) []dbstate.Task {
	switch {
	case stuck || f.waits() && len(f.answering) == 0:
		return nil
	case f.mayBeOffered():
		return []dbstate.Task{dbstate.RecordEvents, dbstate.AcceptOffers}
	}
	return []dbstate.Task{dbstate.RecordEvents}
}

func (r *replication) Upkeep(ctx context.Context, task dbstate.Task) error {
	run, supported := map[dbstate.Task]func(context.Context) error{
		dbstate.Evict:            r.evict,
		dbstate.Confirm:          r.confirm,
		dbstate.ReleaseCommits:   r.releaseCommits,
		dbstate.ReleaseHeartbeat: r.releaseHeartbeat,
		dbstate.RecordEvents:     r.recordEvents,
		dbstate.AcceptOffers:     r.acceptOffers,
		dbstate.LetMembersIn: func(ctx context.Context) error {
			return r.db.with(ctx, func(c session, _ facts) error { return r.host.LetIn(ctx, c.Session, false) })
		},
	}[task]
	if !supported {
		return errors.ErrUnsupported
	}
	if f, err := r.db.variables(ctx); err != nil || f.on("read_only") {
		return cmp.Or(err, mysqlbase.ErrReadOnly)
	}
	return run(ctx)
}

// confirm succeeds once the standby itself reports all that is logged now as received.
func (r *replication) confirm(ctx context.Context) error {
	if len(r.replicas.entitled()) == 0 {
		return errors.New("no synchronous standby is known")
	}
	began := time.Now()
	if err := r.replicas.queryAll(ctx); err != nil {
		return err
	}
	r.replicas.noteConfirmed(began)
	return nil
}

func (r *replication) recordEvents(ctx context.Context) error {
	err := r.db.with(ctx, func(_ session, f facts) error {
		if f.waits() && f.connected() == 0 {
			return mysqlbase.ErrWouldWait
		}
		return nil
	})
	if err != nil {
		return err
	}
	c, err := r.host.Lasting(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.NoteEvents(ctx)
}

// mayBeOffered reports whether a member's daemon has a session here.
func (f facts) mayBeOffered() bool {
	return slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return t["user"] == mysqlbase.Account && !strings.HasPrefix(t["command"], "Binlog Dump")
	})
}

// acceptOffers commits an empty transaction for each GTID that a replica offers.
func (r *replication) acceptOffers(ctx context.Context) error {
	conn, err := r.host.Lasting(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := session{conn}
	offers, err := c.Rows(ctx, `SELECT GTID_SUBTRACT(variable_value, @@global.gtid_executed) AS gtids, @@server_uuid AS own
		FROM performance_schema.user_variables_by_thread JOIN performance_schema.threads USING (thread_id)
		WHERE variable_name = ? AND processlist_user = ?`, offer, mysqlbase.Account)
	for _, o := range offers {
		set, plain := parseSet(o["gtids"])
		if !plain || partOf(o["gtids"], o["own"]) != "" {
			continue
		}
		for gtid := range set.all() {
			if err := c.commitEmpty(ctx, gtid); err != nil {
				return fmt.Errorf("empty transaction for %s: %w", gtid, err)
			}
		}
	}
	return err
}

// commitEmpty checks read_only itself, because super_read_only lets an empty transaction pass.
func (c session) commitEmpty(ctx context.Context, gtid string) error {
	if readOnly, err := c.value(ctx, "@@global.read_only"); readOnly != "0" {
		return cmp.Or(err, mysqlbase.ErrReadOnly)
	}
	err := c.Do(ctx, "SET gtid_next = "+mysqlbase.Quote(gtid), "BEGIN", mysqlbase.HeartbeatCommit, "SET gtid_next = AUTOMATIC")
	if err != nil {
		// Nobody else may get a session with that GTID. Closing the connection here would block for
		// as long as the commit waits.
		c.Discard()
	}
	return err
}
