package postgresql

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database"
)

// agree ends with data that can follow the writer's, or leaves them as they are.
func (s *Server) agree(ctx context.Context, writer database.Peer) error {
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := s.remote(ctx, c, writer)
	if err != nil {
		return err
	}
	defer there.Close()
	const system = "SELECT system_identifier AS id, pg_is_in_recovery() AS standby FROM pg_control_system()"
	here, err := c.row(ctx, system)
	if err != nil {
		return err
	}
	theirs, err := there.row(ctx, system)
	switch {
	case err != nil:
		return err
	case theirs["standby"] != "f":
		return fmt.Errorf("%s isn't open yet", writer.Node)
	case theirs["id"] != here["id"]:
		return &database.Extra{Positions: "all", Detail: "this is another database than the writer's, and needs a copy of it: solevip db rebuild"}
	}
	if err := c.pauseArchive(ctx); err != nil {
		return err
	}
	f, err := c.settle(ctx, func(facts) bool { return true })
	switch {
	case errors.Is(err, errRestoreHangs):
		if err := s.restartWithoutArchive(ctx); err != nil {
			return err
		}
		return s.agree(ctx, writer)
	case errors.Is(err, errDelayed):
		_, failed := c.slotAt(ctx, there, f) // the writer keeps the log meanwhile
		return errors.Join(err, failed)
	case err != nil:
		return err
	}
	l, err := s.findLogs(ctx, c, there, f)
	if err != nil {
		return err
	}
	t, err := l.compare(ctx)
	if err != nil {
		return err
	}
	if t == nil || t.known {
		if err := l.finishArchiving(ctx); err != nil {
			return err
		}
	}
	if t == nil {
		return nil
	}
	if why := l.mayDiscard(ctx, t, f); why != nil {
		return l.extra(ctx, t, why)
	}
	if err := l.giveUp(ctx, t); err != nil {
		return err
	}
	return l.rewind(ctx, writer)
}

// giveUp keeps the commits of a tail that is about to be removed.
func (l logs) giveUp(ctx context.Context, t *tail) error {
	log := l.s.o.Log.With("from", t.from, "to", t.to)
	if len(t.commits) == 0 {
		log.Info("rewinding to the writer's log; no client's commit is removed")
		return nil
	}
	ctx, cancel := withoutDeadline(ctx)
	defer cancel()
	path, err := l.keepTail(ctx, t)
	if err != nil {
		return fmt.Errorf("it has %d commits that the writer lacks, and isn't rewound until they can be kept beside the data: %w", len(t.commits), err)
	}
	log.Warn("rewinding to the writer's log; the commits that it lacks are kept", "commits", len(t.commits), "kept", path)
	return nil
}
