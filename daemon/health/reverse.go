package health

import (
	"context"
	"errors"
	"fmt"
)

// No is a probe's answer that it isn't so, as opposed to one that couldn't be found out.
type No struct{ text string }

func (n No) Error() string { return n.text }

func no(format string, args ...any) error { return No{fmt.Sprintf(format, args...)} }

// Reversed is good where its probe says no, and bad where it says that all is well. What can't be found out, because
// a program can't be run or doesn't end in time, is bad both ways.
type Reversed struct{ Of Probe }

func (r Reversed) Probe(ctx context.Context) error {
	err := r.Of.Probe(ctx)
	switch {
	case err == nil:
		return errors.New("the probe succeeded, which counts as a failure with reverse: true")
	case errors.As(err, &No{}):
		return nil
	}
	return err
}
