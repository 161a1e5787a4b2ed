package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// askTime is how long a member's server has to confirm that it has everything.
	askTime = time.Second
	// dismissTime is how long a stranger may go on acknowledging while members are asked.
	dismissTime = 400 * time.Millisecond
	// leaveTime is how long the server may list a connection that it has ended.
	leaveTime = 2 * time.Second
	// doubtLimit is how long commits may have ended without the partner, until that breaks the
	// promise. A partner that a copy has displaced needs half of it to come back.
	doubtLimit = 4 * time.Second
	// dismissedFor is how long the status names a stranger that was sent away.
	dismissedFor = 10 * time.Minute
)

// ask returns when a member's server, reached at its configured address, acknowledges and has all
// that is logged here. It notes which of the connections is that server's.
func (s *Server) ask(ctx context.Context, c session, member database.Peer) error {
	ctx, cancel := mysqlbase.Soon(ctx, askTime)
	defer cancel()
	there, err := s.remote(ctx, c, member)
	if err != nil {
		return err
	}
	defer there.Close()
	if err := s.identify(ctx, c, there, member); err != nil {
		return err
	}
	return c.awaitReceived(ctx, there)
}

// identify finds the connection by which a member's server receives and acknowledges.
func (s *Server) identify(ctx context.Context, c, there session, member database.Peer) error {
	// The list comes first. Had a copy taken the member's place by then, the member would have stopped.
	acks, err1 := c.acknowledgers(ctx)
	own, err2 := c.value(ctx, "@@server_uuid")
	uuid, err3 := there.value(ctx, "@@server_uuid")
	counts, err4 := there.counts(ctx)
	r, _, err5 := there.replica(ctx)
	i := slices.IndexFunc(acks, func(a acknowledger) bool { return a.uuid == uuid })
	switch err := cmp.Or(err1, err2, err3, err4, err5); {
	case err != nil:
		return err
	case r["replica_io_running"] != "Yes" || r["source_uuid"] != own:
		return fmt.Errorf("%w: %s", errNotReceiving, cmp.Or(r["last_io_error"], "not connected"))
	case counts["rpl_semi_sync_replica_status"] != "ON" || i < 0:
		return errNotAcknowledging
	}
	// A member whose connection hangs doesn't learn that a copy took its place. It receives nothing.
	if !s.roll.knows(member, acks[i].identity) && acks[i].at.Unmap() != member.Address.Addr() {
		if err := c.awaitProgress(ctx, there, r["retrieved_gtid_set"]); err != nil {
			return err
		}
	}
	s.roll.learn(member, acks[i].identity)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dismissed.identity == acks[i].identity { // it was no stranger, but slow to answer
		s.dismissedAt = time.Time{}
	}
	return nil
}

// awaitProgress returns when a replica has received more than a set, or has everything.
func (c session) awaitProgress(ctx context.Context, there session, received string) error {
	written, err := c.logged(ctx)
	if err != nil {
		return err
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		r, _, err1 := there.replica(ctx)
		left, err2 := c.lacking(ctx, written, r["retrieved_gtid_set"], r["executed_gtid_set"])
		if err := cmp.Or(err1, err2); err != nil || left == "" || r["retrieved_gtid_set"] != received {
			return true, err
		}
		return false, errNotReceiving
	})
}

var (
	errNotReceiving     = errors.New("the replica isn't replicating from the primary")
	errNotAcknowledging = errors.New("the replica doesn't acknowledge commits: semi-synchronous replication is off there")
)

// askAll asks all that are entitled to acknowledge, side by side. It succeeds if one has everything.
func (s *Server) askAll(ctx context.Context) error {
	members := s.roll.entitled()
	failures := make([]error, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			failures[i] = s.with(ctx, func(c session, _ facts) error { return s.ask(ctx, c, member) })
		})
	}
	if asking.Wait(); slices.Contains(failures, nil) {
		return nil
	}
	return errors.Join(failures...)
}

// dismiss disconnects strangers. A replica would come back at once after KILL. It stays away when
// the server says that another one has connected with its UUID.
func (s *Server) dismiss(ctx context.Context, c session, f facts, strangers []acknowledger) error {
	for _, a := range strangers {
		s.mu.Lock()
		leaving := a == s.dismissed && time.Since(s.dismissedAt) < leaveTime
		s.mu.Unlock()
		if leaving { // the partner may be connecting with that UUID just now
			continue
		}
		s.o.Log.Warn("disconnecting a replica that acknowledges commits but is not the synchronous standby", "host", a.host, "uuid", a.uuid)
		if a.uuid == "" || s.replace(ctx, f, a.uuid) != nil {
			if err := c.kill(ctx, a.session); err != nil {
				return err
			}
		}
		s.doubt.blame(time.Now(), a)
		s.mu.Lock()
		s.dismissed, s.dismissedAt = a, time.Now()
		s.mu.Unlock()
	}
	return nil
}

// replace connects with a replica's UUID for a moment.
func (s *Server) replace(ctx context.Context, f facts, uuid string) error {
	end, err := s.logEnd(ctx, f)
	if err != nil {
		return err
	}
	return s.host.BeginDump(ctx, fmt.Sprintf("@replica_uuid = %s, @slave_uuid = %[1]s", mysqlbase.Quote(uuid)), end.file, end.offset)
}

// mendStrangers asks the members first: one of them may connect from another address now.
func (s *Server) mendStrangers(ctx context.Context, c session, f facts) error {
	brief, cancel := mysqlbase.Soon(ctx, dismissTime)
	defer cancel()
	_ = s.askAll(brief) // a member that doesn't answer can't vouch for a connection
	acks, err := c.acknowledgers(ctx)
	if err != nil {
		return err
	}
	return s.dismiss(ctx, c, f, s.roll.call(acks, s.roll.entitled()).strangers)
}

// lastStranger names the stranger that was sent away last.
func (s *Server) lastStranger() []database.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.dismissedAt) > dismissedFor {
		return nil
	}
	return []database.Problem{{
		Code:   problem.Stranger,
		Text:   s.dismissed.String() + " acknowledged commits but is not the synchronous standby, and was disconnected",
		Remedy: "on that replica: SET PERSIST rpl_semi_sync_replica_enabled = OFF; START REPLICA. A clone of a member also needs its own server_uuid and server_id",
		Warns:  true,
	}}
}

// doubt says that commits may have ended which the partner lacks.
type doubt struct {
	mu          sync.Mutex
	why         string    // "" without a doubt
	first, last time.Time // of the reasons that aren't settled; last stays afterwards
}

func (d *doubt) raise(now time.Time, why string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why == "" {
		d.first = now
	}
	d.why, d.last = why, now
}

func (d *doubt) blame(now time.Time, stranger acknowledger) {
	d.raise(now, stranger.String()+" acknowledged commits")
}

func (d *doubt) lasts() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.why != ""
}

// settle notes that the partner has all that was committed before an instant.
func (d *doubt) settle(before time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.last.Before(before):
		d.why = ""
	case d.first.Before(before):
		d.first = before
	}
}

func (d *doubt) raisedSince(then time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.last.Before(then)
}

// report is the text for [database.State.Unsure], and a problem if the doubt has lasted too long.
func (d *doubt) report(now time.Time) (string, []database.Problem) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why == "" {
		return "", nil
	}
	text := d.why + ", and the synchronous standby has not confirmed them"
	if now.Sub(d.first) < doubtLimit {
		return text, nil
	}
	return text, []database.Problem{{Code: problem.Unconfirmed, Text: text, Breaks: true}}
}
