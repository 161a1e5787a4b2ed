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
	"github.com/solevip/solevip/database/local"
)

// demotion records what demote or drain has changed, for UndoDemote.
type demotion struct {
	process local.Process
	events  bool // the event scheduler ran
}

// Demote kills a server on which a commit waits for an unresponsive replica. Nothing else works:
// read_only waits for the commit, and KILL would commit it on this server only.
func (ro *role) Demote(ctx context.Context, patient bool) error {
	if ro.host.Gone() {
		return nil
	}
	ro.tasks.suspend()
	return ro.host.DemoteOrKill(ctx, patient, ro.demoteGracefully)
}

var errWaits = errors.New("a commit is waiting for a semi-sync acknowledgement, and no replica is responding")

func (ro *role) demoteGracefully(ctx context.Context, patient bool) error {
	return ro.db.withFacts(ctx, func(c *session, f facts) error {
		err := ro.beginDemotion(ctx, c, f)
		if err != nil {
			return err
		}
		if f.set["read_only"] == "OFF" {
			if err := c.readOnly(ctx, patient); err != nil {
				return err
			}
		}
		if err := c.blockWrites(ctx, f); err != nil { // before the clients connect again
			ro.o.Log.Debug("administrators can still write to the demoted server", "err", err)
		}
		if f.threads, err = c.threads(ctx, f); err != nil {
			return err
		}
		if patient && f.waits() {
			if _, off, _ := ro.probe.readLogStatus(ctx, f, binlog{}); off { // the last check may have been too early
				return errors.New("the database server turned its binary log off, so the synchronous standby is missing the last writes")
			}
		}
		// Administrators write despite read_only, so all sessions are killed. Later ones can't write.
		before := c.clients(f)
		return mysqlbase.Until(ctx, func() (bool, error) {
			n, err := c.killSessions(ctx, before)
			if err == nil && n > 0 {
				return false, fmt.Errorf("%d client sessions could not be terminated", n)
			}
			return !patient || !errors.Is(err, errWaits), err
		})
	})
}

// beginDemotion records what UndoDemote must restore, and stops scheduled events and the heartbeat.
func (ro *role) beginDemotion(ctx context.Context, c *session, f facts) error {
	if f.writable() {
		ro.mu.Lock()
		ro.demoted = demotion{process: f.process, events: f.set["event_scheduler"] == "ON" || ro.demoted.process == f.process && ro.demoted.events}
		ro.mu.Unlock()
	}
	if f.set["event_scheduler"] == "ON" {
		if f.primary() {
			_ = ro.data.notePausedScheduler(f.process) // a full disk must not stop a demotion
		}
		if err := c.Exec(ctx, "SET GLOBAL event_scheduler = OFF"); err != nil {
			return err
		}
	}
	return c.endHeartbeat(ctx, f)
}

// endHeartbeat releases an unacknowledged heartbeat, which has no client to mislead. That releases
// its whole commit group, so it is not done while any other session may be committing.
func (c *session) endHeartbeat(ctx context.Context, f facts) error {
	began := time.Now()
	return mysqlbase.Until(ctx, func() (done bool, err error) {
		heartbeat := f.firstWaiting()
		switch {
		case heartbeat["info"] != mysqlbase.HeartbeatCommit || heartbeat["user"] != c.db.o.User:
			return true, nil
		case slices.ContainsFunc(f.threads, func(t map[string]string) bool { return t["id"] != heartbeat["id"] && mayCommit(t) }):
			done = time.Since(began) > stuckAfter
		case !f.hasAckClient() || overdue(heartbeat):
			if err := c.Exec(ctx, "KILL QUERY ID "+heartbeat["query_id"]); err != nil &&
				!mysqlbase.Is(err, errNoSuchQuery) {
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

// readOnly sets read_only, which waits for running writes. Unless it is patient, it kills their
// sessions after the first attempt.
func (c *session) readOnly(ctx context.Context, patient bool) error {
	return c.ReadOnly(ctx, "read_only", patient, func() error {
		f, err := c.facts(ctx)
		if err == nil {
			_, err = c.killSessions(ctx, c.clients(f))
		}
		return err
	})
}

// clients returns the ids of the sessions that could write.
func (c *session) clients(f facts) []string {
	var out []string
	for _, t := range f.threads {
		switch {
		case t["user"] == "system user" || t["user"] == "event_scheduler" || isOwnAccount(t["user"]):
		case strings.HasPrefix(t["command"], "Binlog Dump") || t["command"] == "Daemon" || c.db.host.Owns(t["id"], f.process):
		default:
			out = append(out, t["id"])
		}
	}
	return out
}

// killSessions returns how many of the sessions remain. It kills none while commits wait, and fails
// if they would wait forever.
func (c *session) killSessions(ctx context.Context, which []string) (int, error) {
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
	n, states := 0, map[string]string{}
	for _, t := range f.threads {
		if !slices.Contains(which, t["id"]) {
			continue
		}
		if n++; t["command"] != "Killed" {
			states[t["id"]] = t["state"]
		}
	}
	return n, c.KillAll(ctx, states)
}

func (ro *role) UndoDemote(ctx context.Context) error {
	return ro.db.withFacts(ctx, func(c *session, f facts) error {
		ro.mu.Lock()
		demoted := ro.demoted
		ro.demoted = demotion{}
		ro.mu.Unlock()
		if f.set["read_only"] != "OFF" && (demoted.process != f.process || f.replica != nil) {
			return errors.New("the server was restarted or became a replica after it was demoted")
		}
		spared, err := c.unblockWrites(ctx, f)
		if err != nil {
			return err
		}
		if f.set["read_only"] != "OFF" {
			if err := c.Exec(ctx, "SET GLOBAL read_only = OFF"); err != nil {
				return err
			}
		}
		ro.tasks.resume()
		ro.endSpared(f, spared)
		if demoted.process == f.process && demoted.events {
			if err := c.Exec(ctx, "SET GLOBAL event_scheduler = ON"); err != nil {
				return err
			}
			_ = ro.data.forgetPausedScheduler() // otherwise the next record of the events does
		}
		return nil
	})
}
