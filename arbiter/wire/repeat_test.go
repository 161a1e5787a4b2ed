package wire_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// TestRepeat answers a request with one error after another, then well.
func TestRepeat(t *testing.T) {
	lost := errors.New("connection lost")
	nothing := &wire.Error{Code: wire.Nothing, Text: "no leader"}
	unsent := fmt.Errorf("dial: %w", wire.ErrUnsent)
	denied := &wire.Error{Code: wire.Denied, Text: "not you"}
	const (
		agreed  = iota
		without // any effect, certainly
		unknown
	)
	for _, tt := range []struct {
		name     string
		harmless bool
		answers  []error
		want     int
		tries    int
	}{
		{"an answer is taken", false, nil, agreed, 1},
		{"what had no effect is tried again", false, []error{nothing, unsent}, agreed, 3},
		{"a lost answer isn't asked for again", false, []error{nothing, lost}, unknown, 2},
		{"unless that does no harm", true, []error{lost, lost}, agreed, 3},
		{"who is denied stops", true, []error{denied}, without, 1},
		{"time runs out without effect", false, []error{99: nothing}, without, 0},
		{"time runs out with a lost answer", true, []error{lost, 99: nothing}, unknown, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				tries := 0
				ask := func(context.Context) (wire.Agreed, error) {
					tries++
					if tries > len(tt.answers) {
						return wire.Agreed{Record: arbiter.Record{Index: 8}}, nil
					}
					if err := tt.answers[tries-1]; err != nil {
						return wire.Agreed{}, err
					}
					return wire.Agreed{}, nothing
				}
				a, err := wire.Repeat(ctx, tt.harmless, func() (wire.Try, error) {
					return wire.Try{Ask: ask, Reign: t.Context(), Heartbeat: 500 * time.Millisecond}, nil
				})
				got := unknown
				switch {
				case err == nil && a.Record.Index == 8:
					got = agreed
				case errors.Is(err, arbiter.ErrNotProposed):
					got = without
				}
				if got != tt.want || tt.tries > 0 && tries != tt.tries {
					t.Errorf("outcome %d after %d tries (%v); want %d after %d", got, tries, err, tt.want, tt.tries)
				}
				if wire.Refused(err) != errors.Is(err, denied) {
					t.Errorf("Refused(%v) is %v", err, wire.Refused(err))
				}
			})
		})
	}
}

// TestRepeatWaitsForALeader has none at first.
func TestRepeatWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		elected, elect := context.WithCancel(t.Context())
		time.AfterFunc(300*time.Millisecond, elect)
		_, err := wire.Repeat(t.Context(), false, func() (wire.Try, error) {
			try := wire.Try{Reign: elected, Heartbeat: time.Hour}
			if elected.Err() != nil {
				try.Ask = func(context.Context) (wire.Agreed, error) { return wire.Agreed{}, nil }
			}
			return try, nil
		})
		if took := time.Since(begun); err != nil || took != 300*time.Millisecond {
			t.Errorf("answered after %v (%v); want at the election, after 300ms", took, err)
		}
	})
}
