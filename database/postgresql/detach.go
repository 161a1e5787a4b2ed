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
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// Detach implements [database.Detacher]. A standby stays one by its standby.signal. The drop-in
// goes last: while it is there, the package can't be removed.
func (s *Server) Detach(ctx context.Context, writer bool) ([]database.Step, error) {
	c, err := s.session(ctx)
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
	opens := writer && f.Standby()
	if opens {
		steps = append(steps, database.OpenStep(s))
	}
	// Opening sets synchronous_standby_names and makes a slot, so both are undone after it.
	set, err := c.ownSettings(ctx)
	if err != nil {
		return nil, err
	}
	if len(set) > 0 || opens {
		steps = append(steps, database.Step{
			Text: "reset solevip's values of " + strings.Join(resetAtDetach, ", ") + ": commits become asynchronous",
			Do:   s.with((*session).resetSettings),
		})
	}
	if strings.Contains(f.Settings["primary_conninfo"], standbys.PartnerPrefix) && !writer {
		steps = append(steps, database.Step{Text: "connect to the primary as an asynchronous standby", Do: s.with((*session).endPartnership)})
	}
	slot, err := c.Row(ctx, "SELECT slot_name "+slots.FromOwn)
	if err != nil {
		return nil, err
	}
	if slot != nil || opens {
		steps = append(steps, database.Step{
			Text: "drop the replication slots " + slots.Prefix + "*: a standby that used one pauses until it is detached, too",
			Do:   s.with(func(c *session, ctx context.Context) error { return slots.DropAll(ctx, c) }),
		})
	}
	steps = append(steps, s.signalSteps(writer, f)...)
	if s.o.Control == "" {
		steps = append(steps, unit.Named(s.o.Unit).Detach(ctx)...)
	}
	return steps, nil
}

// resetAtDetach are the settings of ALTER SYSTEM that harm a server which nobody looks after.
var resetAtDetach = []string{"synchronous_standby_names", "primary_slot_name", "synchronized_standby_slots", "default_transaction_read_only", "restart_after_crash"}

// ownSettings are those of them that are set. A slot that solevip didn't make stays in use.
func (c *session) ownSettings(ctx context.Context) (names []string, err error) {
	rows, err := c.Rows(ctx, "SELECT name, setting FROM pg_file_settings WHERE sourcefile LIKE "+pgsql.Quote("%/"+datadir.SettingsFile))
	for _, r := range rows {
		foreign := strings.Contains(r["name"], "_slot") && r["setting"] != "" && !strings.HasPrefix(r["setting"], slots.Prefix)
		if slices.Contains(resetAtDetach, r["name"]) && !foreign {
			names = append(names, r["name"])
		}
	}
	return names, err
}

// resetSettings ends the wait. The note goes first, as in [Server.Unpair].
func (c *session) resetSettings(ctx context.Context) error {
	if err := c.s.data().WriteNote(c.s.data().Note().Unpaired()); err != nil {
		return err
	}
	if err := c.resumeArchive(ctx); err != nil {
		return err
	}
	names, err := c.ownSettings(ctx)
	if err != nil {
		return err
	}
	var statements []string
	for _, name := range names {
		statements = append(statements, "ALTER SYSTEM RESET "+name)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second) // Ctrl-C must not leave out the reload
	defer cancel()
	return c.Reload(ctx, statements...)
}

// endPartnership changes the name under which a standby connects. So a keeper sets its replication
// up anew, with a slot, when it is attached again. Commits would stall while the writer still waits
// for the old name, so it gets some seconds to stop that.
func (c *session) endPartnership(ctx context.Context) error {
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if c.sourceWaits(ctx, f) {
		return database.ErrStillWaits
	}
	plain := strings.Replace(f.Settings["primary_conninfo"], standbys.PartnerPrefix, standbys.ReplicaPrefix, 1)
	return c.Reload(ctx, "ALTER SYSTEM SET primary_conninfo = "+pgsql.Quote(plain))
}

// sourceWaits reports whether the writer's commits still wait after some seconds. A writer that
// doesn't answer holds nothing up.
func (c *session) sourceWaits(ctx context.Context, f replstate.Facts) (waits bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	there, err := c.s.remote(ctx, c, database.Peer{Node: f.Source["host"], Address: f.Follows()})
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
func (s *Server) signalSteps(writer bool, f replstate.Facts) []database.Step {
	path := s.data().Path(datadir.StandbyFile)
	_, err := os.Stat(path)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case !writer && missing:
		return []database.Step{{Text: "write " + path, Do: func(context.Context) error { return s.data().Write(datadir.StandbyFile, "") }}}
	case writer && !missing && !f.Standby(): // a promotion removes it
		return []database.Step{{Text: "remove " + path, Do: func(context.Context) error { return os.Remove(path) }}}
	}
	return nil
}
