package mysql

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/tool"
)

// Environment is empty: the server starts alike in every role, with the settings that it persisted.
func (*Server) Environment(database.Role) string { return "" }

// Start implements [database.Server].
func (s *Server) Start(ctx context.Context, _ database.Role) error {
	if s.host.Gone() {
		if err := s.launch(ctx); err != nil {
			return err
		}
	}
	err := mysqlbase.Until(ctx, func() (bool, error) {
		_, err := s.variables(ctx)
		if err != nil && s.host.Gone() {
			return true, errors.New("the database server exited; see its error log")
		}
		return err == nil || mysqlbase.Rejected(err), err
	})
	if err != nil {
		return err
	}
	return s.forgetOld()
}

func (s *Server) launch(ctx context.Context) error {
	if err := s.exchange().Mend(); err != nil {
		return fmt.Errorf("restore the old data directory after an interrupted rebuild: %w", err)
	}
	if err := s.matchLogs(); err != nil {
		return err
	}
	if s.o.Control == "" {
		return s.host.StartUnit(ctx)
	}
	if err := tool.Control(ctx, s.o.Control, "start", "--super-read-only=ON", "--skip-replica-start=ON"); err != nil {
		return err
	}
	return s.host.ComesUp(ctx)
}
