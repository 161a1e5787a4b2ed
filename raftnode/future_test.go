package raftnode

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// At its shutdown Raft drops the entries that are committed and not yet applied, without an answer.
// A goroutine that still waits for one of them makes synctest panic.
func TestCloseEndsTheWaitForEntriesThatRaftDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		defer c.stopAll()
		c.startAll()
		c.propose(arbiter.Register{Boot: boot("a")})
		n := c.nodes["a"]
		resume := make(chan struct{})
		n.fsm.mu.Lock()
		n.fsm.noted = func(*raft.Log) bool { // holds up the first entry
			n.fsm.mu.Unlock() // synctest.Wait never returns while a goroutine waits for a mutex
			defer n.fsm.mu.Lock()
			<-resume
			return false
		}
		n.fsm.mu.Unlock()
		beat := []proposal.Item{{Command: arbiter.Encode(arbiter.Beat{Boot: boot("a")})}}
		for range 20 { // before each entry, Raft chooses at random between it and the shutdown
			n.wg.Go(func() { _, _ = n.agree(context.Background(), beat) }) // as a queue does
			synctest.Wait()
		}
		n.currentRaft().Shutdown()
		close(resume)

		began := time.Now()
		c.stop("a")
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}
