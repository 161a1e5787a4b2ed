package mysql

import (
	"context"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// settings reports a number that was set with SET PERSIST_ONLY as pending. Other values have
// several spellings, so they can't be compared with the running ones.
func (i *installer) settings(ctx context.Context) ([]database.Setting, error) {
	all, err := i.host.Settings(ctx, "SELECT 1 FROM performance_schema.tls_channel_status WHERE channel = 'mysql_main' AND property = 'Enabled' AND value = 'Yes'")
	if err != nil {
		return nil, err
	}
	c, err := i.host.Watch(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	persisted, err := session{c}.persisted(ctx)
	for n, set := range all {
		now, err1 := strconv.ParseUint(set.Value, 10, 64)
		next, err2 := strconv.ParseUint(persisted[set.Name], 10, 64)
		if err1 == nil && err2 == nil && now != next {
			all[n].Pending, all[n].Next = true, persisted[set.Name]
		}
	}
	return all, err
}

// planAdoption persists the settings, because a rebuild keeps this server's persisted settings.
func (i *installer) planAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	can, manual, err := i.host.Adoptable(ctx, wanted)
	return database.Adoption{Steps: i.statements(mysqlbase.Assignments("PERSIST", can)), Manual: manual}, err
}
