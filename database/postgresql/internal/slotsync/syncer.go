package slotsync

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// Options connect a [Syncer] to the servers.
type Options struct {
	Data   datadir.Dir
	Server pgsql.Endpoint
	Log    *slog.Logger
	// Reads and Ask are the lane and the limits for a check's query of the primary.
	Reads *runner.Lane
	Ask   runner.Query
	// Here runs do on the local server, with its facts.
	Here func(ctx context.Context, do func(pgsql.Querier, replstate.Facts) error) error
	// OnPrimary runs ask on another member's server.
	OnPrimary func(ctx context.Context, at netip.AddrPort, ask func(pgsql.Querier) error) error
	// Exclusively orders the changes of a primary's settings.
	Exclusively func(ctx context.Context, edit func() error) error
}

// Syncer keeps the slots of one server. [Syncer.Check] only reads, and [Syncer.Sync] acts.
type Syncer struct {
	o       Options
	jobs    runner.Lane // work on a standby that may outlast a task
	answers runner.Cache[answer]

	editing sync.Mutex // orders the changes of the record, and what follows from them

	mu       sync.Mutex
	progress map[string]progress
	lacking  time.Time                 // since when this standby lacks a slot, or zero
	sessions map[string]*pgsql.Session // that advance logical copies, by database
	nursery  nurseryState
	failure  error                // of the last job
	pauses   map[string]time.Time // until when an action is not repeated
	shared   []string             // a primary's logical slots at the last task
	newUntil time.Time            // the standbys are creating copies of them until then
}

// answer is what a primary said to a query that began at a time.
type answer struct {
	primary
	source netip.AddrPort
	at     time.Time
}

// New returns a syncer that has started nothing.
func New(o Options) *Syncer {
	return &Syncer{o: o, sessions: map[string]*pgsql.Session{}, pauses: map[string]time.Time{}}
}

// Close ends the background work.
func (s *Syncer) Close() {
	s.jobs.Close()
	s.closeSessions(nil)
}

// Reader runs a query on the local server.
type Reader interface {
	Rows(ctx context.Context, query string) ([]pgsql.Row, error)
}

// Report is the result of a check.
type Report struct {
	Slots    *dbstate.Slots
	Problems []dbstate.Problem
	Due      bool // [Syncer.Sync] has work
}

// Check compares the server's slots with what it should have. What can't be read is left out,
// because a lossless failover doesn't depend on it.
func (s *Syncer) Check(ctx context.Context, c Reader, f replstate.Facts) (out Report) {
	here, rec := describeServer(f, s.o.Data.Major()), readRecord(s.o.Data)
	if f.Standby() {
		return s.checkStandby(ctx, c, here, rec)
	}
	here, _ = rereadLostSlots(ctx, c, rec, here) // the alerts stay until a query succeeds
	p := planPrimary(rec, here, time.Now())
	out.Slots = &dbstate.Slots{Names: listNames(p.shared), Logical: hasLogical(p.shared), Current: true}
	out.Problems = slices.Concat(describeLosses(p.record), describeLimits(here),
		s.checkSettings(ctx, c, here, out.Slots.Logical))
	out.Due = p.hasWork(rec, here) || s.hasNewSlots(p.shared) || s.hasSessions()
	return out
}

func hasLogical(slots []slot) bool { return slices.ContainsFunc(slots, slot.isLogical) }

// Copies returns the names of a standby's slots that solevip advances.
func (s *Syncer) Copies() (names []string) {
	for name := range readRecord(s.o.Data).Copies {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Sync does what the last check found to be due. It reads the servers again.
func (s *Syncer) Sync(ctx context.Context) error {
	var isStandby bool
	err := s.o.Here(ctx, func(c pgsql.Querier, f replstate.Facts) error {
		if isStandby = f.Standby(); isStandby {
			return s.syncStandby(ctx, c, f)
		}
		return nil
	})
	if isStandby || err != nil {
		return err
	}
	s.closeSessions(nil) // after an operator's promotion, they would block DROP DATABASE
	return s.syncPrimary(ctx)
}

// Pause ends the work on a standby's copies, which could hold up its replay. The next task resumes it.
func (s *Syncer) Pause(ctx context.Context) { s.jobs.Stop(ctx) }

// Promote prepares a standby's promotion: it drops the copies that can't serve their consumers, and
// records what is lost. Without users' slots it sends no statement and writes no file.
func (s *Syncer) Promote(ctx context.Context, c pgsql.Querier, f replstate.Facts, handedOver bool) error {
	s.editing.Lock()
	defer s.editing.Unlock()
	here, was := describeServer(f, s.o.Data.Major()), readRecord(s.o.Data)
	if len(here.slots)+len(was.Wanted)+len(was.Copies) == 0 {
		return nil
	}
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	s.Pause(brief)
	s.closeSessions(nil)
	rows, err := c.Rows(ctx, replstate.SlotsQuery) // a job may have changed them
	if err != nil {
		return err
	}
	here.slots = listUsers(rows)
	rec := planPromotion(was, here, handedOver, time.Now())
	if err := errors.Join(s.clearNursery(), s.saveRecord(was, rec)); err != nil {
		return err
	}
	if err := s.dropDoomed(brief, c, rec); err != nil {
		s.o.Log.Warn("an unusable replication slot is not dropped yet; solevip tries again", "err", err)
	}
	return nil
}

// Detach drops a standby's copies, which nobody would advance any more, and forgets the record.
func (s *Syncer) Detach(ctx context.Context, c pgsql.Querier) error {
	if err := errors.Join(s.clearNursery(), dropNow(ctx, c, s.Copies())); err != nil {
		return err
	}
	return s.o.Data.Remove(recordFile)
}

// saveRecord also logs the new losses.
func (s *Syncer) saveRecord(was, now record) error {
	if err := writeRecord(s.o.Data, was, now); err != nil {
		return err
	}
	for _, l := range now.Losses {
		if !slices.Contains(was.Losses, l) {
			p := l.describe()
			s.o.Log.Warn(p.Text, "slot", l.Slot, "next", p.Remedy)
		}
	}
	return nil
}

// dropDoomed frees the names at once, because a user may create such a slot again. The caller has the
// lock for editing.
func (s *Syncer) dropDoomed(ctx context.Context, c pgsql.Querier, was record) error {
	if err := dropNow(ctx, c, was.Doomed); err != nil {
		return err
	}
	rec := was
	rec.Doomed = nil
	return s.saveRecord(was, rec)
}

// dropNow drops slots, and disconnects their consumers for that.
func dropNow(ctx context.Context, c pgsql.Querier, names []string) (err error) {
	for _, name := range names {
		named := "FROM pg_replication_slots WHERE slot_name = " + pgsql.Quote(name)
		err = errors.Join(err, poll.Until(ctx, func() (bool, error) {
			failed := c.Do(ctx, "SELECT pg_terminate_backend(active_pid) "+named+" AND active",
				"SELECT pg_drop_replication_slot(slot_name) "+named)
			return !pgsql.HasCode(failed, errInUse), failed
		}))
	}
	return err
}

const errInUse = "55006"

// mayRepeat reports whether an action may run now, and if so pauses it.
func (s *Syncer) mayRepeat(action string, pause time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for other, until := range s.pauses {
		if now.After(until) {
			delete(s.pauses, other)
		}
	}
	if _, paused := s.pauses[action]; paused {
		return false
	}
	s.pauses[action] = now.Add(pause)
	return true
}
