package mysql

import (
	"context"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/local"
)

const variablesQuery = "SELECT variable_name, '' AS value FROM performance_schema.variables_info"

func (i *installer) Settings(ctx context.Context) ([]database.Setting, error) {
	return i.host.Settings(ctx, variablesQuery+
		" WHERE variable_source <> 'COMPILED' UNION ALL SELECT * FROM performance_schema.persisted_variables")
}

// PlanAdoption persists the settings, because a rebuild keeps this server's persisted settings.
func (i *installer) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	can, manual, err := i.host.Adoptable(ctx, variablesQuery, wanted)
	if err != nil || len(can) == 0 {
		return database.Adoption{Manual: manual}, err
	}
	path, owner := filepath.Join(i.o.Data, persistedFile), local.OwnerOf(i.o.Data)
	var before []byte // it is read late, because earlier steps persist the read-only start
	steps := i.step(setup.CopyText(can, path), func(c session, ctx context.Context) error {
		before, _ = owner.ReadFile(path) // without it the step is not undone
		_, err := c.Adopt(ctx, "PERSIST", can, manual)
		return err
	})
	steps[0].Undo = i.host.IfItStaysDown(dataDir{i.o, i.host}.exchange(), func() error {
		if before == nil {
			return database.ErrStays
		}
		return owner.WriteFile(path, before)
	})
	return database.Adoption{Steps: steps, Manual: manual}, nil
}
