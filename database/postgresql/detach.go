package postgresql

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// Detach leaves a standby its standby.signal. It removes the drop-in last, because that keeps the
// package from being removed.
func (in *installer) Detach(ctx context.Context, primary bool) ([]database.Step, error) {
	c, err := in.conns.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return nil, err
	}
	if err := settings.CheckFiles(ctx, c); err != nil {
		return nil, err
	}
	var steps []database.Step
	promotes := primary && f.Standby()
	if promotes {
		steps = append(steps, database.PromoteStep(in.server))
	}
	// A promotion sets synchronous_standby_names and makes a slot, so both are undone after it.
	set, err := c.resetStatements(ctx)
	if err != nil {
		return nil, err
	}
	if len(set) > 0 || promotes {
		steps = append(steps, database.Step{
			Text: "reset solevip's values of " + strings.Join(resetAtDetach, ", ") + ": commits become asynchronous",
			Do:   in.conns.with((*session).resetSettings),
		})
	}
	if strings.Contains(f.Settings["primary_conninfo"], standbys.StandbyPrefix) && !primary {
		steps = append(steps, database.Step{Text: "connect to the primary as an asynchronous standby", Do: in.conns.with(func(c *session, ctx context.Context) error { return in.connectAsReplica(ctx, c) })})
	}
	slot, err := c.Row(ctx, "SELECT slot_name "+slots.FromOwn)
	if err != nil {
		return nil, err
	}
	if slot != nil || promotes {
		steps = append(steps, database.Step{
			Text: "drop the replication slots " + slots.Prefix + "*: a standby that used one pauses until it is detached, too",
			Do:   in.conns.with(func(c *session, ctx context.Context) error { return slots.DropAll(ctx, c) }),
		})
	}
	if copies := in.probe.slots.Copies(); len(copies) > 0 && !primary {
		steps = append(steps, database.Step{
			Text: "drop the copies of the primary's replication slots: " + strings.Join(copies, ", "),
			Do:   in.conns.with(func(c *session, ctx context.Context) error { return in.probe.slots.Detach(ctx, c) }),
		})
	}
	steps = append(steps, in.signalSteps(primary, f)...)
	if in.pg.o.Control == "" {
		steps = append(steps, unit.Named(in.pg.o.Unit).Detach(ctx)...)
	}
	return steps, nil
}

// resetAtDetach are the settings of ALTER SYSTEM that would harm an unmanaged server.
var resetAtDetach = []string{
	"synchronous_standby_names", "primary_slot_name", "synchronized_standby_slots", "default_transaction_read_only",
	"restart_after_crash", autoconf.Feedback.Name,
}

// resetStatements undo those of them that are set. A slot that solevip didn't create stays in use.
// A standby or slot that another file names, as Patroni's does, may be gone, and stays overridden.
func (c *session) resetStatements(ctx context.Context) (statements []string, err error) {
	rows, err := c.Rows(ctx, `SELECT name, setting, name IN ('synchronous_standby_names', 'primary_slot_name')
		AND EXISTS (SELECT FROM pg_file_settings WHERE lower(name) = f.name AND sourcefile <> f.sourcefile AND setting <> '') AS overrides
		FROM pg_file_settings AS f WHERE sourcefile LIKE `+pgsql.Quote("%/"+datadir.SettingsFile))
	for _, r := range rows {
		switch foreign := strings.Contains(r["name"], "_slot") && r["setting"] != "" && !strings.HasPrefix(r["setting"], slots.Prefix); {
		case foreign || !slices.Contains(resetAtDetach, r["name"]):
		case r["name"] == autoconf.Feedback.Name && r["setting"] != autoconf.Feedback.Value: // the operator's
		case r["overrides"] != "t":
			statements = append(statements, "ALTER SYSTEM RESET "+r["name"])
		case r["setting"] != "":
			statements = append(statements, "ALTER SYSTEM SET "+r["name"]+" = ''")
		}
	}
	return statements, err
}

// resetSettings ends synchronous replication. It writes the note first, like
// [replication.DisableSync].
func (c *session) resetSettings(ctx context.Context) error {
	if err := c.pg.data().WriteNote(c.pg.data().Note().WithoutStandby()); err != nil {
		return err
	}
	failpoint.Reach("postgresql.detach.noted")
	if err := c.resumeArchive(ctx); err != nil {
		return err
	}
	statements, err := c.resetStatements(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second) // Ctrl-C must not leave out the reload
	defer cancel()
	return c.Reload(ctx, statements...)
}

// connectAsReplica changes a standby's application_name, so that a keeper sets up its replication
// again, with a slot, after the next attach. Commits would stall while the primary still waits for
// the old name, so the primary gets a few seconds to stop that.
func (in *installer) connectAsReplica(ctx context.Context, c *session) error {
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if in.primaryWaits(ctx, c, f) {
		return database.ErrStillWaits
	}
	plain := strings.Replace(f.Settings["primary_conninfo"], standbys.StandbyPrefix, standbys.ReplicaPrefix, 1)
	return c.Reload(ctx, "ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(plain))
}

// primaryWaits reports whether the primary's commits still wait after a few seconds. It returns
// false if the primary doesn't respond.
func (in *installer) primaryWaits(ctx context.Context, c *session, f replstate.Facts) (waits bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	there, err := in.conns.remote(ctx, c, dbstate.Peer{Node: f.Source["host"], Address: f.Follows()})
	if err != nil {
		return false
	}
	defer there.Close()
	_ = poll.Until(ctx, func() (bool, error) {
		r, err := there.Row(ctx, "SELECT current_setting('synchronous_standby_names') <> '' AND NOT pg_is_in_recovery() AS waits")
		if err == nil {
			waits = r["waits"] == "t"
		}
		return err != nil || !waits, err
	})
	return waits
}

// signalSteps make standby.signal agree with what the server is, so that a restart changes nothing.
func (in *installer) signalSteps(primary bool, f replstate.Facts) []database.Step {
	path := in.pg.data().Path(datadir.StandbyFile)
	_, err := os.Stat(path)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case !primary && missing:
		return []database.Step{{Text: "write " + path, Do: func(context.Context) error { return in.pg.data().Write(datadir.StandbyFile, "") }}}
	case primary && !missing && !f.Standby(): // a promotion removes it
		return []database.Step{{Text: "remove " + path, Do: func(context.Context) error {
			return in.pg.data().Remove(datadir.StandbyFile)
		}}}
	}
	return nil
}
