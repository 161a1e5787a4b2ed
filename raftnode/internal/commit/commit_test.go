package commit

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/mesh/meshtest"
	"github.com/solevip/solevip/raftnode/internal/replica"
)

// A proposer retries after wire.Nothing, and gives up after wire.Denied.
func TestAFollowerDeniesBadBatchesAndCommitsNothing(t *testing.T) {
	n := meshtest.New(t, nil)
	c := New(n.Config, n.State, Parts{
		Engine:   engine.New(t.Context(), n.Config, n.State, engine.Parts{}),
		Replicas: replica.NewChecker(n.Config, n.State, nil, nil, nil),
	})
	renewal := func(node string) []byte { return arbiter.Encode(arbiter.Renew{Boot: arbiter.Boot{Node: node}}) }
	for name, row := range map[string]struct {
		commands [][]byte
		want     wire.Code
	}{
		"its own commands":       {[][]byte{renewal("b"), renewal("b")}, wire.Nothing},
		"one in another's name":  {[][]byte{renewal("b"), renewal("c")}, wire.Denied},
		"one that is no command": {[][]byte{renewal("b"), []byte("{")}, wire.Denied},
		"none":                   {nil, wire.Denied},
	} {
		body, _ := json.Marshal(row.commands)
		_, err := c.HandleBatch(t.Context(), "b", body)
		if w, ok := errors.AsType[*wire.Error](err); !ok || w.Code != row.want {
			t.Errorf("%s: %#v", name, err)
		}
	}
}
