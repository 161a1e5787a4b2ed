package slotsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// jobTime limits the work on one copy. An advance reads all WAL since the oldest open transaction.
const jobTime = 30 * time.Minute

func (s *Syncer) askPrimary(ctx context.Context, f replstate.Facts) (a answer, err error) {
	a.source, a.at = f.Follows(), time.Now()
	err = s.o.OnPrimary(ctx, a.source, func(there pgsql.Querier) (err error) {
		a.primary, err = readPrimary(ctx, there, f.Settings["primary_slot_name"])
		return err
	})
	return a, err
}

// follows reports whether a standby receives the primary's current timeline. Until then, its
// positions may not be comparable with the primary's.
func follows(f replstate.Facts, a answer) bool {
	timeline := fmt.Sprintf("%08X", number(f.Receiver["received_tli"]))
	return f.Receiver["status"] == "streaming" && a.source == f.Follows() && a.timeline == timeline
}

func (s *Syncer) checkStandby(ctx context.Context, c Reader, here server, rec record) (out Report) {
	began, a := time.Now(), s.answers.Last()
	if here.Receiver["status"] == "streaming" {
		a = s.answers.Get(ctx, s.o.Reads, s.o.Ask, func(ctx context.Context) (answer, error) {
			return s.askPrimary(ctx, here.Facts)
		})
	}
	if !follows(here.Facts, a) {
		out.Slots = &dbstate.Slots{Names: rec.Lacking, Copying: len(rec.Lacking) > 0 && !here.Delayed()}
		out.Problems, out.Due = describeLosses(rec), rec.Primary && rec.Former == nil
		return out
	}
	p := s.plan(ctx, c, here, a.primary, rec)
	out.Due = p.hasWork(rec) || s.hasLeftovers(p)
	wantsLogical := hasLogical(a.slots) && !here.Delayed()
	out.Problems = slices.Concat(describeLosses(p.record), s.checkSettings(ctx, c, here, wantsLogical))
	// A promotion goes by the record, so a copy counts once the record says so.
	for _, one := range a.slots {
		recorded := slices.Contains(rec.Wanted, one.name) && !slices.Contains(rec.Lacking, one.name)
		if _, lacks := p.lacks[one.name]; !lacks && !recorded && !here.Delayed() {
			p.lacks[one.name] = none
		}
	}
	out.Slots = &dbstate.Slots{Names: slices.Sorted(maps.Keys(p.lacks)), Current: !a.at.Before(began)}
	out.Slots.Logical = slices.ContainsFunc(a.slots, func(one slot) bool {
		return one.isLogical() && slices.Contains(out.Slots.Names, one.name)
	})
	var remedy obstacle
	for _, name := range out.Slots.Names {
		remedy = max(remedy, p.lacks[name])
	}
	if len(p.plant)+len(p.uproot) > 0 {
		busy := findRestartObstacle(ctx, c)
		out.Slots.NeedsRestart, remedy = busy == none && s.isFetched(p), max(remedy, busy)
	}
	out.Slots.HasCopies = len(rec.Wanted) > 0
	// With an outdated record, a promotion would bring a dropped slot back. It would also compare a
	// consumer that has returned with an earlier fork, and drop its slot.
	outdated := !slices.Equal(rec.Wanted, p.record.Wanted) || !maps.Equal(rec.Watched, p.record.Watched)
	out.Slots.Copying, out.Slots.Remedy = (len(p.lacks) > 0 || outdated) && remedy == none, string(remedy)
	out.Problems = append(out.Problems, s.describeLack(*out.Slots)...)
	return out
}

// plan updates what the syncer remembers, and changes nothing else.
func (s *Syncer) plan(ctx context.Context, c Reader, here server, theirs primary, rec record) standbyPlan {
	v := standbyView{now: time.Now(), here: here, primary: theirs, record: rec}
	v.oldestWAL = func() wal.LSN { return findOldestWAL(s.o.Data, here.segment) }
	v.refusesFeedback = hasLogical(theirs.slots) && refusesFeedback(ctx, c, here)
	s.mu.Lock()
	defer s.mu.Unlock()
	v.progress = s.progress
	p := planStandby(v)
	s.progress = p.progress
	return p
}

// hasLeftovers reports whether sessions or files are kept for slots that no longer need them.
func (s *Syncer) hasLeftovers(p standbyPlan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions) > 0 && len(p.record.Copies) == 0 ||
		len(p.plant)+len(p.uproot) == 0 && (s.nursery.names != nil || hasFetched(s.o.Data))
}

func (s *Syncer) syncStandby(ctx context.Context, c pgsql.Querier, f replstate.Facts) error {
	a := s.answers.Last() // the check has just asked
	s.editing.Lock()
	defer s.editing.Unlock()
	here, was := describeServer(f, s.o.Data.Major()), readRecord(s.o.Data)
	switch {
	case ctx.Err() != nil: // a promotion ends the task first
		return ctx.Err()
	case !follows(f, a) && was.Primary && was.Former == nil:
		rec := was
		rec.Former = new(append([]string{}, listNames(here.slots)...))
		return s.saveRecord(was, rec)
	case !follows(f, a):
		return nil
	}
	p := s.plan(ctx, c, here, a.primary, was)
	err := s.saveRecord(was, p.record)
	if err != nil {
		return err
	}
	for _, name := range p.drop {
		err = errors.Join(err, s.dropCopy(ctx, c, name))
	}
	for _, one := range p.create {
		err = errors.Join(err, s.createCopy(ctx, c, one))
	}
	err = errors.Join(err, s.advanceCopies(ctx, c, p.advance))
	s.closeSessions(a.slots)
	// The WAL receiver sends its feedback every 10 s, and at a reload.
	if p.awaitsFeedback && here.Settings[feedbackSetting] == "on" && s.mayRepeat("feedback", 10*time.Second) {
		err = errors.Join(err, c.Do(ctx, "SELECT pg_reload_conf()"))
	}
	return errors.Join(err, s.tendNursery(ctx, here, a.source, p))
}

// dropCopy leaves a copy to a consumer that has connected to this server.
func (s *Syncer) dropCopy(ctx context.Context, c pgsql.Querier, name string) error {
	rows, err := c.Rows(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "+
		"WHERE NOT active AND slot_name = "+pgsql.Quote(name))
	if len(rows) > 0 {
		s.o.Log.Info("dropped the copy of a replication slot", "slot", name)
	}
	return err
}

func (s *Syncer) createCopy(ctx context.Context, c pgsql.Querier, one slot) error {
	name := pgsql.Quote(one.name)
	if !one.isLogical() {
		return c.Do(ctx, fmt.Sprintf("SELECT pg_create_physical_replication_slot(%s, %t)", name, one.restart != 0))
	}
	s.startJob("create "+one.name, func(ctx context.Context) error { // it waits for the running transactions
		c, err := s.o.Server.Connect(ctx, one.database)
		if err != nil {
			return err
		}
		defer c.Drop()
		return c.Do(ctx, fmt.Sprintf("SELECT pg_create_logical_replication_slot(%s, %s, false, %t)",
			name, pgsql.Quote(one.plugin), one.twoPhase))
	})
	return nil
}

// advanceQuery never goes beyond the replayed WAL, and never touches a promoted server's slot.
func advanceQuery(to slot) string {
	return fmt.Sprintf(`SELECT pg_replication_slot_advance(slot_name, goal)
		FROM pg_replication_slots, least('%v', pg_last_wal_replay_lsn()) AS goal WHERE slot_name = %s AND NOT active
		AND pg_is_in_recovery() AND coalesce(confirmed_flush_lsn, restart_lsn) < goal`,
		to.position(), pgsql.Quote(to.name))
}

func (s *Syncer) advanceCopies(ctx context.Context, c pgsql.Querier, to []slot) (err error) {
	byDatabase := map[string][]slot{}
	for _, one := range to {
		if one.isLogical() {
			byDatabase[one.database] = append(byDatabase[one.database], one)
		} else {
			err = errors.Join(err, c.Do(ctx, advanceQuery(one)))
		}
	}
	for database, slots := range byDatabase {
		s.startJob("advance "+database, func(ctx context.Context) error { return s.advanceIn(ctx, database, slots) })
	}
	return err
}

// advanceIn keeps its session for the next time.
func (s *Syncer) advanceIn(ctx context.Context, database string, to []slot) (err error) {
	s.mu.Lock()
	c := s.sessions[database]
	delete(s.sessions, database)
	s.mu.Unlock()
	if c == nil {
		if c, err = s.o.Server.Connect(ctx, database); err != nil {
			return err
		}
		err = c.Do(ctx, "SET log_statement = none; SET log_min_duration_statement = -1; SET log_min_messages = fatal")
	}
	for _, one := range to {
		failed := c.Do(ctx, advanceQuery(one))
		if pgsql.HasCode(failed, errNoWAL) {
			failed = errors.Join(failed, s.dropCopy(ctx, c, one.name))
		}
		err = errors.Join(err, failed)
	}
	if err != nil {
		c.Drop()
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions[database] = c
	return nil
}

// errNoWAL is the code for a WAL file that was removed.
const errNoWAL = "58P01"

func (s *Syncer) hasSessions() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions) > 0
}

// closeSessions closes the idle sessions in all databases but those of some slots.
func (s *Syncer) closeSessions(except []slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for database, c := range s.sessions {
		if !slices.ContainsFunc(except, func(one slot) bool { return one.database == database }) {
			c.Drop()
			delete(s.sessions, database)
		}
	}
}

// startJob does nothing while a job of that name runs.
func (s *Syncer) startJob(name string, work func(context.Context) error) {
	s.jobs.Start(context.Background(), name, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, jobTime)
		defer cancel()
		err := work(ctx)
		if err != nil {
			s.o.Log.Debug("a replication slot was not copied", "job", name, "err", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.failure = err
	})
}

// nurseryState is what the nursery holds.
type nurseryState struct {
	names   []string // nil if it is empty
	fetched time.Time
	// Each restart that didn't help doubles the pause before the next.
	restarts  int
	notBefore time.Time
}

// refetchTime is how old the fetched files may get.
const refetchTime = 10 * time.Second

func (p standbyPlan) listNursery() []string { return append(listNames(p.plant), p.uproot...) }

func (s *Syncer) isFetched(p standbyPlan) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Equal(s.nursery.names, p.listNursery()) && hasFetched(s.o.Data) && s.jobs.Running("fetch") == nil
}

func (s *Syncer) clearNursery() error {
	s.mu.Lock()
	s.nursery.names = nil
	s.mu.Unlock()
	return clearNurseries(s.o.Data)
}

// tendNursery keeps the files ready with which the next start makes the copies.
func (s *Syncer) tendNursery(
	ctx context.Context, here server, source netip.AddrPort, p standbyPlan,
) error {
	names := p.listNursery()
	s.mu.Lock()
	n := &s.nursery
	if len(p.lacks)+len(names) == 0 {
		n.restarts, n.notBefore = 0, time.Time{}
	} else if n.names != nil && !hasFetched(s.o.Data) && s.jobs.Running("fetch") == nil { // a start has taken them
		if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(n.names, name) }) {
			n.notBefore = time.Now().Add(time.Minute << min(n.restarts, 6))
			n.restarts++
		}
		n.names = nil
	}
	was := *n
	s.mu.Unlock()
	switch {
	case len(names) == 0:
		s.jobs.Running("fetch").Wait(ctx)
		return s.clearNursery()
	case time.Now().Before(was.notBefore) || slices.Equal(was.names, names) && time.Since(was.fetched) < refetchTime:
		return nil
	}
	s.startJob("fetch", func(ctx context.Context) error {
		err := s.fetch(ctx, source, here, p, was.names == nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		if n.names, n.fetched = names, time.Now(); err != nil {
			n.names, n.notBefore = nil, time.Now().Add(settleTime)
		}
		return err
	})
	return nil
}

// fetch begins with a restartpoint, so that the one at the shutdown is short and removes no WAL.
func (s *Syncer) fetch(ctx context.Context, source netip.AddrPort, here server, p standbyPlan, first bool) error {
	if first {
		c, err := s.o.Server.Connect(ctx, "postgres")
		if err != nil {
			return err
		}
		defer c.Drop()
		if err := c.Do(ctx, "CHECKPOINT"); err != nil {
			return err
		}
	}
	return s.o.OnPrimary(ctx, source, func(there pgsql.Querier) error {
		files := fetcher{s.o.Data, there, here.segment}
		return files.fetch(ctx, p.plant, p.uproot, here.Settings["max_replication_slots"])
	})
}

// Rewinding is called before a rewind, which removes all slots. The result is called after it, while
// the server is still down. It prepares the copies, so that they cost no further restart.
func (s *Syncer) Rewinding(ctx context.Context, f replstate.Facts, there pgsql.Querier) (after func()) {
	s.Pause(ctx)
	v := standbyView{now: time.Now(), here: describeServer(f, s.o.Data.Major()), record: readRecord(s.o.Data)}
	return func() {
		s.editing.Lock()
		defer s.editing.Unlock()
		var err error
		if v.primary, err = readPrimary(ctx, there, ""); err == nil {
			rec, plant := planRewound(v)
			if err = s.saveRecord(readRecord(s.o.Data), rec); err == nil && len(plant) > 0 {
				files := fetcher{s.o.Data, there, v.here.segment}
				err = files.fetch(ctx, plant, nil, f.Settings["max_replication_slots"])
			}
		}
		if err != nil {
			s.o.Log.Info("the replication slots are copied after the server has started", "reason", err)
		}
	}
}
