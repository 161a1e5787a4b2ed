package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/basebackup"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/restored"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/internal/text/mask"
	"github.com/solevip/solevip/proc"
)

// exchange keeps the server's own settings, and its log and its tablespaces on the disks where they are.
func (s *Server) exchange() local.Exchange {
	return local.Exchange{Data: s.o.Data, Vital: "global", Own: own, Linked: "pg_wal", Spaces: "pg_tblspc", OnTrial: s.onTrial.Load()}
}

// Send implements [database.Server].
func (s *Server) Send(ctx context.Context, to io.Writer) error {
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	h, err := c.header(ctx)
	if err != nil {
		return err
	}
	// The log that is written meanwhile comes last. This keeps it, as long as this connection
	// lasts.
	slot := "solevip_copy_" + strconv.Itoa(int(c.Conn().PID()))
	if err := c.Do(ctx, "SELECT pg_create_physical_replication_slot("+pgsql.Quote(slot)+", true, true)"); err != nil {
		return err
	}
	s.exchange().ShareLostAndFound()
	if err := h.Write(to); err != nil {
		return err
	}
	if len(h.Spaces) > 0 {
		return s.sendSpaces(ctx, h.Version, to)
	}
	out := &local.Framed{To: to}
	command := s.programs.Command("pg_basebackup", out, "--pgdata=-", "--format=tar", "--wal-method=fetch", "--checkpoint=fast", "--no-password",
		"--host="+s.o.Socket, fmt.Sprintf("--port=%d", s.o.Port), "--username="+s.o.User)
	if s.o.Password != "" {
		command.Env = append(command.Env, "PGPASSWORD="+s.o.Password)
	}
	result, err := proc.Run(ctx, command)
	switch {
	case out.Err != nil:
		return fmt.Errorf("send the base backup: %w", out.Err)
	case err != nil:
		return fmt.Errorf("take the base backup: %w", err)
	case result.Code != 0:
		return fmt.Errorf("take the base backup: pg_basebackup ended with status %d: %s", result.Code, mask.Secrets(result.LastLine(), []string{s.o.Password}))
	}
	return out.Close()
}

func (s *Server) sendSpaces(ctx context.Context, version string, to io.Writer) error {
	config, err := s.endpoint().ReplicationConfig()
	if err != nil {
		return err
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err == nil {
		defer conn.Conn().Close()
		err = basebackup.Send(ctx, conn, version, to)
	}
	if err != nil {
		return fmt.Errorf("take the base backup: %w", err)
	}
	return nil
}

// CheckReplace implements [database.ReplaceChecker].
func (s *Server) CheckReplace(context.Context) (string, error) { return s.o.Data, nil }

// Replace implements [database.Server].
func (s *Server) Replace(ctx context.Context, from io.Reader) error {
	return s.replace(ctx, func() error { return basebackup.Unpack(ctx, s.exchange(), from) }, func(ctx context.Context) error {
		err := s.autoconf().Configure(autoconf.Set("primary_conninfo", ""))
		if err == nil {
			err = s.recover(ctx)
		}
		if err != nil {
			return fmt.Errorf("the server doesn't start with the base backup, so the old data were restored: %w", err)
		}
		return nil
	})
}

// replace puts what fill has received in the place of the data. The old ones come back if start fails.
func (s *Server) replace(ctx context.Context, fill func() error, start func(context.Context) error) error {
	swap := s.exchange()
	if s.runs() && database.AwaitAnswer(ctx, s).Writable {
		return errors.New("this server is writable, so its data aren't replaced")
	}
	if err := swap.Begin(); err != nil {
		return err
	}
	if err := fill(); err != nil {
		return errors.Join(err, swap.Discard())
	}
	ctx, finished := local.Finishing(ctx)
	defer finished()
	if err := s.stepAside(ctx, swap); err != nil {
		return errors.Join(err, swap.Discard())
	}
	if err := swap.Do(); err != nil {
		return errors.Join(err, swap.Undo())
	}
	ruined := s.data().RewindUnfinished()
	err := errors.Join(os.RemoveAll(s.data().RewindDir()), s.data().NewIncarnation())
	if err == nil {
		err = start(ctx)
	}
	if err == nil {
		gauge.Wait(ctx, "moving the old data aside")
		if err := cmp.Or(swap.Forget(), swap.MoveKeptOut()); err != nil {
			s.o.Log.Warn("the old data stay inside the data directory", "err", err)
		}
		return nil
	}
	gauge.Wait(ctx, "the rebuild did not finish; putting the previous data directory back")
	return errors.Join(err, s.takeBack(context.WithoutCancel(ctx), swap, ruined))
}

// stepAside stops the server, and gives its own files to the new data.
func (s *Server) stepAside(ctx context.Context, swap local.Exchange) error {
	gauge.Wait(ctx, "syncing the base backup to disk")
	if err := swap.Claim(); err != nil {
		return err
	}
	gauge.Wait(ctx, "stopping the server and replacing its data directory")
	if !s.isEmpty(ctx) {
		if err := swap.KeepOld(); err != nil {
			return err
		}
	}
	if s.runs() {
		if err := s.stop(ctx); err != nil {
			return err
		}
	}
	if s.data().RewindUnfinished() { // a rewind that broke off left the server's own settings beside the data
		if err := swap.RestoreOwn(s.data().RewindDir()); err != nil {
			return err
		}
	}
	if err := unit.Named(s.o.Unit).ForgetStop(); err != nil { // the order for a copy starts a stopped server
		return err
	}
	return swap.Adopt()
}

// takeBack brings the old data back. The keeper waits for a start that takes longer.
func (s *Server) takeBack(ctx context.Context, swap local.Exchange, ruined bool) error {
	const within = 30 * time.Second
	killing, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := s.Kill(killing); err != nil {
		return err
	}
	if err := swap.Undo(); err != nil {
		return err
	} else if ruined {
		return swap.SaveOwn(s.data().RewindDir())
	} else if !install.HasData(s.o.Data) {
		return nil
	}
	ctx, cancel = context.WithTimeout(ctx, within)
	defer cancel()
	return s.Start(ctx, database.Replica) // without its source a delayed standby would apply all at once
}

// recover starts the server with data that have just come. Its work on the disks counts as an advance.
func (s *Server) recover(ctx context.Context) error {
	gauge.Work(ctx, "the rebuilt server is starting and replaying WAL")
	defer gauge.Watch(ctx, s.diskWork)()
	return s.Start(ctx, database.Replica)
}

func (s *Server) diskWork() uint64 {
	var ids []int
	for _, p := range s.processes() {
		ids = append(ids, p.ID)
	}
	return gauge.DiskWork(ids...)
}

// Restore implements [database.Restorer].
func (s *Server) Restore(ctx context.Context, b database.Backup) error {
	var o lineage
	var found restored.Backup
	fill := func() (err error) {
		if err := b.Describe(ctx, &o); err != nil {
			return err
		}
		if err := o.Fits(s.o.Data); err != nil {
			return err
		}
		if err := backup.Fill(ctx, b, s.exchange(), o.Layout()); err != nil {
			return err
		}
		if err := b.Describe(ctx, &o); err != nil { // the old server runs on if the writer is gone by now
			return err
		}
		_, _ = s.Settings(ctx) // it notes where the settings are, which the backup won't say
		found, err = restored.Ready(s.exchange(), o.Version, o.Spaces)
		if found.System != 0 {
			return cmp.Or(o.admits(found), err)
		}
		return err
	}
	return s.replace(ctx, fill, func(context.Context) error { return s.try(ctx, b, o, found) })
}

// try has a backup catch up, from the archive and from the writer.
func (s *Server) try(ctx context.Context, b database.Backup, o lineage, found restored.Backup) error {
	s.onTrial.Store(true)
	defer s.onTrial.Store(false)
	var source string // other data are compared with the writer first: a stream would overwrite their log
	if found.Checkpoint != "" {
		source = conninfo(b.Writer, standbys.ReplicaPrefix+s.data().Note().Life) + s.tlsWords()
	}
	err := errors.Join(s.autoconf().BlockArchive(false), s.data().WritePassword(o.Password),
		s.autoconf().Configure(autoconf.Set("primary_slot_name", ""), autoconf.Set("synchronous_standby_names", ""), autoconf.Set("primary_conninfo", source)))
	command, unknown := s.programs.Setting(ctx, "restore_command")
	borrows := unknown == nil && strings.TrimSpace(command) == "" && found.RestoreCommand != ""
	if borrows {
		command = found.RestoreCommand
		err = errors.Join(err, s.autoconf().Configure(autoconf.Set("restore_command", command)))
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if unknown == nil {
		defer gauge.Watch(ctx, s.watchAge(ctx, b, strings.TrimSpace(command), cancel))()
	}
	if err := s.recover(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("the server doesn't start with the backup: %w", err))
	}
	// The control file has identified the database. A backup from before db init gets its heartbeat from the log.
	if err = b.Identify(ctx); err == nil || errors.Is(err, database.ErrOtherDatabase) {
		err = s.withoutDelay(ctx, b.CatchUp)
	}
	if err == nil && borrows {
		err = s.with(func(c *session, ctx context.Context) error {
			return c.Reload(ctx, "ALTER SYSTEM RESET restore_command")
		})(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// countUserObjects counts what users made: other databases, and objects in this one. The server gives
// those the numbers from 16384 on.
const countUserObjects = `SELECT (SELECT count(*) FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1'))
	+ (SELECT count(*) FROM pg_class WHERE oid >= 16384 AND relnamespace::regnamespace::text NOT IN ('solevip', 'pg_toast'))
	+ (SELECT count(*) FROM pg_proc WHERE oid >= 16384)
	+ (SELECT count(*) FROM pg_largeobject_metadata) AS n`

// isEmpty reports whether the server says that it has no data of users.
func (s *Server) isEmpty(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, name := range []string{"postgres", "template1"} {
		if rows, err := s.rowsIn(ctx, name, countUserObjects); err != nil || len(rows) != 1 || rows[0]["n"] != "0" {
			return false
		}
	}
	return true
}
