package mysql

import (
	"context"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Settings implements [database.Configurable]. A number that was set with SET PERSIST_ONLY is
// pending. Other values have several spellings, so they can't be compared with the running ones.
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	all, err := s.host.Settings(ctx, "SELECT 1 FROM performance_schema.tls_channel_status WHERE channel = 'mysql_main' AND property = 'Enabled' AND value = 'Yes'")
	if err != nil {
		return nil, err
	}
	c, err := s.host.Watch(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	persisted, err := c.Pairs(ctx, "SELECT variable_name AS name, variable_value AS value FROM performance_schema.persisted_variables")
	for i, set := range all {
		now, err1 := strconv.ParseUint(set.Value, 10, 64)
		next, err2 := strconv.ParseUint(persisted[set.Name], 10, 64)
		if err1 == nil && err2 == nil && now != next {
			all[i].Pending, all[i].Next = true, persisted[set.Name]
		}
	}
	return all, err
}

// PlanAdoption implements [database.Configurable]. A copy keeps this server's persisted settings.
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	can, manual, err := s.host.Adoptable(ctx, wanted)
	return database.Adoption{Steps: s.statements(mysqlbase.Assignments("PERSIST", can)), Manual: manual}, err
}
