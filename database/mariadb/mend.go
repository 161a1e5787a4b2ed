package mariadb

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database/internal/relaysync"
)

// Mend implements [database.Prover]. It stops both threads of a replica only for a new login.
func (s *Server) Mend(ctx context.Context) error {
	return s.withFacts(ctx, func(c *session, f facts) (err error) {
		for _, r := range f.brokenRules() {
			if r.mends {
				err = errors.Join(err, c.Exec(ctx, r.statement()))
			}
		}
		if f.waitsAsReplica() {
			err = errors.Join(err, s.wait(ctx, false))
		}
		return errors.Join(err, c.mendApplier(ctx, f), s.mendAccount(ctx, c, f),
			s.relaySync.Mend(ctx, func() error { return s.mendRelaySync(ctx, c, f) }))
	})
}

func (c *session) mendApplier(ctx context.Context, f facts) error {
	switch r := f.replica; {
	case !r.receives() || len(f.filters()) > 0:
		return nil
	case c.s.mayStepOver(f):
		return c.stepOver(ctx, f)
	case r.paused():
		return c.Exec(ctx, "START SLAVE SQL_THREAD")
	case r.limited():
		return c.Do(ctx, "STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD")
	}
	return nil
}

// mendRelaySync gives the running server the value of its next start, unless somebody has set another.
func (s *Server) mendRelaySync(ctx context.Context, c *session, f facts) error {
	if err := s.removeRelaySync(); err != nil || f.set[relaysync.Variable] != "1" {
		return err
	}
	value, err := relaysync.Configured(ctx, f.process.ID, "--mysqld")
	if err != nil {
		return err
	}
	return c.Exec(ctx, "SET GLOBAL "+relaysync.Variable+" = "+value)
}
