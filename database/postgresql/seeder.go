package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/basebackup"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// seeder sends base backups, and replaces the data with one or with the operator's backup.
type seeder struct {
	pg      *instance
	conns   *connections
	probe   *probe
	process *process
}

func (s *seeder) Send(ctx context.Context, to io.Writer) error {
	c, err := s.conns.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	h, err := c.header(ctx)
	if err != nil {
		return err
	}
	// The WAL that is written during the backup is sent last. This slot retains it while the
	// connection lasts.
	slot := "solevip_copy_" + strconv.Itoa(int(c.Conn().PID()))
	if err := c.Do(ctx, "SELECT pg_create_physical_replication_slot("+pgsql.Quote(slot)+", true, true)"); err != nil {
		return err
	}
	s.pg.exchange().ShareLostAndFound()
	if err := h.Write(to); err != nil {
		return err
	}
	failpoint.Reach("postgresql.send.header-sent")
	config, err := s.pg.endpoint().ReplicationConfig()
	if err != nil {
		return err
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err == nil {
		defer conn.Conn().Close()
		err = basebackup.Send(ctx, conn, h, to)
	}
	if err != nil {
		return fmt.Errorf("take the base backup: %w", err)
	}
	return nil
}

// header says how large the server's data are, and where.
func (c *session) header(ctx context.Context) (h basebackup.Header, err error) {
	all, err := c.All(ctx, `SELECT current_setting('server_version_num')::int / 10000 AS version, (SELECT sum(pg_database_size(oid)) FROM pg_database) AS bytes;
		SELECT oid, spcname, pg_tablespace_location(oid) AS dir, pg_tablespace_size(oid) AS bytes FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')`)
	if err != nil {
		return h, err
	}
	h.Version, h.Spaces = all[0][0]["version"], spacesIn(all[1])
	h.Bytes, _ = strconv.ParseUint(all[0][0]["bytes"], 10, 64)
	return h, nil
}

func spacesIn(rows []pgsql.Row) (all []local.Space) {
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		all = append(all, local.Space{ID: r["oid"], Name: r["spcname"], Dir: r["dir"], Bytes: bytes})
	}
	return all
}

func (s *seeder) CheckReplace(context.Context) (string, error) {
	return s.pg.o.Data, s.pg.data().Owner().Check()
}

func (s *seeder) Received() uint64 { return s.pg.exchange().Received() }

func (s *seeder) Replace(ctx context.Context, from io.Reader) error {
	return s.replaceWith(ctx, func() error { return basebackup.Unpack(ctx, s.pg.exchange(), from) }, func(ctx context.Context) error {
		failpoint.Reach("postgresql.rebuild.noted")
		err := s.pg.autoconf().Configure(autoconf.Set("primary_conninfo", ""))
		if err == nil {
			err = s.process.recover(ctx)
		}
		if err != nil {
			return fmt.Errorf("the server doesn't start with the base backup, so the old data were restored: %w", err)
		}
		return nil
	})
}

// replaceWith replaces the data with what fill has received. The old data come back if start fails.
func (s *seeder) replaceWith(ctx context.Context, fill func() error, start func(context.Context) error) error {
	swap := s.pg.exchangeWithLogs(ctx)
	swap.Automatic = runner.AutomaticToken(ctx)
	if s.pg.runs() && s.probe.awaitUp(ctx).Writable {
		return errors.New("this server is writable, so its data aren't replaced")
	}
	if err := swap.Begin(); err != nil {
		return err
	}
	if err := fill(); err != nil {
		return errors.Join(err, swap.Discard())
	}
	failpoint.Reach("postgresql.rebuild.received")
	ctx, finished := local.Finishing(ctx)
	defer finished()
	if err := s.prepareExchange(ctx, swap); err != nil {
		return errors.Join(err, swap.Discard())
	}
	failpoint.Reach("postgresql.rebuild.stopped")
	if err := swap.Do(); err != nil {
		return errors.Join(err, swap.Undo())
	}
	failpoint.Reach("postgresql.rebuild.exchanged")
	ruined := s.pg.data().RewindUnfinished()
	err := errors.Join(s.pg.data().RemoveRewindDir(), s.pg.data().NewIncarnation(), s.pg.clearTarget(ctx))
	if err == nil {
		err = start(ctx)
	}
	if err == nil {
		gauge.Wait(ctx, "moving the old data aside")
		if err := cmp.Or(swap.Forget(), swap.MoveKeptOut()); err != nil {
			s.pg.o.Log.Warn("the old data stay inside the data directory", "err", err)
		}
		return nil
	}
	gauge.Wait(ctx, "the rebuild did not finish; putting the previous data directory back")
	return errors.Join(err, s.rollBack(context.WithoutCancel(ctx), swap, ruined))
}

// prepareExchange stops the server, and copies its configuration files to the new data.
func (s *seeder) prepareExchange(ctx context.Context, swap local.Exchange) error {
	gauge.Wait(ctx, "syncing the base backup to disk")
	if err := swap.Sync(); err != nil {
		return err
	}
	gauge.Wait(ctx, "stopping the server and replacing its data directory")
	if !s.isEmpty(ctx) {
		if err := swap.KeepOld(); err != nil {
			return err
		}
	}
	if swap.Automatic != "" { // only a requested rebuild overrides an operator's stop
		if err := unit.Named(s.pg.o.Unit).MayStart(); err != nil {
			return err
		}
	}
	if s.pg.runs() {
		if err := runner.AnnounceStop(ctx); err != nil {
			return err
		}
		if err := s.process.Shutdown(ctx); err != nil {
			return err
		}
	}
	if s.pg.data().RewindUnfinished() { // an interrupted rewind left the server's own settings beside the data
		if err := swap.RestoreOwn(s.pg.data().RewindDir()); err != nil {
			return err
		}
	}
	if err := unit.Named(s.pg.o.Unit).ForgetStop(); err != nil { // a requested rebuild starts a stopped server
		return err
	}
	return swap.AdoptSynced()
}

// rollBack brings the old data back. The keeper waits for a start that takes longer.
func (s *seeder) rollBack(ctx context.Context, swap local.Exchange, ruined bool) error {
	const within = 30 * time.Second
	killing, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := s.process.Kill(killing); err != nil {
		return err
	}
	if ruined && !s.pg.data().RewindUnfinished() { // the mark comes back before the data that need it
		if err := swap.SaveOwn(s.pg.data().RewindDir()); err != nil {
			return err
		}
	}
	if err := swap.Undo(); err != nil || ruined {
		return err
	} else if _, err := os.Lstat(s.pg.data().Path("PG_VERSION")); err != nil {
		return nil
	}
	ctx, cancel = context.WithTimeout(ctx, within)
	defer cancel()
	return s.process.Start(ctx, database.Replica) // without its source a delayed standby would apply all at once
}

// countUserObjects counts what users made: other databases, and objects in this one. The server
// gives those the numbers from 16384 on.
const countUserObjects = `SELECT (SELECT count(*) FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1'))
	+ (SELECT count(*) FROM pg_class WHERE oid >= 16384 AND relnamespace::regnamespace::text NOT IN ('solevip', 'pg_toast'))
	+ (SELECT count(*) FROM pg_proc WHERE oid >= 16384)
	+ (SELECT count(*) FROM pg_largeobject_metadata) AS n`

// isEmpty reports whether the server says that it has no data of users.
func (s *seeder) isEmpty(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, name := range []string{"postgres", "template1"} {
		if rows, err := s.conns.rowsIn(ctx, name, countUserObjects); err != nil || len(rows) != 1 || rows[0]["n"] != "0" {
			return false
		}
	}
	return true
}

// ReadNote implements [database.Seeder].
func (s *seeder) ReadNote(context.Context) ([]byte, error) { return local.ReadFindings(s.pg.o.Data) }

// WriteNote implements [database.Seeder].
func (s *seeder) WriteNote(_ context.Context, text []byte) error {
	return local.WriteFindings(s.pg.o.Data, text)
}

// IsTail is false, because Follow removes a tail by a rewind.
func (*seeder) IsTail(database.Errant, string) bool { return false }

// Renew is never needed, because IsTail accepts no tail.
func (*seeder) Renew(context.Context, io.Reader, database.Errant, string) error {
	return errors.ErrUnsupported
}

// MarkGap does nothing, because the log can't be switched off.
func (*seeder) MarkGap(context.Context, string) error { return nil }

// Trim does nothing, because Follow removes unacknowledged commits by a rewind.
func (*seeder) Trim(context.Context, string) error { return nil }

// ReadRemovals lists the transactions that solevip has removed.
func (s *seeder) ReadRemovals() ([]string, error) { return local.ReadRemovals(s.pg.o.Data) }

// AddRemoval adds to that list.
func (s *seeder) AddRemoval(positions string) { local.AddRemoval(s.pg.o.Log, s.pg.o.Data, positions) }
