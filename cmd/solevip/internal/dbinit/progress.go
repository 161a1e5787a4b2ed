package dbinit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/sleep"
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
			if !sleep.For(ctx, copyPoll) {
				return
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
	answer, err := d.Rebuild(ctx, r)
	if err == nil {
		awaitStreaming(ctx, Init{Daemon: d, For: database.Plan{Group: r.Group}})
	}
	return answer, err
}

// awaitStreaming gives a rebuilt replica a moment to report that it streams. Until then the other
// nodes advise the command that has just ended. A timeout is no failure: the status has the reason.
func awaitStreaming(ctx context.Context, i Init) {
	ctx, cancel := context.WithTimeout(ctx, followWithin)
	defer cancel()
	_ = waiting("", 0, func(ctx context.Context) error {
		s, g, err := i.status(ctx)
		if err == nil && slices.ContainsFunc(g.Database.Nodes, func(n api.DatabaseNode) bool {
			follows := n.Node == s.Node && n.Node != g.Database.Primary && !n.Detached
			return follows && (!n.State.IsHealthyReplica() || n.Untrusted)
		}) {
			return errors.New("the replica is not streaming yet")
		}
		return nil
	}).Do(ctx)
}
