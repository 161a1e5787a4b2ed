package mariadb

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

const (
	tendTime   = 5 * time.Second
	tendWait   = 200 * time.Millisecond // how long a look waits for the jobs that it begins
	notesEvery = 10 * time.Second
	stuckAfter = 500 * time.Millisecond
)

// job is one kind of work for an open server. One that hangs holds no other kind up.
type job int

const (
	callingRoll job = iota
	liftingBars
	confirming
	releasing
	noting
	searching // of a replica; see [Server.watchApplier]
	jobs
)

// tending is what an open server needs beside what else goes on. Look notices it.
type tending struct {
	barred bool                     // none begins: we write past read_only, and that after a partner took over would be extra
	noted  time.Time                // when the events were, last
	end    [jobs]context.CancelFunc // of those that go on
	done   [jobs]chan struct{}      // closed when the last one of each kind has ended
}

// tend begins what is due, and waits a moment for it: most often this look can tell the result.
func (s *Server) tend(ctx context.Context, f facts) {
	ctx, cancel := context.WithTimeout(ctx, tendWait)
	defer cancel()
	for _, done := range s.beginDue(f) {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (s *Server) beginDue(f facts) (awaited []chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !f.open() || f.replica != nil || s.tending.barred {
		return nil
	}
	begin := func(kind job, do func(context.Context) error) {
		if s.tending.end[kind] == nil {
			awaited = append(awaited, s.begin(kind, do))
		}
	}
	switch members := s.members(); {
	case !s.roll.explains(f) && len(members) > 0:
		if f.waits() && f.clients() > len(members) {
			s.doubtOf(f).strangers++ // it may be gone before the roll is called
		}
		begin(callingRoll, func(ctx context.Context) error { return s.callRoll(ctx, members, f.waits()) })
	case s.tending.end[callingRoll] == nil:
		s.roll.strangers, s.roll.ousting = nil, ousting{}
	}
	if !f.answered() && slices.ContainsFunc(s.bars, func(b bar) bool { return b.shared }) {
		begin(liftingBars, func(ctx context.Context) error { return s.liftBars(ctx, false) })
	}
	partner, known := s.awaitedPartner(f)
	if known && s.unconfirmed(f) != "" && s.roll.explains(f) {
		begin(confirming, func(ctx context.Context) error { return s.confirm(ctx, f, partner) })
	}
	if known && f.stuck() && s.tending.end[releasing] == nil {
		s.begin(releasing, func(ctx context.Context) error { return s.releaseReceived(ctx, partner) })
	}
	if time.Since(s.tending.noted) > notesEvery && s.tending.end[noting] == nil {
		s.tending.noted = time.Now()
		s.begin(noting, s.noteEvents)
	}
	return awaited
}

// awaitedPartner is the member for which commits wait. It is called with the lock.
func (s *Server) awaitedPartner(f facts) (database.Peer, bool) {
	switch answer := s.roll.verified(f); {
	case s.expected.Partner != (database.Peer{}):
		return s.expected.Partner, true
	case len(answer) == 1:
		return answer[0].Peer, true
	case s.partner != nil:
		return *s.partner, true
	}
	return database.Peer{}, false
}

// begin starts a job. It is called with the lock.
func (s *Server) begin(kind job, do func(context.Context) error) chan struct{} {
	ctx, cancel := context.WithTimeout(context.Background(), tendTime)
	done := make(chan struct{})
	s.tending.end[kind], s.tending.done[kind] = cancel, done
	go func() {
		defer close(done)
		defer cancel()
		if err := do(ctx); err != nil {
			s.o.Log.Debug("a background task on the primary failed", "err", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tending.end[kind] = nil
	}()
	return done
}

// barTending ends what goes on, and lets nothing begin.
func (s *Server) barTending() {
	s.mu.Lock()
	s.tending.barred = true
	for _, end := range s.tending.end {
		if end != nil {
			end()
		}
	}
	all := s.tending.done
	s.mu.Unlock()
	for _, done := range all {
		if done != nil {
			<-done
		}
	}
}

func (s *Server) allowTending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tending.barred, s.tending.noted = false, time.Time{}
}

func (s *Server) noteEvents(ctx context.Context) error {
	c, err := s.forWriting(ctx, s.host.Lasting) // the write may wait for the partner, and is left to that
	if err != nil {
		return err
	}
	defer c.Close()
	return errors.Join(c.loadBars(ctx), c.NoteEvents(ctx))
}

// stuck reports whether a commit waits for long although a replica is there that acknowledges.
func (f facts) stuck() bool {
	return lasts(f.firstWaiting()) && f.answered()
}

// releaseReceived lets a commit end that the partner has received and whose acknowledgement was
// lost.
//
// A replica that connects again says by GTID what it has, and the server doesn't take that for an
// answer: the commit waits for the next transaction to be acknowledged. But only one more group of
// commits gets into the log meanwhile. If the replica had received that, too, before the link was
// cut, nothing is left to send, and all writers hang for ever (10.11).
func (s *Server) releaseReceived(ctx context.Context, partner database.Peer) error {
	_, there, err := s.dial(ctx, partner)
	if err != nil {
		return err
	}
	defer there.Close()
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return mysqlbase.Until(ctx, func() (bool, error) { return c.releaseFirst(ctx, there, partner) })
}

// releaseFirst ends the wait at the head, if the partner has its transaction, and reports whether
// nobody waits for long any more. KILL acknowledges the commit. It names the statement and not the session,
// which may have gone on to its next commit.
func (c *session) releaseFirst(ctx context.Context, there *session, partner database.Peer) (done bool, err error) {
	f, err := c.facts(ctx)
	if err != nil {
		return true, err
	}
	// Read after the commit was seen to wait, or had ended, so it is part of this.
	row, err := c.Row(ctx, "SELECT @@global.gtid_binlog_pos AS at")
	if err != nil {
		return true, err
	}
	written, err := parsePosition(row["at"])
	if err != nil {
		return true, err
	}
	if ready, err := c.answersAlone(ctx, there, partner); !ready || err != nil {
		return false, err
	}
	r, err := there.replica(ctx)
	if err != nil {
		return true, err
	}
	if received, err := parsePosition(r["gtid_io_pos"]); err != nil || !received.reaches(written) {
		return false, err
	}
	first := f.firstWaiting()
	if !lasts(first) {
		return true, nil
	}
	if err := c.Exec(ctx, "KILL QUERY ID "+first["query_id"]); err != nil && !mysqlbase.Is(err, errNoSuchQuery) {
		return true, err
	}
	return false, nil
}
