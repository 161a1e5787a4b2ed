package database

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database/verify"
)

// Verify compares this replica's data with the primary's, for an operator.
func (k *Keeper) Verify(context.Context, verify.Request, func(verify.Progress)) (verify.Result, error) {
	return verify.Result{}, errors.ErrUnsupported
}
