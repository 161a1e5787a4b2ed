package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/relay"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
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
	here, err := c.Row(ctx, system)
	if err != nil {
		return err
	}
	theirs, err := there.Row(ctx, system)
	switch {
	case err != nil:
		return err
	case theirs["standby"] != "f":
		return fmt.Errorf("%s has not been promoted yet; solevip retries until it is", writer.Node)
	case theirs["id"] != here["id"]:
		return &database.Extra{Positions: "all", Detail: "the system identifier differs from the primary's, so this server needs a rebuild: solevip db rebuild"}
	}
	if err := c.pauseArchive(ctx); err != nil {
		return err
	}
	f, err := c.settle(ctx, func(replstate.Facts) bool { return true })
	switch {
	case errors.Is(err, errRestoreHangs):
		if err := s.restartWithoutArchive(ctx); err != nil {
			return err
		}
		return s.agree(ctx, writer)
	case errors.Is(err, errDelayed):
		_, failed := slots.Claim(ctx, c, there, f) // the writer keeps the log meanwhile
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
	if t == nil || t.Known {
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
func (l logs) giveUp(ctx context.Context, t *waldump.Tail) error {
	log := l.s.o.Log.With("from", t.From, "to", t.To)
	if len(t.Commits) == 0 {
		log.Info("rewinding to the primary's timeline; no client commit is removed")
		return nil
	}
	ctx, cancel := gauge.Patient(ctx)
	defer cancel()
	path, err := l.salvage().Save(ctx, t)
	if err != nil {
		return fmt.Errorf("the server has %d errant transactions, and isn't rewound until they can be saved beside the data directory: %w", len(t.Commits), err)
	}
	log.Warn("rewinding to the primary's timeline; this removes commits that never reached the new primary, and a copy was saved for review", "commits", len(t.Commits), "kept", path)
	return nil
}

// checkpointTime bounds the waits for a checkpoint before a rewind. Nobody can see one advance.
const checkpointTime = time.Hour

// notedItsTimeline waits for the writer's first checkpoint on its timeline. Until then it looks to
// pg_rewind before version 16 as if nothing had parted.
func (c *session) notedItsTimeline(ctx context.Context, writer database.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, checkpointTime)
	defer cancel()
	gauge.Wait(ctx, "the rewind waits for a checkpoint on "+writer.Node)
	defer gauge.Work(ctx, "preparing for pg_rewind")
	return poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, `SELECT CASE WHEN current_setting('server_version_num')::int >= 160000 THEN true ELSE
			left(pg_walfile_name(pg_current_wal_lsn()), 8) = (SELECT lpad(upper(to_hex(timeline_id)), 8, '0') FROM pg_control_checkpoint()) END AS noted`)
		if err != nil || r["noted"] == "t" {
			return true, err
		}
		return false, fmt.Errorf("%s has not completed a checkpoint since its promotion", writer.Node)
	})
}

// stopAtItsEnd stops a standby. pg_rewind takes the end of its log from its control file, and a stop
// only records the true end there if it has no restartpoint left to make.
func (c *session) stopAtItsEnd(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkpointTime)
	defer cancel()
	gauge.Wait(ctx, "running a checkpoint before pg_rewind")
	defer gauge.Work(ctx, "preparing for pg_rewind")
	if err := c.Do(ctx, "CHECKPOINT"); err != nil {
		return err
	}
	return c.s.stop(ctx)
}

// relay is pg_rewind's way to the writer.
func (s *Server) relay(ctx context.Context, password string, writer database.Peer) (*relay.Relay, error) {
	return relay.Open(ctx, s.uid, func(ctx context.Context) (*kept.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, kept.LoginTime)
		defer cancel()
		there, err := s.login(ctx, password, writer)
		if err != nil {
			return nil, fmt.Errorf("the database server on %s (%s): %w", writer.Node, writer.Address, err)
		}
		return there.Conn(), nil
	})
}
