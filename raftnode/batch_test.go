package raftnode

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/commit"
)

// batchCounter is a connection that counts the batches that are sent on it.
type batchCounter struct {
	net.Conn
	batches *atomic.Int64
}

func (c batchCounter) Write(b []byte) (int, error) {
	c.batches.Add(int64(bytes.Count(b, []byte(commit.AskBatch))))
	return c.Conn.Write(b)
}

// Thousands of commands of a follower are a few entries, and each gets its own outcome.
func TestThousandsOfTakesShareAFewEntries(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		var batches atomic.Int64
		disks := frail(c)
		withDisk := c.tuneup
		c.tuneup = func(o *Options) {
			withDisk(o)
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				return batchCounter{conn, &batches}, err
			}
		}
		c.startAll()
		all, from := nodeNames(c.peers), c.follower()
		for _, name := range all {
			c.propose(arbiter.Register{Boot: boot(name), Knows: arbiter.Version, Nodes: all})
		}
		c.propose(arbiter.Renew{Boot: boot(from)}) // its answer has the version
		// A slow disk keeps them in flight together, however fast this computer is.
		disks[c.leader()].slowDown(time.Millisecond)
		var wg sync.WaitGroup
		for i := range 3000 {
			wg.Go(func() {
				take := arbiter.Take{Group: fmt.Sprint("g", i), Addresses: fmt.Sprintf("10.0.%d.%d", i>>8, i&255), Boot: boot(from), Protection: arbiter.ProtectLease}
				take.Seen.Epoch = uint64(i % 3 / 2) // every third is stale
				r, err := c.try(take, time.Second)
				if stale, held := i%3 == 2, r.Groups[take.Group].Holder == take.Boot; held == stale || (err != nil) != stale || r.Index == 0 {
					t.Errorf("%s: held %v, %v", take.Group, held, err)
				}
			})
		}
		if wg.Wait(); batches.Load() == 0 || batches.Load() > 4 {
			t.Errorf("%d batches", batches.Load())
		}
	})
}

func TestABatchActsInOneNameOrNotAtAll(t *testing.T) {
	virtual(t, func(t *testing.T, c *cluster) {
		c.startAll()
		leader := c.nodes[c.leader()]
		body, _ := json.Marshal([][]byte{arbiter.Encode(arbiter.Register{Boot: boot("a")}), arbiter.Encode(arbiter.Register{Boot: boot("b")})})
		for _, body := range []string{string(body), "[]", `[""]`, "7"} {
			if _, err := leader.committer.HandleBatch(t.Context(), "a", []byte(body)); !wire.Refused(err) || len(leader.machine.Own().Nodes) > 0 {
				t.Errorf("%s: %v", body, err)
			}
		}
	})
}

func TestABatchTakesNothingWhileTheReplicasDiffer(t *testing.T) {
	pair(t, func(t *testing.T, c *cluster) {
		r := c.propose(take(c.renewFor("a", time.Second), "a"))
		c.crash("b")
		c.spoil("arb")
		c.until("the leader knows of it", 10*time.Second, func() bool {
			c.renewFor("a", time.Second)
			return c.nodes[c.leader()].replicas.Permits(arbiter.Take{}) != nil
		})
		leader := c.nodes[c.leader()]
		nfs := arbiter.Take{Group: "nfs", Boot: boot("a"), Protection: arbiter.ProtectFence, Seen: arbiter.See(r, "nfs")}
		body, _ := json.Marshal([][]byte{arbiter.Encode(arbiter.Renew{Boot: boot("a")}), arbiter.Encode(nfs)})
		if _, err := leader.committer.HandleBatch(t.Context(), "a", body); !nothingProposed(err) || leader.machine.Own().Groups["nfs"].Epoch > 0 {
			t.Errorf("the batch's answer is %v, and the group %+v", err, leader.machine.Own().Groups["nfs"])
		}
	})
}
