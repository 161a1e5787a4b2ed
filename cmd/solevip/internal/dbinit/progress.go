package dbinit

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/text/printable"
)

// Progress is one line about a copy or a rewind.
func Progress(c api.Copying) string {
	var parts []string
	switch {
	case c.TotalBytes > 0:
		parts = append(parts, fmt.Sprintf("%s of about %s (%d %%)", printable.Size(c.Bytes), printable.Size(c.TotalBytes), 100*c.Bytes/c.TotalBytes))
	case c.Bytes > 0:
		parts = append(parts, printable.Size(c.Bytes))
	}
	if c.BytesPerSecond > 0 {
		parts = append(parts, printable.Size(c.BytesPerSecond)+"/s")
	}
	if c.LeftMS > 0 {
		parts = append(parts, fmt.Sprintf("%v left", (time.Duration(c.LeftMS)*time.Millisecond).Round(time.Second)))
	}
	if len(parts) == 0 {
		return c.Phase
	}
	return c.Phase + ": " + strings.Join(parts, ", ")
}

// copyPoll is how often the daemon is asked how its copy stands.
const copyPoll = 500 * time.Millisecond

// Rebuild has the daemon make a copy. It writes a line when a phase begins, one with the first rate,
// and then one every few seconds. It sets no limit: the daemon ends a copy that has stopped advancing.
func Rebuild(ctx context.Context, d Daemon, r api.RebuildRequest, talk io.Writer) (api.RebuildAnswer, error) {
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer cancel()
	reporting.Go(func() {
		var shown api.Copying
		for last := time.Now(); ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(copyPoll):
			}
			_, g, err := Init{Daemon: d, For: database.Plan{Group: r.Group}}.status(ctx)
			if err != nil || g.Database.Server.Copying.Phase == "" {
				continue
			}
			now := g.Database.Server.Copying
			if now.Phase != shown.Phase || now.BytesPerSecond > 0 && shown.BytesPerSecond == 0 || time.Since(last) >= lineEvery {
				shown, last = now, time.Now()
				fmt.Fprintf(talk, "     %s\n", Progress(now))
			}
		}
	})
	return d.Rebuild(ctx, r)
}
