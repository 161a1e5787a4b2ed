package mariadb

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Listening reads the setting. MariaDB binds with IP_FREEBIND.
func (in *installer) Listening(ctx context.Context) (database.Listening, error) {
	l, err := in.host.Listening(ctx, in.optionFile.path())
	l.BindsAny = true
	return l, err
}

// PlanListening writes a list. bind_address takes a list since 10.11.
func (in *installer) PlanListening(ctx context.Context, addresses []string) ([]database.Step, error) {
	f, err := in.db.readFacts(ctx)
	if err != nil {
		return nil, err
	}
	var major, minor int
	fmt.Sscanf(f.set["version"], "%d.%d", &major, &minor)
	if major == 10 && minor < 11 {
		return nil, database.ErrNoList
	}
	return mysqlbase.WriteAddresses(in.optionFile.path(), addresses)
}
