package mariadb

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestScanOutlastsItsCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s scan[int]
		reads := 0
		ask := func(version string, takes time.Duration, fails error) (int, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			return s.result(ctx, version, func(context.Context) (int, error) {
				reads++
				time.Sleep(takes)
				return reads, fails
			})
		}
		if _, err := ask("a", 45*time.Second, nil); err == nil {
			t.Error("the caller waits beyond its time")
		}
		if n, err := ask("a", 45*time.Second, nil); n != 1 || err != nil {
			t.Errorf("the second caller gets read %d, %v", n, err)
		}
		if _, err := ask("b", 0, io.EOF); err == nil {
			t.Error("another version isn't read")
		}
		if n, err := ask("b", 0, nil); n != 3 || err != nil {
			t.Errorf("after a failure the caller gets read %d, %v", n, err)
		}
	})
}
