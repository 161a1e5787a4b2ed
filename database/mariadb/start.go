package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/tool"
)

// options are those with which a server starts closed: read_only, without the events that could
// write past that, and with what becomes of transactions that the engine hasn't committed
// (MDEV-33465). Where another server is the writer, this one removes them, and fetches those that
// the writer has (refetch.go). A server that stays the writer must keep them: to use their numbers
// again would break its replicas.
func options(role database.Role) []string {
	as := "MASTER"
	if role == database.Replica {
		as = "SLAVE"
	}
	return []string{"--read-only=ON", "--event-scheduler=OFF", "--init-rpl-role=" + as}
}

// Environment is the line of the environment file with which the server's unit starts it in a role.
func (*Server) Environment(role database.Role) string {
	return `MYSQLD_OPTS="` + strings.Join(options(role), " ") + `"` + "\n"
}

// Start implements [database.Server].
func (s *Server) Start(ctx context.Context, role database.Role) error {
	if p := s.host.Find(); p == (process{}) {
		if err := s.exchange().Mend(); err != nil {
			return fmt.Errorf("restore the old data directory after an interrupted rebuild: %w", err)
		}
		if err := s.launchAs(ctx, role); err != nil {
			return err
		}
	}
	return mysqlbase.Until(ctx, func() (bool, error) {
		brief, cancel := mysqlbase.Soon(ctx, time.Second) // the login goes on for the next attempt
		defer cancel()
		c, err := s.session(brief)
		switch {
		case err != nil && s.host.Gone(): // it was found in its shutdown
			return true, errors.New("the database server exited; see its error log")
		case err != nil:
			return mysqlbase.Rejected(err), err
		}
		defer c.Close()
		err = s.settle(ctx, c)
		return !mysqlbase.Is(err, mysqlbase.ErrLockWait), err // a backup may have begun already
	})
}

// launchAs starts the server in a role if it can. As a replica it refuses to remove a change of a
// table (10.11, 11.8). With everything, it starts; Follow then says what is extra. That costs a new
// copy, so it isn't tried when the disk may be the cause.
func (s *Server) launchAs(ctx context.Context, role database.Role) error {
	before := s.diskFault(ctx)
	err := s.launch(ctx, role)
	if err == nil || role != database.Replica || ctx.Err() != nil || !s.wasAsked() {
		return err
	}
	if fault := cmp.Or(before, s.diskFault(ctx)); fault != nil {
		return fmt.Errorf("%w; %w", err, fault)
	}
	s.o.Log.Warn("the database server failed to start as a replica; retrying without truncating its binary log", "err", err)
	return s.launchWhole(ctx)
}

// launch starts the server, and returns when it answers, or has ended.
func (s *Server) launch(ctx context.Context, role database.Role) error {
	if s.o.Control != "" {
		if trimmed := s.trimmed.Swap(false); role == database.Replica && !trimmed { // a unit does it in db role
			defer s.trimmed.Store(false)
			if err := s.Trim(ctx, ""); err != nil {
				return err
			}
		}
		if err := tool.Control(ctx, s.o.Control, append([]string{"start"}, options(role)...)...); err != nil {
			return err
		}
		return s.host.ComesUp(ctx)
	}
	if err := os.MkdirAll(filepath.Dir(s.o.RoleFile), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(s.o.RoleFile, []byte(s.Environment(role)), 0o644); err != nil {
		return err
	}
	return s.host.StartUnit(ctx)
}

// wasAsked reports whether a start that failed got as far as the server. The unit leaves the role
// file empty when the daemon names no role, and an operator may have stopped the unit meanwhile.
func (s *Server) wasAsked() bool {
	role, _ := os.ReadFile(s.o.RoleFile)
	return s.o.Control != "" || len(role) > 0 && !s.Stopped().Ordered
}

// launchWhole starts the server with all that it has, whatever the ledger says to its unit.
func (s *Server) launchWhole(ctx context.Context) error {
	if s.o.Control == "" {
		if err := os.WriteFile(s.keepFile(), []byte(s.Environment(database.Writer)), 0o644); err != nil {
			return err
		}
		defer os.Remove(s.keepFile())
	}
	return s.launch(ctx, database.Writer)
}

// keepFile is taken by the unit once instead of the ledger's answer.
func (s *Server) keepFile() string { return s.o.RoleFile + ".keep" }
