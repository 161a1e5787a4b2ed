package mariadb

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/setup"
)

// Detach removes the drop-in last: while it exists, the package can't be removed.
func (in *installer) Detach(ctx context.Context, primary bool) ([]database.Step, error) {
	f, err := in.db.readFacts(ctx)
	if err != nil {
		return nil, err
	}
	var steps []database.Step
	if !primary {
		if steps, err = in.resumeSteps(f); err != nil {
			return nil, err
		}
	}
	resumes, promotes := len(steps) > 0, primary && f.set["read_only"] != "OFF"
	semiSync := f.set["rpl_semi_sync_master_enabled"] == "ON" || f.set["rpl_semi_sync_slave_enabled"] == "ON"
	if semiSync || f.set["rpl_semi_sync_master_timeout"] == mysqlbase.WaitForever {
		off := func(ctx context.Context) error {
			return in.db.withFacts(ctx, func(c *session, f facts) error { return in.endSemiSync(ctx, c, f) })
		}
		steps = append(steps, database.Step{Text: "turn semi-synchronous replication off: commits no longer wait for a replica", Do: off})
	}
	if promotes {
		steps = append(steps, database.PromoteStep(in.server))
	}
	if resumes || promotes || f.hasOwnStatements() { // those two steps may add some
		steps = append(steps, database.Step{
			Text: "remove solevip's statements from init_connect and init_slave; administrators can write",
			Do:   in.removeOwnStatements,
		})
	}
	files, err := in.detachFiles(primary)
	steps = slices.Concat(steps, files, in.optionFile.removeInstrumentSteps())
	if in.o.Control == "" {
		steps = append(steps, in.host.Unit().Detach(ctx)...)
	}
	return steps, err
}

func (f facts) hasOwnStatements() bool {
	partly, _ := f.writeBlock()
	return partly || strings.Contains(f.set["init_slave"], keepFormat)
}

// removeOwnStatements leaves binlog_format as it is until the server's next start.
func (in *installer) removeOwnStatements(ctx context.Context) error {
	return in.db.withFacts(ctx, func(c *session, f facts) error {
		_, err := c.unblockWrites(ctx, f)
		return errors.Join(err, c.RemoveStatement(ctx, "init_slave", keepFormat))
	})
}

// resumeSteps make a replica replicate that has restarted, or is in a refetch. A plain START SLAVE
// could skip its own transactions.
func (in *installer) resumeSteps(f facts) ([]database.Step, error) {
	re := in.replication
	source, giveUp := f.replica.source(), "run RESET SLAVE ALL"
	noted := re.data.notedRefetch()
	switch {
	case re.data.runningRefetch(f) != nil || noted != nil && f.replica["master_host"] == "":
		source, giveUp = noted.Source, "restart it and remove "+filepath.Join(in.o.Data, refetchNote)
	case f.replica.receives():
		return nil, nil
	case f.replica["master_host"] == noSource || f.replica == nil && re.role.replayer.isStoppedReplica(f):
		return nil, errors.New("the replica has lost its source in a crash: let solevip resume replication first " +
			"(end the maintenance, or run solevip db init on a detached primary); " +
			"to detach without replication, " + giveUp)
	}
	return mysqlbase.ResumeSteps(source, giveUp, re.followInPlace), nil
}

// endSemiSync makes the server neither wait nor acknowledge. A replica keeps replicating.
func (in *installer) endSemiSync(ctx context.Context, c *session, f facts) error {
	if err := in.db.setSemiSync(ctx, false); err != nil {
		return err
	}
	failpoint.Reach("mariadb.detach.commits-released")
	if err := errors.Join(in.replication.unlockAccounts(ctx, true), in.host.LetIn(ctx, c.Session, true)); err != nil {
		return err
	}
	off := []string{"SET GLOBAL rpl_semi_sync_slave_enabled = OFF"}
	if f.replica != nil && f.replica["slave_sql_running"] == "Yes" {
		// A receiver says whether it acknowledges when it connects.
		if err := in.host.AwaitAsync(ctx, c.Session, f.replica.source(), "rpl_semi_sync_master_enabled"); err != nil {
			return err
		}
		off = []string{"SET GLOBAL rpl_semi_sync_slave_kill_conn_timeout = 1", "STOP SLAVE IO_THREAD", off[0], "START SLAVE IO_THREAD"}
	}
	return c.DoUninterrupted(ctx, append(off, "SET GLOBAL rpl_semi_sync_master_timeout = DEFAULT")...)
}

// detachFiles returns the steps that rewrite solevip's option file, under each name that a release
// gave it.
func (in *installer) detachFiles(primary bool) (steps []database.Step, err error) {
	own := in.optionFile.path()
	if own == "" {
		return nil, nil
	}
	paths := []string{own, filepath.Join(filepath.Dir(own), formerName), filepath.Join(filepath.Dir(own), settingsName)}
	slices.Sort(paths)
	found := false
	for _, path := range slices.Compact(paths) {
		text, err := confine.ReadConfig(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		found = true
		steps = append(steps, rewrite(path, string(text), primary)...)
	}
	if !found && !primary { // it was never set up, and would start writable
		return rewrite(own, "[mariadbd]\n", false), nil
	}
	return steps, nil
}

func rewrite(path, was string, primary bool) []database.Step {
	text, starts := detachedSettings(was, primary), "read-only"
	if text == was {
		return nil
	}
	if primary {
		starts = "writable"
	}
	return []database.Step{{
		Text: "rewrite " + path + ": the server starts " + starts + ", without the unlimited semi-sync timeout; other settings stay",
		Do:   func(context.Context) error { return setup.Put(path, text) },
	}}
}

// noEvents is for a replica, because scheduled events write despite read_only. Its comment
// distinguishes it from an administrator's line.
const noEvents = "event_scheduler = OFF # by solevip db detach"

// detachedSettings is the settings file of a detached server. Lines that somebody else added stay.
func detachedSettings(was string, primary bool) string {
	text := "# Left by solevip db detach. The server needs these settings; solevip doesn't manage it any more.\n[mariadbd]\n"
	if !primary {
		text += "read_only = ON\n" + noEvents + "\n"
	}
	if _, below, found := strings.Cut(was, "[mariadbd]\n"); found {
		was = below
	}
	for line := range strings.Lines(was) {
		line = strings.TrimSuffix(line, "\n")
		name, _, _ := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); name != "read_only" && line != noEvents && !strings.HasPrefix(name, "rpl_semi_sync_") {
			text += line + "\n"
		}
	}
	return text
}
