package forward

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/mesh/meshtest"
	"github.com/solevip/solevip/raftnode/internal/reply"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

var self = arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}

// follower returns the forwarder of a node that takes b for the leader.
func follower(t *testing.T, peers meshtest.Peers) *Forwarder {
	n := meshtest.New(t, peers)
	n.Routes.FromRaft("b", 1)
	return New(t.Context(), n.Config, n.State, Parts{Mesh: n.Mesh, Routes: n.Routes, Feed: feed.New(), Go: func(f func()) { go f() }})
}

func propose(f *Forwarder, cmd arbiter.Command) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return f.Propose(ctx, cmd)
}

func TestACommandIsResentOnlyWhereThatIsSafe(t *testing.T) {
	renewal, take := arbiter.Renew{Boot: self}, arbiter.Take{Boot: self, Group: "g"}
	for name, row := range map[string]struct {
		cmd                arbiter.Command
		first              error
		resent, unanswered bool
	}{
		"a beat without an answer":  {renewal, meshtest.ErrSilent, true, false},
		"a take without an answer":  {take, meshtest.ErrSilent, false, true},
		"a take that had no effect": {take, reply.Nothing("busy"), true, false},
		"a beat that is denied":     {renewal, reply.Denied("no"), false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int32
			f := follower(t, func(routing.Route, wire.Request) (any, error) {
				if sent.Add(1) == 1 {
					return nil, row.first
				}
				return arbiter.Record{Index: 7}, nil
			})
			r, err := propose(f, row.cmd)
			if (sent.Load() > 1) != row.resent || (r.Index == 7) != row.resent || f.Unanswered() != row.unanswered {
				t.Errorf("%s: sent %d times, unanswered %v: %v", name, sent.Load(), f.Unanswered(), err)
			}
		})
	}
}

func TestAFailedNodeRenewsAndReleasesButAcquiresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follower(t, func(routing.Route, wire.Request) (any, error) { return arbiter.Record{Index: 7}, nil })
		full := errors.New("disk full")
		f.state.Fail(full)
		for _, cmd := range []arbiter.Command{arbiter.Register{Boot: self}, arbiter.Take{Boot: self, Group: "g"}} {
			if _, err := propose(f, cmd); !errors.Is(err, full) || !errors.Is(err, arbiter.ErrNotProposed) {
				t.Errorf("%v: %v", cmd, err)
			}
		}
		for _, cmd := range []arbiter.Command{arbiter.Renew{Boot: self}, arbiter.Release{Boot: self, Group: "g"}} {
			if r, err := propose(f, cmd); err != nil || r.Index != 7 {
				t.Errorf("%v: %+v, %v", cmd, r, err)
			}
		}
	})
}
