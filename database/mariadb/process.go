package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
)

// process starts and kills the server. It also trims the log, because a start may have to.
type process struct {
	o     *Options
	host  *mysqlbase.Host
	db    *connections
	data  *dataDir
	probe *probe

	trimmed atomic.Bool // trim has read the log since the last start
}

// options make the server start read-only, and without scheduled events, which could write anyway.
// They also decide about transactions that the engine hasn't committed (MDEV-33465). A replica
// truncates them, and fetches those that the primary has (recovery.go). A server that stays primary
// must keep them, because reusing their numbers would break its replicas.
//
// Replication stays stopped in both roles, because its start discards the relay log (replay.go).
func (ps *process) options(role database.Role) []string {
	as := "MASTER"
	if role == database.Replica {
		as = "SLAVE"
	}
	all := []string{"--read-only=ON", "--event-scheduler=OFF", "--skip-slave-start=ON", "--init-rpl-role=" + as}
	if ps.o.Unfenced { // its source may be a deposed primary
		all = append(all, "--rpl-semi-sync-slave-enabled=OFF")
	}
	return all
}

// Environment replaces the unit's own MYSQLD_OPTS, except for the options that locate the server.
func (ps *process) Environment(role database.Role) string {
	files, place := locate.Arguments(setsOptions.FindString(ps.host.Unit().Property(context.Background(), "Environment")))
	return `MYSQLD_OPTS="` + strings.Join(slices.Concat(files, place, ps.options(role)), " ") + `"` + "\n"
}

func (ps *process) Start(ctx context.Context, role database.Role) error {
	if p := ps.host.Find(); p == (local.Process{}) {
		if err := ps.data.exchange().Fix(); err != nil {
			return fmt.Errorf("restore the old data directory after an interrupted rebuild: %w", err)
		}
		if err := ps.launchAs(ctx, role); err != nil {
			return err
		}
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		brief, cancel := mysqlbase.Soon(ctx, time.Second) // the login goes on for the next attempt
		defer cancel()
		c, err := ps.db.session(brief)
		switch {
		case err != nil && ps.host.Gone(): // it was found in its shutdown
			return true, errors.New("the database server exited; see its error log")
		case err != nil:
			return mysqlbase.Rejected(err), err
		}
		defer c.Close()
		err = ps.data.finishSeeding(ctx, c)
		return !mysqlbase.Is(err, mysqlbase.ErrLockWait), err // a backup may have begun already
	})
}

// launchAs starts the server in a role if possible. As a replica it refuses to truncate DDL (10.11,
// 11.8). It does start untruncated, and follow then reports the errant transactions. That costs a
// rebuild, so it isn't tried if the disk may be the cause.
func (ps *process) launchAs(ctx context.Context, role database.Role) error {
	before := ps.diskFault(ctx)
	err := ps.launch(ctx, role)
	if err == nil || role != database.Replica || ctx.Err() != nil || errors.Is(err, mysqlbase.ErrSkipped) || !ps.reachedServer() {
		return err
	}
	if fault := cmp.Or(before, ps.diskFault(ctx)); fault != nil {
		return fmt.Errorf("%w; %w", err, fault)
	}
	ps.o.Log.Warn("the database server failed to start as a replica; retrying without truncating its binary log", "err", err)
	return ps.launchUntruncated(ctx)
}

// launch starts the server, and returns when it answers, or has ended.
func (ps *process) launch(ctx context.Context, role database.Role) error {
	if ps.o.Control != "" {
		if trimmed := ps.trimmed.Swap(false); role == database.Replica && !trimmed { // a unit does it in db role
			defer ps.trimmed.Store(false)
			if err := ps.Trim(ctx, ""); err != nil {
				return err
			}
		}
		return ps.host.Launch(ctx, ps.options(role)...)
	}
	if err := os.MkdirAll(filepath.Dir(ps.o.RoleFile), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(ps.o.RoleFile, []byte(ps.Environment(role)), 0o644); err != nil {
		return err
	}
	return ps.host.Launch(ctx)
}

// reachedServer reports whether a start that failed got as far as the server. The unit leaves the
// role file empty when the daemon names no role, and an operator may have stopped the unit
// meanwhile.
func (ps *process) reachedServer() bool {
	role, _ := os.ReadFile(ps.o.RoleFile)
	return ps.o.Control != "" || len(role) > 0 && !ps.host.Unit().Stopped().Ordered
}

// launchUntruncated starts the server with its whole log, whichever role the ledger gives its unit.
func (ps *process) launchUntruncated(ctx context.Context) error {
	if ps.o.Control == "" {
		if err := os.WriteFile(keepFile(ps.o), []byte(ps.Environment(database.Primary)), 0o644); err != nil {
			return err
		}
		defer os.Remove(keepFile(ps.o))
	}
	return ps.launch(ctx, database.Primary)
}

// keepFile is taken by the unit once instead of the ledger's answer.
func keepFile(o *Options) string { return o.RoleFile + ".keep" }

func (ps *process) TestDisks(ctx context.Context) error {
	return ps.host.TestDisks(ctx, ps.probe.lastSettings())
}

// diskFault fails if a disk is nearly full, or refuses writes.
func (ps *process) diskFault(ctx context.Context) error {
	if dir := ps.host.FullDisk(ps.probe.lastSettings()); dir != "" {
		return fmt.Errorf("the disk of %s is full", dir)
	}
	return ps.TestDisks(ctx)
}
