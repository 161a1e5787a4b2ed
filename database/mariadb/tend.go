package mariadb

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

const (
	tendTime   = 5 * time.Second
	notesEvery = 10 * time.Second
	stuckAfter = 500 * time.Millisecond
)

// tending is what an open server needs beside what else goes on. Look notices it.
type tending struct {
	barred bool // none begins: we write past read_only, and that after a partner took over would be extra
	busy   bool
	noted  time.Time          // when the events were, last
	end    context.CancelFunc // of what goes on
	done   sync.WaitGroup
}

// tend begins what is due.
func (s *Server) tend(f facts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.set["read_only"] != "OFF" || f.replica != nil || s.tending.barred || s.tending.busy {
		return
	}
	var do func(context.Context) error
	switch {
	case s.partner != nil && (f.stuck() || s.slipped(f) && f.answered()):
		partner := *s.partner
		do = func(ctx context.Context) error { return s.releaseReceived(ctx, partner) }
	case f.answered() && f.mixed() && !slices.Contains(f.dumps(), s.answers):
		do = func(ctx context.Context) error { return s.findAnswering(ctx, f.dumps()) }
	case time.Since(s.tending.noted) > notesEvery:
		s.tending.noted = time.Now()
		do = s.noteEvents
	default:
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), tendTime)
	s.tending.busy, s.tending.end = true, cancel
	s.tending.done.Go(func() {
		defer cancel()
		if err := do(ctx); err != nil {
			s.o.Log.Debug("the open server needs something that failed", "err", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tending.busy = false
	})
}

// barTending ends what goes on, and lets nothing begin.
func (s *Server) barTending() {
	s.mu.Lock()
	s.tending.barred = true
	if s.tending.end != nil {
		s.tending.end()
	}
	s.mu.Unlock()
	s.tending.done.Wait()
}

func (s *Server) allowTending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tending.barred, s.tending.noted = false, time.Time{}
}

func (s *Server) noteEvents(ctx context.Context) error {
	c, err := s.host.Lasting(ctx) // the write may wait for the partner, and is left to that
	if err != nil {
		return err
	}
	defer c.Close()
	return c.NoteEvents(ctx)
}

// stuck reports whether a commit waits for long although a replica is there that acknowledges.
func (f facts) stuck() bool {
	return lasts(f.firstWaiting()) && f.answered()
}

// slips counts the commits whose wait somebody ended: KILL QUERY, which some clients send at
// Ctrl-C, has them acknowledged although no replica has them.
type slips struct {
	process process
	known   int // that the partner has received since
}

func (f facts) slips() int {
	n, _ := strconv.Atoi(f.counts["rpl_semi_sync_master_no_tx"])
	return n
}

// slipped reports whether the partner may lack such a commit. It is called with the lock.
func (s *Server) slipped(f facts) bool {
	return s.slips.process == f.process && f.slips() > s.slips.known
}

// caughtUp notes that the partner has all commits that had slipped when these facts were read.
func (s *Server) caughtUp(f facts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slips = slips{f.process, f.slips()}
}

// findAnswering asks replicas which of them acknowledges. Their servers listen on the same port as
// this one.
func (s *Server) findAnswering(ctx context.Context, replicas []netip.Addr) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	slices.SortFunc(replicas, netip.Addr.Compare)
	for _, at := range slices.Compact(replicas) {
		brief, cancel := mysqlbase.Soon(ctx, time.Second)
		answers, one := s.acknowledges(brief, c, at)
		cancel()
		if answers {
			s.mu.Lock()
			s.answers = at
			s.mu.Unlock()
			return nil
		}
		err = errors.Join(err, one)
	}
	return err
}

func (s *Server) acknowledges(ctx context.Context, c *session, at netip.Addr) (bool, error) {
	there, err := s.remote(ctx, c, database.Peer{Node: at.String(), Address: netip.AddrPortFrom(at, s.o.Port)})
	if err != nil {
		return false, err
	}
	defer there.Close()
	row, err := there.Row(ctx, "SELECT variable_value AS status FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_slave_status'")
	return row["status"] == "ON", err
}

// releaseReceived lets a commit end that the partner has received and whose acknowledgement was
// lost.
//
// A replica that connects again says by GTID what it has, and the server doesn't take that for an
// answer: the commit waits for the next transaction to be acknowledged. But only one more group of
// commits gets into the log meanwhile. If the replica had received that, too, before the link was
// cut, nothing is left to send, and all writers hang for ever (10.11).
func (s *Server) releaseReceived(ctx context.Context, partner database.Peer) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := s.remote(ctx, c, partner)
	if err != nil {
		return err
	}
	defer there.Close()
	return mysqlbase.Until(ctx, func() (bool, error) { return c.releaseFirst(ctx, there, partner) })
}

// releaseFirst ends the wait at the head, if the partner has its transaction, and reports whether
// nobody waits any more. KILL acknowledges the commit. It names the statement and not the session,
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
	if first == nil {
		c.s.caughtUp(f)
		return true, nil
	}
	if err := c.Exec(ctx, "KILL QUERY ID "+first["query_id"]); err != nil && !mysqlbase.Is(err, errNoSuchQuery) {
		return true, err
	}
	return false, nil
}
