package mysql

import (
	"context"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/problem"
)

// A server starts its event scheduler just before it applies the persisted super_read_only. In that
// moment an event can write, because a copy and a previous primary have their events enabled. So an
// option file turns the scheduler off, and a persisted setting turns it on. The server applies such
// settings in the order in which they were made.

const lateScheduler = `# Written by solevip db init. No event may run before the server has become read-only.
# The value that counts is applied after that. Change it with SET PERSIST event_scheduler.
[mysqld]
event_scheduler = OFF
`

const persistScheduler = "SET PERSIST_ONLY event_scheduler = ON"

// schedulerFile is the path of that option file, or "" if there is no place for it.
func schedulerFile(o *Options) string {
	if beside := optionFile(o); beside != "" {
		return filepath.Join(filepath.Dir(beside), "zz-solevip-events.cnf")
	}
	return ""
}

// missingSchedulerFile returns that path if the file is needed and can be added.
func missingSchedulerFile(o *Options, f facts) string {
	if path := schedulerFile(o); f.set["event_scheduler"] == "ON" && !exists(path) {
		return path
	}
	return ""
}

// schedulerSteps must follow the step that persists super_read_only.
func (i *installer) schedulerSteps(f facts) []database.Step {
	path := missingSchedulerFile(i.o, f)
	if path == "" {
		return nil
	}
	return append(i.persistSteps([]string{persistScheduler}), setup.Write(path, lateScheduler)...)
}

// checkEarlyEvents reports the events of a server that an older release has set up.
func (p *probe) checkEarlyEvents(ctx context.Context) (out []dbstate.Problem, err error) {
	err = p.db.with(ctx, func(c session, _ facts) error {
		found, err := c.Rows(ctx, "SELECT 1 FROM information_schema.events WHERE status <> 'DISABLED' LIMIT 1")
		if len(found) > 0 {
			out = []dbstate.Problem{{
				Code: problem.WritableReplica, Text: "a scheduled event can write while this server starts, and a replica then needs a rebuild",
				Remedy: "to start the scheduler later, without a restart", Verb: "init",
			}}
		}
		return err
	})
	return out, err
}
