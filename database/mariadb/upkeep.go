package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/runner"
)

// primaryTasks runs the work that must end when a demotion begins, including its drain. solevip
// writes despite read_only, and such a write would be errant after a failover. A drain also stops
// the event scheduler, and that must not be recorded for the next primary.
type primaryTasks struct {
	lane runner.Lane

	mu        sync.Mutex
	suspended bool
}

// start returns nil while tasks are suspended, or while one of that name runs.
func (t *primaryTasks) start(ctx context.Context, name string, work func(context.Context)) *runner.Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.suspended {
		if job, started := t.lane.Start(ctx, name, work); started {
			return job
		}
	}
	return nil
}

// suspend cancels and awaits the running tasks, and lets none start until resume.
func (t *primaryTasks) suspend() {
	t.mu.Lock()
	t.suspended = true
	t.mu.Unlock()
	t.lane.Stop(context.Background())
}

func (t *primaryTasks) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended = false
}

var (
	errNotPrimary   = errors.New("the database server is not a writable primary")
	errUnidentified = errors.New("a foreign or unidentified replica acknowledges commits")
)

// Upkeep gives each task new facts, by which it checks its precondition again.
func (re *replication) Upkeep(ctx context.Context, task dbstate.Task) error {
	perform := map[dbstate.Task]func(context.Context, facts) error{
		dbstate.Evict:          re.evict,
		dbstate.Confirm:        re.confirm,
		dbstate.ReleaseCommits: re.releaseCommits,
		dbstate.UnlockAccounts: re.unlockShared,
		dbstate.RecordEvents:   re.recordEvents,
		dbstate.LetMembersIn: func(ctx context.Context, _ facts) error {
			return re.db.withSession(ctx, func(c *session) error { return re.host.LetIn(ctx, c.Session, false) })
		},
	}[task]
	if perform == nil {
		return errors.ErrUnsupported
	}
	err := errors.New("the task is already running, or the database server is being demoted")
	re.tasks.start(ctx, string(task), func(ctx context.Context) {
		var f facts
		if f, err = re.db.facts(ctx); err != nil || !f.primary() {
			err = cmp.Or(err, errNotPrimary)
			return
		}
		err = perform(ctx, f)
	}).Wait(context.Background()) // the task itself ends with ctx
	return err
}

// due lists a primary's housekeeping.
func (pr *probe) due(f facts) []dbstate.Task {
	if !f.hasAckClient() && (len(pr.replicas.lockedOut(false)) > 0 || !pr.replicas.lockoutsLoaded.Load()) {
		return []dbstate.Task{dbstate.UnlockAccounts, dbstate.RecordEvents}
	}
	return []dbstate.Task{dbstate.RecordEvents}
}

func (re *replication) unlockShared(ctx context.Context, f facts) error {
	if f.hasAckClient() {
		return nil
	}
	return re.unlockAccounts(ctx, false)
}

// recordEvents also refreshes the other records of a primary: its lockouts and its log's location.
func (re *replication) recordEvents(ctx context.Context, f facts) error {
	re.data.recordIndex(f.set)
	c, err := re.db.forWriting(ctx, re.host.Lasting) // the write may wait for the standby, and must not be killed
	if err != nil {
		return err
	}
	defer c.Close()
	if err := re.data.resumeScheduler(ctx, c, f); err != nil {
		return err
	}
	err = re.replicas.loadLockouts(ctx, c)
	if f.waits() && !f.hasAckClient() {
		return errors.Join(err, mysqlbase.ErrWouldWait)
	}
	return errors.Join(err, c.NoteEvents(ctx))
}

// confirm waits until the standby reports that it has received everything written so far.
func (re *replication) confirm(ctx context.Context, f facts) error {
	if !re.replicas.current().explains(f) {
		return errUnidentified
	}
	there, standby, err := re.dialStandby(ctx, f)
	if err != nil {
		return err
	}
	defer there.Close()
	written, err := parsePosition(f.set["gtid_binlog_pos"])
	if err == nil {
		err = there.awaitReceived(ctx, written)
	}
	if err != nil {
		return fmt.Errorf("synchronous standby %s hasn't confirmed receipt of %s: %w", standby.Node, written, err)
	}
	return nil
}

func (re *replication) dialStandby(ctx context.Context, f facts) (*session, dbstate.Peer, error) {
	standby, known := re.replicas.awaitedStandby(f)
	if !known {
		return nil, standby, errors.New("the synchronous standby is not known")
	}
	there, err := re.db.wrap(re.host.Dial(ctx, standby))
	return there, standby, err
}
