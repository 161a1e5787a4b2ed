package tenant

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// fewDetours is how many beats, and how many other requests, may be under way for guests that have
// just left an overloaded leader. A guest can't tell a slow leader from a broken path, so all of them
// come when it is slowest. A relayed request costs it several times as much, and it would never catch up.
const fewDetours = 16

// fewPending is how many requests a small cluster has under way at most.
const fewPending = 16

// detours counts them.
type detours struct{ beats, others atomic.Int64 }

// relay asks the leader on a guest's behalf.
func (a *session) relay(ctx context.Context, leader string, t *request) (wire.Agreed, error) {
	s := a.server
	cutOff := a.cutOff(t.came)
	if !cutOff && s.LoadLevel() == wire.Overloaded && !s.savesAMachine(t) {
		count := &s.detours.others
		if t.beat() {
			count = &s.detours.beats
		}
		defer count.Add(-1)
		if count.Add(1) > fewDetours { // no pause is named: the leader would not know of it
			return wire.Agreed{}, &wire.Error{Code: wire.Later, Text: "the leader is overloaded, and this arbiter relays no more to it"}
		}
	}
	s.broadcast.relaying(a)
	got, err := s.passOn(ctx, leader, t, a.Pending())
	if err == nil && t.beat() && (cutOff || s.LoadLevel() < wire.Overloaded) {
		a.relayedUntil.Store(new(t.came.Add(max(got.Record.Nodes[a.peer].TTL(), wire.ComeBack))))
	}
	return got, err
}

// savesAMachine reports whether a guest may be fenced or reset if its request is not served.
func (s *Server) savesAMachine(t *request) bool {
	_, release := t.command.(arbiter.Release)
	return release || t.beat() && s.node.Record(t.item.Tenant).Nodes[t.guest].Watchdog.Armed()
}

// cutOff reports whether a guest has renewed by way of this node since before an overload.
func (a *session) cutOff(now time.Time) bool {
	until := a.relayedUntil.Load()
	return until != nil && now.Before(*until)
}

// passOn asks the leader. An answer that was lost on the way leaves the outcome unknown, and one that
// wasn't asked for leaves it nothing; the leader's word is passed on as it is.
func (s *Server) passOn(ctx context.Context, leader string, t *request, asking int) (wire.Agreed, error) {
	what, ask := AskProposeFor, askFor{t.item.Tenant, t.guest, t.item.Command}
	if t.command == nil {
		what = AskReadFor
	}
	if !t.beat() { // all guests share one connection to the leader, which must have room for beats and for small clusters
		defer s.relays.Add(-1)
		if all := s.relays.Add(1); all > wire.MaxPending*3/4 || all > wire.MaxPending/2 && asking > fewPending {
			return wire.Agreed{}, reply.Nothing("%s is busy", s.self)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if _, reign := s.node.Leader(); s.load.large() { // beacons are rare, so guests wait long for an answer
		defer context.AfterFunc(reign, cancel)()
	}
	var answer wire.Agreed
	err := s.node.Link(leader).Call(ctx, what, ask, &answer)
	if err == nil {
		return answer, nil
	}
	if errors.Is(err, wire.ErrUnsent) {
		return wire.Agreed{}, reply.Nothing("%v", err)
	}
	return wire.Agreed{}, err
}
