package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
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
// read-only. That alone would fail the commit of each transaction that is idle.
func (m Mover) Drain(ctx context.Context, c *Session, shut func() error) error {
	d := &drain{Mover: m, c: c}
	defer d.openGate(ctx)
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

	gated  bool
	onInit string // the operator's init_connect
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
	for began := time.Now(); len(d.begun) > 0 || !d.gated && slices.ContainsFunc(clients, thinks); {
		gates := !d.gated && (time.Since(began) > briefWork || slices.ContainsFunc(clients, thinks))
		if gates {
			err = d.closeGate(ctx)
		} else if d.gated {
			err = d.dismiss(ctx, clients)
		}
		if err != nil {
			return err
		}
		if !gates {
			time.Sleep(min(time.Since(began)/2, drainPause))
		}
		if _, clients, err = d.Host.threads(ctx, d.c); err != nil {
			return err
		}
		open := workOf(clients)
		if gates { // all that began before the gate was closed may end
			d.begun = open
		}
		d.begun = slices.DeleteFunc(slices.Clone(d.begun), func(w database.Work) bool { return !slices.Contains(open, w) })
	}
	return nil
}

// strays are the clients that could begin another transaction, or have done so. A query runs
// on, and so does a brief write: its client would not learn whether it was committed.
func (d *drain) strays(clients []thread) []thread {
	return those(clients, func(t thread) bool {
		awaited := slices.ContainsFunc(d.begun, func(w database.Work) bool { return slices.Contains(t.work(), w) })
		brief := t.busy == 0 && t.awaitedLock() == "" && changes.MatchString(t.statement)
		return !awaited && !brief && t.command != "Killed" && (t.idle() || t.work() != nil)
	})
}

// dismiss disconnects the strays. When they connect again, they wait at the gate.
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

// gate has a new session wait for a lock before its first statement. The lock ends with its
// holder's connection, so a daemon that dies keeps nobody out. Administrators skip init_connect.
const (
	gateLock = "'solevip.closing'"
	gate     = "DO IF(LEFT(USER(), 8) = 'solevip_', 0, GET_LOCK(" + gateLock + ", 3600) + RELEASE_LOCK(" + gateLock + "))"
)

// OwnStatement ends each other statement that solevip puts before the operator's in init_connect or
// init_slave. Such a statement has no semicolon.
const OwnStatement = " /* solevip */"

var ownStatements = regexp.MustCompile(`^([^;]*` + regexp.QuoteMeta(OwnStatement) + `(; |$))+`)

// OperatorsPart returns init_connect or init_slave without any of solevip's statements.
func OperatorsPart(text string) string { return ownStatements.ReplaceAllString(withoutGate(text), "") }

// AddStatement puts a statement before those in init_connect or init_slave, unless it is there.
func (c *Session) AddStatement(ctx context.Context, variable, statement string) error {
	return c.editStatements(ctx, variable, func(list string) string {
		if strings.Contains(list, statement) {
			return list
		}
		return strings.TrimSuffix(statement+"; "+list, "; ")
	})
}

// RemoveStatement undoes [Session.AddStatement].
func (c *Session) RemoveStatement(ctx context.Context, variable, statement string) error {
	return c.editStatements(ctx, variable, func(list string) string {
		before, after, _ := strings.Cut(list, statement)
		if after == "" && before != list {
			return strings.TrimSuffix(before, "; ")
		}
		return before + strings.TrimPrefix(after, "; ")
	})
}

// editStatements reads the variable itself, because the server's lists cut long values off.
func (c *Session) editStatements(ctx context.Context, variable string, edit func(string) string) error {
	row, err := c.Row(ctx, "SELECT @@global."+variable+" AS list")
	if list := edit(row["list"]); err == nil && list != row["list"] {
		return c.Exec(ctx, "SET GLOBAL "+variable+" = ?", list)
	}
	return err
}

// withoutGate returns init_connect as it is outside a drain.
func withoutGate(text string) string { return strings.TrimPrefix(strings.TrimPrefix(text, gate), "; ") }

func (d *drain) closeGate(ctx context.Context) error {
	row, err := d.c.Row(ctx, "SELECT @@global.init_connect AS statements, GET_LOCK("+gateLock+", 1) AS locked")
	if err != nil {
		d.c.spent = true // it may have got the lock
		return err
	}
	d.gated, d.onInit = true, withoutGate(row["statements"])
	return d.c.Exec(ctx, "SET GLOBAL init_connect = ?", strings.TrimSuffix(gate+"; "+d.onInit, "; "))
}

func (d *drain) openGate(ctx context.Context) {
	if !d.gated {
		return
	}
	ctx, cancel := Soon(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	restore := func(c *Session) error { return c.Exec(ctx, "SET GLOBAL init_connect = ?", d.onInit) }
	if d.c.Exec(ctx, "DO RELEASE_LOCK("+gateLock+")") == nil && restore(d.c) == nil {
		return
	}
	d.c.spent = true // the lock ends with it
	c, err := d.Host.Session(ctx)
	if err == nil {
		defer c.Close()
		err = restore(c)
	}
	if err != nil {
		d.Host.o.Log.Info("could not remove solevip's statement from init_connect; it has no effect on clients", "error", err)
	}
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
