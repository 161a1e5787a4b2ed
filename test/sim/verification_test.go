package sim

import (
	"context"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/verify"
)

func (d *statements) Signals(context.Context, string) (dbstate.Signals, error) {
	return dbstate.Signals{}, nil
}

func (d *statements) Source() verify.Source { return nil }
