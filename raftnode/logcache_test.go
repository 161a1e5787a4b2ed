package raftnode

import (
	"runtime"
	"testing"
	"weak"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

func TestTheLeaderKeepsNoOutcomesOfOldEntries(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader := c.leader()
		c.propose(arbiter.Register{Boot: boot(leader)})
		renewal := arbiter.Renew{Boot: boot(leader)}
		out, err := c.nodes[leader].committer.Commit(t.Context(), []proposal.Item{{Command: arbiter.Encode(renewal)}})
		if err != nil {
			t.Fatal(err)
		}
		old := weak.Make(&out[0])
		for range 10 {
			c.propose(renewal)
		}
		if runtime.GC(); old.Value() != nil {
			t.Error("an outcome is kept, and its record with it")
		}
	})
}
