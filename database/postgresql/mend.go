package postgresql

import (
	"context"
	"errors"
)

// Mend implements [database.Prover]. A stranger loses its power first.
func (s *Server) Mend(ctx context.Context) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	if !f.standby() {
		a := s.whoAnswers(ctx, f)
		err = errors.Join(s.rename(ctx, c, a), c.dropSlots(ctx, f.leftSlots(a)))
	}
	if s.archivePaused(f) != nil {
		err = errors.Join(err, c.resumeArchive(ctx))
	}
	return errors.Join(err, c.insist(ctx), s.mendLogical(ctx, c, f))
}
