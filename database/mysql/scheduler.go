package mysql

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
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

// schedulerFile is that option file. Its path is "" if there is no place for it.
type schedulerFile struct {
	path string
	main string // the option file that must include it by name, or ""
}

func findSchedulerFile(o *Options, etc string) schedulerFile {
	const name = "/zz-solevip-events.cnf"
	switch dir := settingsDir(etc); {
	case o.Settings != "":
		return schedulerFile{path: filepath.Dir(o.Settings) + name}
	case o.Control != "":
		return schedulerFile{}
	case dir != "":
		return schedulerFile{path: dir + name}
	case exists(etc + "/my.cnf"): // as in Oracle's and Percona's .rpm
		return schedulerFile{path: etc + "/my.cnf.d" + name, main: etc + "/my.cnf"}
	}
	return schedulerFile{}
}

// isIncluded reports whether the server would read the file.
func (s schedulerFile) isIncluded() bool {
	if s.main == "" {
		return true
	}
	text, _ := confine.ReadConfig(s.main)
	for line := range strings.Lines(string(text)) {
		if slices.Equal(strings.Fields(line), []string{"!include", s.path}) {
			return true
		}
	}
	return false
}

func (s schedulerFile) isInPlace() bool { return exists(s.path) && s.isIncluded() }

// steps include only this file. The rest of its directory may be another package's leftovers, with
// which the server would not start. The line needs no Undo, because the server skips a missing file.
func (s schedulerFile) steps() []database.Step {
	steps := setup.Write(s.path, lateScheduler)
	if s.isIncluded() {
		return steps
	}
	line := "!include " + s.path
	return append(steps, database.Step{Text: "append " + line + " to " + s.main, Do: func(context.Context) error {
		return confine.AppendConfig(s.main, []byte("\n# Added by solevip db init.\n"+line+"\n"))
	}})
}

// schedulerMayStartEarly reports whether the scheduler is on, and no file of solevip's delays it.
func schedulerMayStartEarly(o *Options, f facts) bool {
	return f.set["event_scheduler"] == "ON" && !findSchedulerFile(o, "/etc").isInPlace()
}

// schedulerSteps must follow the step that persists super_read_only.
func (i *installer) schedulerSteps(f facts) []database.Step {
	file := findSchedulerFile(i.o, "/etc")
	if file.path == "" || !schedulerMayStartEarly(i.o, f) {
		return nil
	}
	return append(i.persistSteps([]string{persistScheduler}), file.steps()...)
}

// checkEarlyEvents reports the events of a server that lacks the option file. Where solevip has no
// place for one, the persisted setting shows that the operator has taken the manual's steps.
func (p *probe) checkEarlyEvents(ctx context.Context) (out []dbstate.Problem, err error) {
	early := dbstate.Problem{
		Code:   problem.WritableReplica,
		Text:   "a scheduled event can write while this server starts, and a replica then needs a rebuild",
		Remedy: "to start the scheduler later, without a restart", Verb: "init", Warns: true,
	}
	err = p.db.with(ctx, func(c session, _ facts) error {
		if findSchedulerFile(p.o, "/etc").path == "" {
			if persisted, err := c.persisted(ctx); err != nil || persisted["event_scheduler"] == "ON" {
				return err
			}
			early.Remedy, early.Verb = "write event_scheduler = OFF to an option file, and run "+persistScheduler, ""
		}
		found, err := c.Rows(ctx, "SELECT 1 FROM information_schema.events WHERE status <> 'DISABLED' LIMIT 1")
		if len(found) > 0 {
			out = []dbstate.Problem{early}
		}
		return err
	})
	return out, err
}
