package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
)

// Origin is what a backup must fit, as the writer describes it.
type Origin struct {
	Bytes uint64 `json:"Bytes"` // about how large the data are
	// Has is what the writer's data hold, and Purged what its logs no longer have, in its words.
	Has    string `json:"Has"`
	Purged string `json:"Purged"`
	Gap    Gap    `json:"Gap"`
}

// Gap is the last one in the log that a server's data know of; zero if there was none.
type Gap struct {
	Name  string `json:"Name"`
	Until uint64 `json:"Until"` // the last heartbeat that may be from within it
}

// gapTable has one row. It is never logged, so only copies and backups bring it.
const gapTable = "solevip.gap"

// MarkGap implements [database.Seeder].
func (rb *Rebuilder) MarkGap(ctx context.Context, name string) error {
	rb.unmarked.Store(true)
	heartbeat, err := rb.host.LastHeartbeat(ctx)
	if err != nil {
		return err
	}
	c, err := rb.host.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Unlogged(ctx); err != nil {
		return err
	}
	write := func() error { return c.Exec(ctx, "REPLACE INTO "+gapTable+" VALUES (1, ?, ?)", name, heartbeat.Number) }
	if err = write(); Missing(err) {
		err = cmp.Or(c.Do(ctx, createSchema, "CREATE TABLE IF NOT EXISTS "+gapTable+` (id TINYINT UNSIGNED PRIMARY KEY,
			name VARCHAR(32) CHARACTER SET ascii NOT NULL, number BIGINT UNSIGNED NOT NULL) ENGINE = InnoDB`), write())
	}
	rb.unmarked.Store(err != nil)
	return err
}

func (rb *Rebuilder) lastGap(ctx context.Context) (g Gap, err error) {
	rows, err := rb.host.rows(ctx, "SELECT name, number FROM "+gapTable)
	if len(rows) == 0 {
		if Missing(err) {
			err = nil
		}
		return g, err
	}
	g.Name = rows[0]["name"]
	g.Until, err = strconv.ParseUint(rows[0]["number"], 10, 64)
	return g, err
}

// Describe does the work of [database.Driver.Describe].
func (rb *Rebuilder) Describe(ctx context.Context, has, purged string) (o Origin, err error) {
	if rb.unmarked.Load() {
		return o, errors.New("the primary's binary log is missing writes, and solevip has not recorded that gap yet")
	}
	o.Gap, err = rb.lastGap(ctx)
	o.Bytes, o.Has, o.Purged = SizeOf(rb.host.o.Data), has, purged
	return o, err
}

// OnTrial reports whether the server runs with a backup that isn't proved yet.
func (rb *Rebuilder) OnTrial() bool { return rb.onTrial.Load() }

// Restoring is what differs between the two servers in a restore.
type Restoring struct {
	// Ready makes a data directory of what the command left, without the identity of its source.
	Ready func(*os.Root, Origin) error
	// Compare fails unless the writer's log goes on from the running server's data.
	Compare func(context.Context, Origin) error
	// Stop ends replication.
	Stop func(context.Context) error
}

// Restore does the work of [database.Driver.Restore].
func (rb *Rebuilder) Restore(ctx context.Context, server database.Lifecycle, swap local.Exchange, b database.Backup, r Restoring) error {
	receive := func() error {
		var o Origin
		if err := b.Describe(ctx, &o); err != nil {
			return err
		}
		if err := backup.Fill(ctx, b, swap, local.Layout{Bytes: o.Bytes}); err != nil {
			return err
		}
		if err := b.Describe(ctx, &o); err != nil { // the old server runs on if the writer is gone by now
			return err
		}
		return swap.InFresh(func(dir *os.Root) error {
			if err := cmp.Or(backup.Need(dir, swap.Vital, rb.host.kind.Name), NeedWhole(dir)); err != nil {
				return err
			}
			return r.Ready(dir, o)
		})
	}
	err := rb.replace(ctx, server, swap, receive, func() error {
		rb.onTrial.Store(true)
		defer rb.onTrial.Store(false)
		if err := rb.startBackup(ctx, server); err != nil {
			return err
		}
		if err := rb.prove(ctx, b, r); err != nil {
			return err
		}
		if err := rb.catchUp(ctx, b, r); err != nil {
			var o Origin
			if b.Describe(ctx, &o) == nil { // the writer may have purged logs meanwhile
				return cmp.Or(r.Compare(ctx, o), err)
			}
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	ctx, finished := local.Finishing(ctx)
	defer finished()
	return server.Start(ctx, database.Replica) // it runs already; this ends the exchange
}

// catchUp gives the server another server_id meanwhile. A replica drops each transaction that has
// its own, and this node may have been the writer since the backup. A restart brings the id back
// too early, so the backup is then refused.
func (rb *Rebuilder) catchUp(ctx context.Context, b database.Backup, r Restoring) error {
	own, err := Once(ctx, rb.host.Session, "SELECT @@global.server_id AS id")
	if err != nil {
		return err
	}
	defer rb.host.Delay.Suspend()()
	for _, id := range []string{strconv.FormatUint(uint64(rand.Uint32()|1<<31), 10), own["id"]} {
		if err := r.Stop(ctx); err != nil {
			return err
		}
		if _, err := Once(ctx, rb.host.Session, "SET GLOBAL server_id = "+id); err != nil {
			return err
		}
		if err := b.CatchUp(ctx); err != nil {
			return err
		}
		if now, err := Once(ctx, rb.host.Session, "SELECT @@global.server_id AS id"); err != nil || now["id"] != id {
			return cmp.Or(err, errors.New("the server restarted while the backup was catching up, and may have skipped transactions"))
		}
	}
	return nil
}

// startBackup starts the server with the restored data, and explains a failure.
func (rb *Rebuilder) startBackup(ctx context.Context, server database.Lifecycle) error {
	switch err := server.Start(ctx, database.Replica); {
	case Rejected(err):
		return fmt.Errorf("%w, or has an earlier password: the restored server refuses the account %s", database.ErrOtherDatabase, rb.host.o.User)
	case err != nil:
		return cmp.Or(context.Cause(ctx), fmt.Errorf("the server doesn't start with the backup: %w", err))
	}
	return nil
}

// prove fails unless the running server has an earlier state of the writer's data, from which the
// writer's log leads to the present. The server doesn't follow yet.
func (rb *Rebuilder) prove(ctx context.Context, b database.Backup, r Restoring) error {
	if err := b.Identify(ctx); err != nil {
		return err
	}
	var o Origin
	heartbeat, err1 := rb.host.LastHeartbeat(ctx)
	gap, err2 := rb.lastGap(ctx)
	if err := cmp.Or(err1, err2, b.Describe(ctx, &o)); err != nil {
		return err
	}
	if gap.Name != o.Gap.Name || heartbeat.Number <= o.Gap.Until {
		return fmt.Errorf("%w: it predates a gap in the primary's binary log, a db accept-loss or a db detach, so it may be missing writes", database.ErrTooOld)
	}
	return r.Compare(ctx, o)
}

// ErrPurged is the reason for a backup that needs logs which the writer has deleted.
var ErrPurged = fmt.Errorf("%w: the primary has purged binary logs that the backup needs", database.ErrTooOld)

// Unprepared reports whether a directory is a backup whose tool has yet to apply its log.
func Unprepared(dir *os.Root) bool { return toolSays(dir, "*backup_checkpoints", unprepared.Match) }

// ErrPartial says that a backup was taken of some databases or tables only.
var ErrPartial = errors.New("the backup is partial: databases or tables are missing")

// NeedWhole refuses a backup whose tool has left databases or tables out. It would catch up for as
// long as nobody writes to them.
func NeedWhole(dir *os.Root) error {
	if toolSays(dir, "*backup_info", isPartial) {
		return ErrPartial
	}
	return nil
}

// isPartial excuses lost+found. The tool calls a backup without it partial, though it is no database.
func isPartial(note []byte) bool {
	return partial.Match(note) && (!lostAndFound.Match(note) || len(filter.FindAll(note, 2)) > 1)
}

// toolSays looks into the notes of mariadb-backup or xtrabackup, whose names differ by release.
func toolSays(dir *os.Root, pattern string, says func(note []byte) bool) bool {
	names, _ := fs.Glob(dir.FS(), pattern)
	return slices.ContainsFunc(names, func(name string) bool {
		text, _ := confine.ReadIn(dir, name)
		return says(text)
	})
}

var (
	unprepared   = regexp.MustCompile(`(?m)^backup_type = (full-backuped|incremental)`)
	partial      = regexp.MustCompile(`(?m)^partial = Y`)
	filter       = regexp.MustCompile(` --(databases|tables|include)`)
	lostAndFound = regexp.MustCompile(`(?m) --databases[-_]exclude[= ]lost\+found( --|$)`)
)
