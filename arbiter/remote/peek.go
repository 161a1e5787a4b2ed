package remote

import (
	"context"
	"errors"
	"strings"

	"github.com/solevip/solevip/arbiter"
)

// Peek reads the ledger without taking part in it. It writes nothing to the state directory, and
// doesn't compare the ledger with what the node remembers.
func Peek(ctx context.Context, o Options) (arbiter.Record, error) {
	o.Dir = noMemory
	l, err := Open(o)
	if err != nil {
		return arbiter.Record{}, err
	}
	defer l.Close()
	r, err := l.Read(ctx)
	if s := l.Status(); err != nil && s.Problem != "" {
		err = errors.New(strings.Join(append(s.Warnings, s.Problem), "; "))
	}
	return r, err
}
