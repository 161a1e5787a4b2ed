package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/basebackup"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/host/proc"
)

// lineage is what a backup must fit, as the primary describes it.
type lineage struct {
	basebackup.Header
	System   uint64       `json:"System"`
	Timeline wal.Timeline `json:"Timeline"`
	History  string       `json:"History"`
	Segment  wal.LSN      `json:"Segment"` // the size of a WAL segment
	// Oldest: from the file with this number on, the primary has all; older ones may linger.
	Oldest string `json:"Oldest"`
	// Password lets a backup stream before it is consistent. Only members can ask for it, and they
	// may take base backups anyway.
	Password string `json:"Password"`
}

func (s *seeder) Describe(ctx context.Context) (any, error) {
	c, err := s.conns.connect(ctx, "postgres")
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	r, err := c.Row(ctx, `SELECT id, convert_from(pg_read_binary_file('pg_wal/' || id || '.history', 0, 1 << 24, true), 'UTF8') AS history,
		(SELECT system_identifier FROM pg_control_system()) AS system, bytes_per_wal_segment AS segment,
		(SELECT max(number) FROM (SELECT number, n - lag(n) OVER (ORDER BY n) AS step
			FROM pg_ls_waldir(), right(name COLLATE "C", 16) AS number,
			LATERAL (SELECT CASE WHEN name ~ '^[0-9A-F]{24}$' THEN ('x' || left(number, 8))::bit(32)::bigint * (4294967296 / bytes_per_wal_segment)
				+ ('x' || right(number, 8))::bit(32)::bigint END AS n) AS counted
			WHERE n IS NOT NULL AND number <= right(newest, 16)) AS files WHERE step IS NULL OR step > 1) AS oldest
		FROM pg_control_init(), pg_walfile_name(pg_current_wal_lsn()) AS newest, left(newest, 8) AS id`)
	if err != nil {
		return nil, err
	}
	system, err1 := strconv.ParseInt(r["system"], 10, 64)
	segment, err2 := strconv.ParseUint(r["segment"], 10, 64)
	h, err3 := c.header(ctx)
	password, err4 := s.conns.readPassword(ctx, c)
	return lineage{h, uint64(system), wal.TimelineOf(r["id"]), r["history"], wal.LSN(segment), r["oldest"], password}, cmp.Or(err1, err2, err3, err4)
}

// admits fails unless a backup begins in the primary's timeline history. WAL replay proves the
// rest.
func (o lineage) admits(b basebackup.Backup) error {
	h, err := wal.ParseHistory(o.Timeline, o.History)
	begin, unlabelled := wal.ParseLSN(b.Checkpoint)
	switch {
	case b.System != o.System:
		return database.ErrOtherDatabase
	case err == nil && unlabelled == nil && !h.Reaches(wal.Timeline(b.Timeline), begin+1):
		return database.ErrNoAncestor
	}
	return err
}

// fileOf returns the name of a segment number in the primary's timeline history.
func (o lineage) fileOf(number string) string {
	n, _ := strconv.ParseUint(number, 16, 64)
	h, err := wal.ParseHistory(o.Timeline, o.History)
	if err != nil {
		return o.Timeline.String() + number
	}
	return h.SegmentFile(wal.LSN(n>>32<<32)+wal.LSN(uint32(n))*o.Segment, o.Segment)
}

func (s *seeder) Restore(ctx context.Context, b database.Backup) error {
	var o lineage
	var found basebackup.Backup
	fill := func() (err error) {
		if err := b.Describe(ctx, &o); err != nil {
			return err
		}
		if err := o.Fits(s.pg.o.Data); err != nil {
			return err
		}
		if err := backup.Fill(ctx, b, s.pg.exchange(), o.Layout()); err != nil {
			return err
		}
		if err := b.Describe(ctx, &o); err != nil { // the old server runs on if the primary is gone by now
			return err
		}
		_, _ = s.conns.readSettings(ctx) // records the configuration file's path, which the backup lacks
		found, err = basebackup.Ready(s.pg.exchange(), o.Version, o.Spaces)
		if found.System != 0 {
			return cmp.Or(o.admits(found), err)
		}
		return err
	}
	return s.replaceWith(ctx, fill, func(context.Context) error { return s.try(ctx, b, o, found) })
}

// try starts a backup, and lets it catch up from the archive and from the primary.
func (s *seeder) try(ctx context.Context, b database.Backup, o lineage, found basebackup.Backup) error {
	s.pg.onTrial.Store(true)
	defer s.pg.onTrial.Store(false)
	var source string // other data are compared with the primary first: a stream would overwrite their WAL
	if found.Checkpoint != "" {
		tls, err := s.conns.findReceiverTLS(ctx, o.Password, b.Primary.Address, peertls.Usual(s.conns.accounts.TLS()))
		if err != nil {
			return err
		}
		source = conninfo(b.Primary, standbys.ReplicaPrefix+s.pg.data().Note().RunID) + tls
	}
	err := errors.Join(s.pg.autoconf().BlockArchive(false), s.pg.data().WritePassword(o.Password),
		s.pg.autoconf().Configure(autoconf.Set("primary_slot_name", ""), autoconf.Set("synchronous_standby_names", ""), autoconf.Set("primary_conninfo", source)))
	command, unknown := s.pg.programs.Setting(ctx, "restore_command")
	borrows := unknown == nil && strings.TrimSpace(command) == "" && found.RestoreCommand != ""
	if borrows {
		command = found.RestoreCommand
		err = errors.Join(err, s.pg.autoconf().Configure(autoconf.Set("restore_command", command)))
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if unknown == nil {
		defer gauge.Watch(ctx, s.watchAge(ctx, b, strings.TrimSpace(command), cancel))()
	}
	if err := s.process.recover(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("the server doesn't start with the backup: %w", err))
	}
	// The control file has identified the database. A backup from before db init gets its heartbeat
	// from the WAL.
	if err = b.Identify(ctx); err == nil || errors.Is(err, database.ErrOtherDatabase) {
		err = s.withoutDelay(ctx, b.CatchUp)
	}
	if err == nil && borrows {
		err = s.conns.reloading("ALTER SYSTEM RESET restore_command")(ctx)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// withoutDelay suspends the apply delay, because only catching up completely proves a backup good.
func (s *seeder) withoutDelay(ctx context.Context, catchUp func(context.Context) error) error {
	f, err := s.conns.facts(ctx)
	if err == nil && f.Delayed() {
		err = s.conns.with((*session).suspendDelay)(ctx)
	}
	if err == nil {
		err = catchUp(ctx)
	}
	s.pg.onTrial.Store(false)
	return cmp.Or(err, s.conns.with((*session).restoreDelay)(ctx))
}

// lackingTime is how long recovery may wait for one segment before solevip searches for it.
const lackingTime = 3 * time.Second

// watchAge returns a progress counter for a backup's recovery. It calls fail when recovery waits
// for a segment that both the primary and the archive lack, because the server would wait forever.
func (s *seeder) watchAge(ctx context.Context, b database.Backup, command string, fail func(error)) func() uint64 {
	var number string
	var since time.Time
	return func() uint64 {
		var o lineage
		if now := basebackup.WaitsFor(s.pg.processes()); now != number || now == "" {
			number, since = now, time.Now()
		} else if time.Since(since) > lackingTime && b.Describe(ctx, &o) == nil && number < o.Oldest {
			if name := o.fileOf(number); !s.archiveHas(ctx, command, name) && basebackup.WaitsFor(s.pg.processes()) == number {
				fail(fmt.Errorf("%w: the primary no longer has the WAL file %s, and no restore_command finds it", database.ErrTooOld, name))
			}
			since = time.Now()
		}
		return s.pg.diskWork()
	}
}

// archiveHas runs a restore_command without the server, which may not answer yet.
func (s *seeder) archiveHas(ctx context.Context, command, name string) bool {
	const to = "pg_wal/solevip-probed"
	command = strings.NewReplacer("%%", "%", "%f", name, "%p", to, "%r", strings.Repeat("0", 24)).Replace(command)
	const script = `cd "$0" && sh -c "$1"; test -s ` + to + ` && rm ` + to
	env := proc.Env()
	if u, err := user.Lookup(s.pg.ownerName); err == nil {
		env = append(env, "HOME="+u.HomeDir)
	}
	r, err := proc.Run(ctx, proc.Command{Path: "/bin/sh", Args: []string{"-c", script, s.pg.o.Data, command}, Env: env, User: s.pg.owner, Quiet: true})
	return err != nil || r.Code == 0
}
