package database

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// crashingServer ends during its promotion.
type crashingServer struct{ *server }

func (s crashingServer) Promote(ctx context.Context, _ bool) error {
	return errors.Join(errors.New("connection lost"), s.Kill(ctx))
}

func TestWhichFailedPromotionsWereOnlyInterrupted(t *testing.T) {
	for name, c := range map[string]struct {
		fault                func(*bench)
		crashes, interrupted bool
	}{
		"the server crashes":        {func(*bench) {}, true, true},
		"the ledger doesn't answer": {func(b *bench) { b.refuseWith(errors.New("outcome unknown")) }, false, true},
		"a running server refuses":  {func(b *bench) { b.server.fail("promote", errors.New("denied")) }, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := follows
			g.Epoch, g.Holds = 4, false
			b := newBenchAs(t, 5*time.Second, replica, g, func(s *server) Driver {
				if c.crashes {
					return crashingServer{s}
				}
				return s
			})
			c.fault(b)
			b.after(10 * time.Second)
			err := b.Promote(t.Context(), 4)
			if _, is := errors.AsType[problem.Interrupted](err); err == nil || is != c.interrupted {
				t.Errorf("%s: %v; interrupted: %v", name, err, is)
			}
		})
	}
}
