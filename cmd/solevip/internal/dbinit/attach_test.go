package dbinit

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
)

// detachedNode is a node on which db detach ran.
type detachedNode struct {
	*node
	by string // "" once the writer is attached again
}

func (n detachedNode) Status(ctx context.Context) (api.Status, error) {
	s, err := n.node.Status(ctx)
	d := s.Groups[0].Database
	d.DetachedBy, d.Nodes = n.by, []api.DatabaseNode{{Node: "db1", Detached: true}}
	return s, err
}

func TestInitAttachesADetachedServer(t *testing.T) {
	for name, row := range map[string]struct {
		primary, by string
		refusal     error
		did         string
		fails       bool
	}{
		"the writer is set up first":            {"db1", "ann", nil, "drop-in, attach", false},
		"a refusal leaves it an ordinary one":   {"db1", "ann", errors.New("refused"), "drop-in, attach, undo drop-in", true},
		"a forgotten database begins anew":      {"", "", nil, "drop-in", false},
		"another node waits for the writer":     {"db2", "ann", nil, "", true},
		"another node attaches after its setup": {"db2", "", nil, "drop-in, copy, attach", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &node{began: time.Now(), primary: row.primary}
				if row.primary == "db2" {
					n.closed = time.Nanosecond
				}
				i := Init{For: database.Plan{Group: "orders", Node: "db1"}, Daemon: detachedNode{n, row.by}, Server: n, Runner: Runner{io.Discard, io.Discard}}
				i.Attach = func(context.Context, api.DetachRequest) error {
					n.did = append(n.did, "attach")
					return row.refusal
				}
				plan, err := i.Plan(t.Context())
				if err == nil {
					err = i.Do(t.Context(), plan)
				}
				if did := strings.Join(n.did, ", "); did != row.did || (err != nil) != row.fails {
					t.Errorf("did %q, want %q; error %v", did, row.did, err)
				}
			})
		})
	}
}
