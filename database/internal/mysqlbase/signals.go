package mysqlbase

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
)

// Signals implements [database.Verifier].
func (s Shared) Signals(context.Context, string) (dbstate.Signals, error) {
	return dbstate.Signals{}, nil
}
