package poll

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

// redialEvery is the pause between two attempts of [Redial].
const redialEvery = 250 * time.Millisecond

// Redial returns the result of the first call of dial that ends. It begins another four times a second,
// because TCP repeats a lost request only after a second or more, and commits may be waiting for this
// connection. The earlier calls go on, so a slow network works too.
func Redial[C io.Closer](ctx context.Context, dial func(context.Context) (C, error)) (conn C, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var attempts sync.WaitGroup
	for again := true; again; again = sleep.For(ctx, redialEvery) {
		attempts.Go(func() {
			c, failed := dial(ctx)
			used := false
			first.Do(func() { conn, err, used = c, failed, true })
			if cancel(); failed == nil && !used {
				c.Close()
			}
		})
	}
	attempts.Wait()
	return conn, err
}
