package mariadb

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/relaysync"
)

// Fix stops both replication threads only to change the replica's login or its TLS settings.
func (re *replication) Fix(ctx context.Context) error {
	return re.db.withFacts(ctx, func(c *session, f facts) (err error) {
		if f.replica.refused() { // also during a maintenance, so nothing else is changed
			return c.startApplier(ctx, "START SLAVE SQL_THREAD")
		}
		for _, r := range f.brokenRules() {
			if r.fixable {
				err = errors.Join(err, c.Exec(ctx, r.statement()))
			}
		}
		if f.waitsAsReplica() {
			err = errors.Join(err, re.db.setSemiSync(ctx, false))
		}
		err = errors.Join(err, c.setRowFormat(ctx, f), c.fixWriteBlock(ctx, f), c.RemoveOldGate(ctx, f.set))
		err = errors.Join(err, re.optionFile.certificate(re.host, f).fix(ctx, c, f))
		err = errors.Join(err, re.optionFile.fixInstruments(ctx, f))
		return errors.Join(err, re.fixApplier(ctx, c, f), re.fixAccount(ctx, c, f),
			re.optionFile.relaySync.Fix(ctx, func() error { return re.fixRelaySync(ctx, c, f) }))
	})
}

func (re *replication) fixApplier(ctx context.Context, c *session, f facts) error {
	switch r := f.replica; {
	case !r.receives() || len(f.filters()) > 0:
		return nil
	case re.sqlThread.mayStepOver(f):
		return re.sqlThread.stepOver(ctx, c, f)
	case r.paused():
		return c.startApplier(ctx, "START SLAVE SQL_THREAD")
	case r.limited():
		if err := c.Exec(ctx, "STOP SLAVE SQL_THREAD"); err != nil {
			return err
		}
		return c.startApplier(ctx, "START SLAVE SQL_THREAD")
	}
	return nil
}

func (c *session) fixWriteBlock(ctx context.Context, f facts) (err error) {
	switch {
	case c.db.needsWriteBlock(f):
		err = c.blockWrites(ctx, f)
	case c.db.hasStaleWriteBlock(f):
		_, err = c.unblockWrites(ctx, f)
	}
	return err
}

// fixRelaySync gives the running server the value of its next start, unless somebody has set
// another.
func (re *replication) fixRelaySync(ctx context.Context, c *session, f facts) error {
	if err := re.optionFile.removeRelaySync(); err != nil || f.set[relaysync.Variable] != "1" {
		return err
	}
	value, err := relaysync.Configured(ctx, f.process.ID, "--mysqld")
	if err != nil {
		return err
	}
	return c.Exec(ctx, "SET GLOBAL "+relaysync.Variable+" = "+value)
}

// fixAccount gives a replica a new login only while it has no lag, because the change discards its
// relay log and starts a new incarnation.
func (re *replication) fixAccount(ctx context.Context, c *session, f facts) error {
	outdated, err := re.host.FixAccount(ctx, c.Session)
	if !outdated {
		return errors.Join(err, re.fixTLS(ctx, c, f))
	}
	if err != nil || !f.replica.receives() || f.replica["seconds_behind_master"] != "0" {
		return err
	}
	return re.Follow(ctx, dbstate.Peer{Node: "the primary", Address: f.replica.source()}, f.set["rpl_semi_sync_slave_enabled"] == "ON")
}
