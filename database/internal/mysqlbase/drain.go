package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/demote"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Mover does the work of a switchover for the primary's own sessions.
type Mover struct {
	Host *Host
	// Backup is the lock that a physical backup holds while it runs.
	Backup Lock
	// PauseCommits are statements after which no commit is under way until ResumeCommits. They are
	// for a server on which KILL could end a commit's wait for the standby.
	PauseCommits  []string
	ResumeCommits string
}

// changes matches the statements that write.
var changes = regexp.MustCompile(`(?is)^\s*(/\*.*?\*/\s*)*(INSERT|REPLACE|UPDATE|DELETE|LOAD|CREATE|ALTER|DROP|RENAME|TRUNCATE|OPTIMIZE|REPAIR)\b`)

// work is what a move waits for in a session. A statement may have no transaction in InnoDB: it
// waits for a lock, or changes a table's definition.
func (t thread) work() (out []database.Work) {
	if t.writes && !t.prepared {
		out = append(out, database.Work{ID: t.id + " " + t.number, Session: t.String(), End: "KILL " + t.id})
	}
	if (t.busy > 0 || t.awaitedLock() != "") && changes.MatchString(t.statement) {
		out = append(out, database.Work{ID: t.id + " statement", Session: t.String(), End: "KILL " + t.id})
	}
	return out
}

// workOf lists the oldest transaction first, because the others may wait for it.
func workOf(clients []thread) (out []database.Work) {
	for _, t := range slices.SortedStableFunc(slices.Values(clients), func(a, b thread) int { return int(b.age.Seconds() - a.age.Seconds()) }) {
		out = append(out, t.work()...)
	}
	return out
}

// Unfinished does the work of [database.Driver.Unfinished].
func (m Mover) Unfinished(ctx context.Context) ([]database.Work, error) {
	c, err := m.Host.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_, work, err := m.unfinished(ctx, c)
	return work, err
}

func (m Mover) unfinished(ctx context.Context, c *Session) ([]thread, []database.Work, error) {
	_, clients, err := m.Host.threads(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	holders, held, err := c.holders(ctx, m.Backup, clients)
	if held {
		return clients, []database.Work{{ID: "backup", Session: oneOf(holders), Backup: true}}, nil
	}
	return clients, workOf(clients), err
}

const (
	// briefWork is how long statements get to end before clients are kept out for them.
	briefWork = 50 * time.Millisecond
	// drainPause is between two checks of the transactions that are waited for.
	drainPause = 5 * time.Millisecond
	// shutAttempts is how often a lock may keep the server from being read-only. Writes wait meanwhile.
	shutAttempts = 2
)

// Drain does the work of [database.Driver.Drain], and ends with shut, which makes the server
// read-only. That alone would fail the commit of each transaction that is idle. So Drain first waits
// for those, and disconnects the sessions that could begin another.
func (m Mover) Drain(ctx context.Context, c *Session, shut func() error) error {
	d := &drain{Mover: m, c: c}
	for attempt := 1; ; attempt++ {
		if err := d.awaitWork(ctx); err != nil {
			if ctx.Err() != nil && len(d.begun) > 0 {
				return d.begun[0].Holds()
			}
			return err
		}
		switch err := shut(); {
		case Is(err, ErrLockWait) && attempt < shutAttempts:
		case Is(err, ErrLockWait):
			return errors.New("a session holds a lock that prevents making the primary read-only")
		default:
			return err
		}
	}
}

// drain is one attempt to let the open transactions end.
type drain struct {
	Mover
	c     *Session
	begun []database.Work // is waited for
	// present has the sessions from when the dismissals began, and whether each has had its turn. Later
	// ones have passed the suspension, and would only come back if they were disconnected.
	present map[string]bool
}

func (d *drain) awaitWork(ctx context.Context) error {
	clients, work, err := d.unfinished(ctx, d.c)
	if err != nil {
		return err
	}
	if d.begun = work; len(work) > 0 && work[0].Backup {
		return work[0].Holds()
	}
	for _, t := range those(clients, func(t thread) bool { return t.work() == nil && !t.prepared && (t.age > 0 || !t.idle() && t.busy > 0) }) {
		d.Host.o.Log.Warn("the switchover terminates a long-running read, which may be a dump", "session", t.String())
	}
	thinks := func(t thread) bool { return t.idle() && t.work() != nil }
	for began := time.Now(); len(d.begun) > 0 || d.present == nil && slices.ContainsFunc(clients, thinks); {
		if d.present == nil && (time.Since(began) > briefWork || slices.ContainsFunc(clients, thinks)) {
			d.present = map[string]bool{}
			for _, t := range clients {
				d.present[t.id] = false
			}
		}
		if d.present != nil {
			if err := d.dismiss(ctx, clients); err != nil {
				return err
			}
		}
		time.Sleep(min(time.Since(began)/2, drainPause))
		if _, clients, err = d.Host.threads(ctx, d.c); err != nil {
			return err
		}
		open := workOf(clients)
		d.begun = slices.DeleteFunc(d.begun, func(w database.Work) bool { return !slices.Contains(open, w) })
		d.giveTurns(clients)
	}
	return nil
}

// giveTurns waits for the first work of each session that is present. A session that was running a
// statement when the dismissals began may have written since, and can't know that it came too late.
func (d *drain) giveTurns(clients []thread) {
	for _, w := range workOf(those(clients, d.hasTurn)) {
		if !slices.Contains(d.begun, w) {
			d.begun = append(d.begun, w)
		}
	}
	for _, t := range those(clients, d.hasTurn) {
		d.present[t.id] = t.work() != nil
	}
}

func (d *drain) hasTurn(t thread) bool {
	had, present := d.present[t.id]
	return present && !had
}

// strays are the clients that could begin another transaction, or have done so. A query runs
// on, and so does a brief write: its client would not learn whether it was committed. A later
// session is one only while its statement would keep the server from being read-only.
func (d *drain) strays(clients []thread) []thread {
	d.giveTurns(clients)
	return those(clients, func(t thread) bool {
		awaited := slices.ContainsFunc(d.begun, func(w database.Work) bool { return slices.Contains(t.work(), w) })
		writes := changes.MatchString(t.statement)
		brief := t.busy == 0 && t.awaitedLock() == "" && writes
		if _, present := d.present[t.id]; !present && (!writes || t.busy == 0) {
			return false
		}
		return !awaited && !brief && t.command != "Killed" && (t.idle() || t.work() != nil)
	})
}

// dismiss disconnects the strays. When they connect to a VIP again, they wait for the next primary.
func (d *drain) dismiss(ctx context.Context, clients []thread) error {
	if d.PauseCommits == nil || len(d.strays(clients)) == 0 {
		return d.c.disconnect(ctx, d.strays(clients))
	}
	err := d.c.Do(ctx, d.PauseCommits...)
	if err == nil {
		_, clients, err = d.Host.threads(ctx, d.c)
	}
	if err == nil {
		err = d.c.disconnect(ctx, d.strays(clients))
	}
	// This is refused if the pause never began. A session that may still hold it is not used again.
	if resumed := d.c.Exec(ctx, d.ResumeCommits); resumed != nil && !Refused(resumed) {
		d.c.spent = true
		return resumed
	}
	if Is(err, ErrLockWait) { // the next round tries again
		return nil
	}
	return err
}

// DemoteOrKill calls [demote.OrKill] for this server, unless its process has ended.
func (h *Host) DemoteOrKill(ctx context.Context, patient bool, politely func(context.Context, bool) error) error {
	if h.Gone() {
		return nil
	}
	return demote.OrKill(ctx, h.o.Log, patient, politely, h.Kill)
}

// ReadOnly switches on a variable that makes the server refuse writes. That waits for the statements
// that write. So cutOff is called to end their sessions after the first attempt, unless it is patient.
func (c *Session) ReadOnly(ctx context.Context, variable string, patient bool, cutOff func() error) error {
	for {
		err := c.Exec(ctx, "SET GLOBAL "+variable+" = ON")
		if !Is(err, ErrLockWait) {
			return err
		}
		if patient {
			if !sleep.For(ctx, time.Second) { // for the writers that queued up behind it
				return fmt.Errorf("running writes did not finish in time: %w", context.Cause(ctx))
			}
			continue
		}
		if err := cutOff(); err != nil {
			return err
		}
	}
}

// StandbyWatch implements [database.StandbyWatch] with a connection to the standby's server.
type StandbyWatch struct {
	Host  *Host
	There *Session
	// Written is a query for the primary's position, as the column "at".
	Written string
	// Applied has the standby wait a while for that position, and reports whether it is applied.
	Applied func(ctx context.Context, at string) (bool, error)
}

// AwaitApplied implements [database.StandbyWatch].
func (w *StandbyWatch) AwaitApplied(ctx context.Context) error {
	c, err := w.Host.Session(ctx)
	if err != nil {
		return err
	}
	written, err := c.Row(ctx, w.Written)
	c.Close()
	for applied := false; !applied && err == nil; {
		applied, err = w.Applied(ctx, written["at"])
	}
	if err != nil {
		return fmt.Errorf("read the synchronous standby's applied position: %w", err)
	}
	return nil
}

// Close implements [database.StandbyWatch]. The connection is parked, so that this server can follow
// the standby without a new login.
func (w *StandbyWatch) Close() {
	w.There.again = true
	w.There.Close()
}
