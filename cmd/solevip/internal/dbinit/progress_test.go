package dbinit

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
)

// rebuilt is a replica whose row in the status changes at the given times.
type rebuilt struct {
	node
	streams, trusted time.Duration
	detached         bool
}

func (r *rebuilt) Status(ctx context.Context) (api.Status, error) {
	s, err := r.node.Status(ctx)
	row := api.DatabaseNode{Node: "db1", State: api.DatabaseDisconnected, Untrusted: !r.is(r.trusted), Detached: r.detached}
	if r.is(r.streams) {
		row.State = api.DatabaseStreaming
	}
	s.Node, s.Groups[0].Database.Nodes[0] = "db1", row
	return s, err
}

func TestARebuildEndsWhenTheOtherNodesKnowOfIt(t *testing.T) {
	for name, row := range map[string]struct {
		replica rebuilt
		took    time.Duration
	}{
		"it waits for the stream":        {rebuilt{streams: 2 * time.Second}, 2 * time.Second},
		"it waits for the copy's record": {rebuilt{trusted: 3 * time.Second}, 3 * time.Second},
		"a timeout is no failure":        {rebuilt{streams: never}, followWithin},
		"a detached server won't stream": {rebuilt{streams: never, detached: true}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := row.replica
			r.began, r.primary, r.closed = time.Now(), "db2", -time.Second
			_, err := Rebuild(t.Context(), &r, api.RebuildRequest{Group: "orders"}, io.Discard)
			if took := time.Since(r.began); err != nil || took != row.took {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}
