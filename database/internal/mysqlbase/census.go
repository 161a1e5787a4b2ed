package mysqlbase

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlcensus"
)

// Census implements [database.Probe].
func (h *Host) Census(ctx context.Context, withCounters bool) (dbstate.Census, error) {
	c, err := h.Watch(ctx)
	if err != nil {
		return dbstate.Census{}, err
	}
	defer c.Close()
	return mysqlcensus.Take(ctx, c, h.watcher.IsMariaDB, withCounters)
}
