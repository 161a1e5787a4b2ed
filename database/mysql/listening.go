package mysql

import (
	"context"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Listening takes "::" for the wildcard of both families, as the server does.
func (i *installer) Listening(ctx context.Context) (database.Listening, error) {
	l, err := i.host.Listening(ctx, optionFile(i.o))
	for _, list := range [][]string{l.Running, l.Own} {
		if at := slices.Index(list, "::"); at >= 0 {
			list[at] = "*"
		}
	}
	return l, err
}

// PlanListening writes a list. The server refuses a wildcard in a list.
func (i *installer) PlanListening(_ context.Context, addresses []string) ([]database.Step, error) {
	if len(addresses) > 1 && (slices.Contains(addresses, "0.0.0.0") || slices.Contains(addresses, "::")) {
		return nil, database.ErrNoList
	}
	return mysqlbase.WriteAddresses(optionFile(i.o), addresses)
}
