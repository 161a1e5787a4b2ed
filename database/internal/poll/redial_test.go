package poll

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

type connection struct{ open *atomic.Int32 }

func (c connection) Close() error {
	c.open.Add(-1)
	return nil
}

func TestRedial(t *testing.T) {
	refused := errors.New("refused")
	for name, row := range map[string]struct {
		lostFor, takes, want time.Duration
		ignoresCancel        bool
		fails, wantErr       error
	}{
		"a network that works":      {takes: time.Millisecond, want: time.Millisecond},
		"a slow network":            {takes: 600 * time.Millisecond, want: 600 * time.Millisecond},
		"a network that comes back": {lostFor: 3100 * time.Millisecond, want: 3250 * time.Millisecond},
		"a network that stays away": {lostFor: time.Hour, want: 5 * time.Second, wantErr: context.DeadlineExceeded},
		"a closed port":             {fails: refused, wantErr: refused},
		"two attempts succeed":      {takes: 300 * time.Millisecond, ignoresCancel: true, want: 550 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				var open atomic.Int32
				began := time.Now()
				conn, err := Redial(ctx, func(ctx context.Context) (connection, error) {
					takes := row.takes
					if time.Since(began) < row.lostFor {
						takes = time.Hour
					}
					if row.ignoresCancel {
						ctx = context.WithoutCancel(ctx)
					}
					switch {
					case !sleep.For(ctx, takes):
						return connection{}, ctx.Err()
					case row.fails != nil:
						return connection{}, row.fails
					}
					open.Add(1)
					return connection{&open}, nil
				})
				if took := time.Since(began); took != row.want || !errors.Is(err, row.wantErr) {
					t.Errorf("it returned %v after %v, want %v after %v", err, took, row.wantErr, row.want)
				}
				if err == nil {
					conn.Close()
				}
				if n := open.Load(); n != 0 {
					t.Errorf("%d connections are left open", n)
				}
			})
		})
	}
}
