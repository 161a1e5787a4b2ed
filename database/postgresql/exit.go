package postgresql

import (
	"context"

	"github.com/solevip/solevip/database/local"
)

// AwaitExit implements [database.ExitWatcher].
func (s *Server) AwaitExit(ctx context.Context) error { return local.ProcessOf(s.PID()).AwaitExit(ctx) }
