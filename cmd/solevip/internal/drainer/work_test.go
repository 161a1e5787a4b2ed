package drainer

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
)

func TestOnlyTheDefaultTimeoutOutlastsWork(t *testing.T) {
	for outlasts, want := range map[bool]time.Duration{true: 3 * time.Hour, false: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			awaitsWork := func(since time.Duration, _ api.DrainRequest) (api.DrainAnswer, error) {
				return api.DrainAnswer{Why: "db2 goes first", AwaitsWork: since <= 2*time.Hour}, nil
			}
			began := time.Now()
			d := Drain{
				Daemon: &daemon{began: began, acquire: awaitsWork}, Timeout: time.Hour, OutlastsWork: outlasts,
				Exclusive: func() (bool, error) { return true, nil }, Log: io.Discard,
			}
			if err := d.Run(t.Context()); err == nil || time.Since(began) != want {
				t.Errorf("outlasts %v: got %v after %v, want %v", outlasts, err, time.Since(began), want)
			}
		})
	}
}
