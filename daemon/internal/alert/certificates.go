package alert

import (
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
)

// certificatePause is how often the certificates are read. A renewal ends its warning within this
// time.
const certificatePause = 5 * time.Second

// WatchCertificates delivers the certificates' state until ctx ends. It logs each warning at once,
// and then daily.
func WatchCertificates(ctx context.Context, read func() []api.Certificate, log *slog.Logger, deliver func([]api.Certificate)) {
	type line struct {
		text string
		at   time.Time
	}
	reported := map[string]line{}
	tick := time.NewTicker(certificatePause)
	defer tick.Stop()
	for {
		found := read()
		for _, c := range found {
			now, was := time.Now(), reported[c.Section]
			switch {
			case c.Warning == "":
				delete(reported, c.Section)
			case c.Warning != was.text || now.Sub(was.at) >= 24*time.Hour:
				log.Warn(c.Warning, "section", c.Section)
				reported[c.Section] = line{c.Warning, now}
			}
		}
		deliver(found)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
