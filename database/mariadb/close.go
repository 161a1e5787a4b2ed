package mariadb

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// closing is what Close did, or began.
type closing struct {
	process process
	events  bool // the event scheduler ran
}

// Close implements [database.Server]. A server on which a commit waits for a replica that doesn't
// answer can't be closed politely: read_only waits for the commit, and KILL would keep it, on this
// server alone.
func (s *Server) Close(ctx context.Context, patient bool) error {
	if s.host.Gone() {
		return nil
	}
	s.barTending()
	return s.host.CloseOrKill(ctx, patient, s.closePolitely)
}

var errWaits = errors.New("a commit is waiting for a semi-sync acknowledgement, and no replica is responding")

func (s *Server) closePolitely(ctx context.Context, patient bool) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.beginClosing(ctx)
	if err != nil {
		return err
	}
	if f.set["read_only"] == "OFF" {
		if err := c.readOnly(ctx, patient); err != nil {
			return err
		}
		if f.threads, err = c.threads(ctx, f); err != nil {
			return err
		}
	}
	if patient && f.waits() {
		if _, off, _ := s.askLog(ctx, f, binlog{}); off { // the last look may have been too early
			return errors.New("the database server turned its binary log off, so the synchronous standby is missing the last writes")
		}
	}
	// Administrators write past read_only, so all sessions go. Those that come later can't write,
	// unless they are administrators', too.
	before := c.clients(f)
	return mysqlbase.Until(ctx, func() (bool, error) {
		n, err := c.cutOff(ctx, before)
		if err == nil && n > 0 {
			return false, fmt.Errorf("%d client sessions could not be terminated", n)
		}
		return !patient || !errors.Is(err, errWaits), err
	})
}

// beginClosing notes what Reopen must take back, and ends the writes that aren't clients'.
func (c *session) beginClosing(ctx context.Context) (facts, error) {
	f, err := c.facts(ctx)
	if err != nil {
		return f, err
	}
	if s := c.s; f.open() {
		s.mu.Lock()
		s.closed = closing{process: f.process, events: f.set["event_scheduler"] == "ON" || s.closed.process == f.process && s.closed.events}
		s.mu.Unlock()
	}
	if f.set["event_scheduler"] == "ON" {
		if err := c.Exec(ctx, "SET GLOBAL event_scheduler = OFF"); err != nil {
			return f, err
		}
	}
	return f, c.endHeartbeat(ctx, f)
}

// endHeartbeat ends the wait of a heartbeat that nobody answers: it has no client to mislead. That
// would acknowledge its whole group of commits, so it is left alone while anybody else may commit.
func (c *session) endHeartbeat(ctx context.Context, f facts) error {
	began := time.Now()
	return mysqlbase.Until(ctx, func() (done bool, err error) {
		beat := f.firstWaiting()
		switch {
		case beat["info"] != mysqlbase.HeartbeatCommit || beat["user"] != c.s.o.User:
			return true, nil
		case slices.ContainsFunc(f.threads, func(t map[string]string) bool { return t["id"] != beat["id"] && mayCommit(t) }):
			done = time.Since(began) > stuckAfter
		case !f.answered() || lasts(beat):
			if err := c.Exec(ctx, "KILL QUERY ID "+beat["query_id"]); err != nil && !mysqlbase.Is(err, errNoSuchQuery) {
				return true, err
			}
		}
		f, err = c.facts(ctx)
		return done || err != nil, err
	})
}

// mayCommit reports whether a session may be in a group of commits. The server shows no such state
// for all of them, so only those are left out that certainly aren't.
func mayCommit(thread map[string]string) bool {
	switch command := thread["command"]; {
	case command == "Sleep" || command == "Daemon" || command == "Slave_IO" || strings.HasPrefix(command, "Binlog Dump"):
		return false
	case thread["user"] == "unauthenticated user" || strings.HasSuffix(thread["state"], " lock"):
		return false
	}
	return thread["state"] == "Commit" || !reads.MatchString(thread["info"])
}

// reads matches queries. One that calls a function which writes commits in the state "Commit".
var reads = regexp.MustCompile(`(?i)^\s*(SELECT|SHOW)\b`)

// readOnly has the server refuse writes. That waits for the statements that write, so after the
// first attempt their sessions are ended, unless it is patient.
func (c *session) readOnly(ctx context.Context, patient bool) error {
	return c.ReadOnly(ctx, "read_only", patient, func() error {
		f, err := c.facts(ctx)
		if err == nil {
			_, err = c.cutOff(ctx, c.clients(f))
		}
		return err
	})
}

// clients are the sessions that could write, by number.
func (c *session) clients(f facts) []string {
	var out []string
	for _, t := range f.threads {
		switch {
		case t["user"] == "system user" || t["user"] == "event_scheduler" || isOwnAccount(t["user"]):
		case strings.HasPrefix(t["command"], "Binlog Dump") || t["command"] == "Daemon" || c.s.host.Owns(t["id"], f.process):
		default:
			out = append(out, t["id"])
		}
	}
	return out
}

// cutOff ends sessions, and returns how many of them are still there. It ends none while commits
// wait, and fails where they would wait for ever.
func (c *session) cutOff(ctx context.Context, which []string) (int, error) {
	f, err := c.facts(ctx)
	if err != nil {
		return 0, err
	}
	waits := f.set["rpl_semi_sync_master_enabled"] == "ON"
	switch n := len(f.committing()); {
	case waits && f.counts["rpl_semi_sync_master_clients"] == "0" && (n > 0 || f.set["read_only"] == "OFF"):
		return n, errWaits
	case waits && n > 0:
		return n, nil // the replica answers in a moment
	}
	n := 0
	for _, t := range f.threads {
		if !slices.Contains(which, t["id"]) {
			continue
		}
		n++
		if t["command"] == "Killed" {
			continue
		}
		if err := c.Exec(ctx, "KILL "+t["id"]); err != nil && !mysqlbase.Is(err, mysqlbase.ErrNoSuchThread) {
			return n, err
		}
	}
	return n, nil
}

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return s.host.Find().AwaitExit(ctx) }

// Kill implements [database.Server].
func (s *Server) Kill(ctx context.Context) error { return s.host.Kill(ctx) }
