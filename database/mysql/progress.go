package mysql

import (
	"context"

	"github.com/solevip/solevip/database"
)

// Progress implements [database.Meter].
func (s *Server) Progress(ctx context.Context) (database.Progress, error) {
	return s.host.Progress(ctx, "Rpl_semi_sync_source_")
}
