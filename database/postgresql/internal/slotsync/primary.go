package slotsync

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// A task looks for returning consumers this often, and for this long. Most of them return within
	// eagerTime after a promotion. A later one is seen by the next check.
	watchEvery, watchTime, eagerTime = 50 * time.Millisecond, 2 * time.Second, 2 * time.Minute
	// copyTime is how long the primary helps the standbys to create their copies of a new slot.
	copyTime = 5 * time.Second
)

func (s *Syncer) syncPrimary(ctx context.Context) error {
	for began := time.Now(); ; {
		var rec record
		err := s.o.Here(ctx, func(c pgsql.Querier, f replstate.Facts) (err error) {
			if !f.Standby() {
				rec, err = s.stepPrimary(ctx, c, describeServer(f, s.o.Data.Major()))
			}
			return err
		})
		eager := len(rec.Watched) > 0 && time.Since(rec.Promoted) < eagerTime
		if err != nil || !eager || time.Since(began) > watchTime || !sleep.For(ctx, watchEvery) {
			return err
		}
	}
}

func (s *Syncer) stepPrimary(ctx context.Context, c pgsql.Querier, here server) (record, error) {
	s.editing.Lock()
	was := readRecord(s.o.Data)
	here, err := rereadLostSlots(ctx, c, was, here)
	if err != nil {
		s.editing.Unlock()
		return was, err
	}
	p := planPrimary(was, here, time.Now())
	err = s.saveRecord(was, p.record)
	if err == nil {
		err = s.dropDoomed(ctx, c, p.record)
	}
	s.editing.Unlock()
	if p.gate != here.Settings[gateSetting] {
		err = errors.Join(err, s.o.Exclusively(ctx, func() error { return c.Reload(ctx, setGate(p.gate)) }))
	}
	for _, one := range p.flag {
		if s.mayRepeat("flag "+one.name, 10*time.Second) {
			_, watched := p.record.Watched[one.name]
			err = errors.Join(err, s.flagSlot(ctx, c, one, watched))
		}
	}
	// A standby's new slot waits for this record, which the server writes only every 15 s.
	if s.hasNewSlots(p.shared) && here.decodesAsStandby() && s.mayRepeat("snapshot", time.Second/2) {
		err = errors.Join(err, c.Do(ctx, "SELECT pg_log_standby_snapshot()"))
	}
	return p.record, err
}

// rereadLostSlots takes facts that may be older than the record. A slot that a task has dropped in
// between would seem to be created again, which ends its alert. After an error, such slots are left out.
func rereadLostSlots(ctx context.Context, c Reader, rec record, here server) (server, error) {
	isLost := func(one slot) bool {
		return slices.ContainsFunc(rec.Losses, func(l loss) bool { return l.Slot == one.name && l.Cause != unchecked })
	}
	if !slices.ContainsFunc(here.slots, isLost) {
		return here, nil
	}
	rows, err := c.Rows(ctx, replstate.SlotsQuery)
	if err != nil {
		here.slots = slices.DeleteFunc(here.slots, isLost)
		return here, err
	}
	here.slots = listUsers(rows)
	return here, nil
}

func setGate(slot string) string {
	if slot == "" {
		return "ALTER SYSTEM RESET " + gateSetting
	}
	return "ALTER SYSTEM SET " + gateSetting + " = " + pgsql.Quote(slot)
}

// hasNewSlots reports whether a logical slot has appeared within [copyTime].
func (s *Syncer) hasNewSlots(shared []slot) bool {
	names := listNames(slices.DeleteFunc(slices.Clone(shared), func(s slot) bool { return !s.isLogical() }))
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(s.shared, name) }) {
		s.newUntil = time.Now().Add(copyTime)
	}
	s.shared = names
	return time.Now().Before(s.newUntil)
}

// flagSlot sets a slot's failover property. The command waits for the slot, so it is sent before a
// streaming consumer is disconnected. In the other order, the consumer may reconnect first.
//
// The consumer of a watched slot stays connected, because only its first command shows its position.
func (s *Syncer) flagSlot(ctx context.Context, c pgsql.Querier, one slot, watched bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	sender, err := s.o.Server.Dial(ctx, "postgres", kept.Spare)
	if err != nil {
		return err
	}
	defer sender.Drop()
	done := make(chan error, 1)
	go func() { done <- sender.Do(ctx, "ALTER_REPLICATION_SLOT "+pgsql.Ident(one.name)+" (FAILOVER true)") }()
	select {
	case err := <-done:
		return err
	case <-time.After(100 * time.Millisecond):
	}
	if watched {
		cancel()
		<-done
		return nil
	}
	rows, err := c.Rows(ctx, `SELECT pg_terminate_backend(pid) FROM pg_replication_slots JOIN pg_stat_replication
		ON pid = active_pid WHERE state IN ('catchup', 'streaming') AND slot_name = `+pgsql.Quote(one.name))
	if len(rows) > 0 {
		s.o.Log.Info("disconnected a slot's consumer once, so that it gets only commits that the standby has",
			"slot", one.name)
	}
	return errors.Join(err, <-done)
}
