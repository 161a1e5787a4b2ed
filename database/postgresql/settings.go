package postgresql

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
)

// settingSteps applies the settings that a lossless failover needs, with a restart only if
// necessary.
func (in *installer) settingSteps(ctx context.Context, p database.Plan, f replstate.Facts) []database.Step {
	change, restart := settings.Required(f, p.Widen, func() uint64 { return slots.Limit(in.pg.data()) })
	if len(change) == 0 {
		return nil
	}
	steps := []database.Step{{
		Text: strings.Join(change, "; "),
		Do:   in.conns.reloading(change...),
	}}
	if len(restart) == 0 {
		return steps
	}
	steps[0].Undo = in.pg.autoconf().Snapshot(strings.Fields(steps[0].Text)) // the statements name all settings
	return in.restart(ctx, p, f, restart).After(p, steps)
}

// restart plans the restart during a setup. A server that the daemon manages starts as a standby.
func (in *installer) restart(ctx context.Context, p database.Plan, f replstate.Facts, names []string) setup.Restart {
	r := setup.Restart{For: names, Stop: in.process.Shutdown, Runs: in.pg.runs, Start: in.startAsPrimary}
	r.Check = func(ctx context.Context) dbstate.State {
		in.conns.endOwnSessions(ctx) // a command has no keeper that would do it
		return in.probe.Check(ctx)
	}
	if p.Managed || f.Standby() {
		r.Start = func(ctx context.Context) error { return in.process.Start(ctx, database.Replica) }
	} else if in.pg.o.Control == "" && in.process.unitState(ctx) == "active" { // else it was started outside its unit
		r.Unit = unit.Named(in.pg.o.Unit)
	}
	return r
}

// startAsPrimary avoids a start as a standby, which would empty the unlogged tables. If the unit
// starts a standby anyway, that is promoted.
func (in *installer) startAsPrimary(ctx context.Context) error {
	if !in.pg.postmaster().Runs() {
		if err := in.process.isolateStart(ctx); err != nil { // a standby would wait for restore_command
			in.pg.o.Log.Warn("the server may wait for its archive while it starts", "err", err)
		}
		if err := in.process.launch(ctx); err != nil {
			return errors.Join(err, in.pg.autoconf().BlockArchive(false))
		}
	}
	if err := in.process.awaitReady(ctx); err != nil {
		return errors.Join(err, in.pg.autoconf().BlockArchive(false))
	}
	if f, err := in.conns.facts(ctx); err != nil {
		return err
	} else if !f.Standby() {
		return in.conns.with((*session).resumeArchive)(ctx)
	}
	if _, err := in.role.CatchUp(ctx); err != nil {
		return err
	}
	return in.role.Promote(ctx, false)
}

// PlanAdoption uses ALTER SYSTEM. Its changes last, because a rebuild and a rewind keep this
// server's postgresql.auto.conf.
func (in *installer) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	out := database.Adoption{Manual: map[string]string{}}
	c, err := in.conns.connect(ctx, "postgres")
	if err != nil {
		return out, err
	}
	defer c.Drop()
	paths, err := c.Row(ctx, `SELECT current_setting('hba_file') AS "`+access.HBAName+`", current_setting('ident_file') AS "`+access.IdentName+`",
		(SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR') AS libraries`)
	if err := cmp.Or(err, c.Do(ctx, discreet)); err != nil {
		return out, err
	}
	reserve := setup.MemoryBudget(int(c.Conn().PID()), 75)
	var change []database.Setting
	var changed []string
	var files []access.File
	for _, set := range wanted {
		switch why := settings.Obstacle(ctx, c, set, paths["libraries"], reserve); {
		case why != "":
			out.Manual[set.Name] = why
		case set.Name == access.HBAName: // the primary's may have rules for the account that only fit there
			files = append(files, access.File{Path: paths[set.Name], Text: in.conns.access().WithOwnLines(set.File)})
		case set.Name == access.IdentName:
			files = append(files, access.File{Path: paths[set.Name], Text: set.File})
		default:
			change, changed = append(change, set), append(changed, strings.ToLower(set.Name))
		}
	}
	if len(files) > 0 {
		text, replace := in.conns.access().Replace(files)
		out.Steps = append(out.Steps, database.Step{Text: text, Do: in.conns.with(func(c *session, ctx context.Context) error {
			err := replace(ctx, c)
			if pgsql.HasCode(err, errBadPassword) { // the old rules are back
				out.Manual[access.HBAName] = "with these rules solevip needs database.password_file, and the primary's roles from the base backup"
				return nil
			}
			return err
		})})
	}
	if len(change) > 0 {
		out.Steps = append(out.Steps, database.Step{
			Text: setup.CopyText(change, datadir.SettingsFile),
			Do: func(ctx context.Context) error {
				for _, set := range change {
					if in.account.runUnlogged(ctx, settings.AlterSystem(set)...) != nil { // the error may quote the value
						out.Manual[set.Name] = setup.Refused
					}
				}
				return in.conns.reloading()(ctx)
			},
			Undo: in.ifItStaysDown(in.pg.autoconf().Snapshot(changed)),
		})
	}
	return out, ctx.Err()
}

// ifItStaysDown takes settings back when the server started neither with a copy nor with its old
// data. They may be the cause, and the daemon could never start it.
func (in *installer) ifItStaysDown(restore func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if in.pg.exchange().Pending() || in.pg.runs() && in.probe.awaitUp(ctx).Up {
			return database.ErrStays
		}
		return restore(ctx)
	}
}
