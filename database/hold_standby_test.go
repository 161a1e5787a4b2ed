package database

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/hold"
)

// watchedServer lists its standby's connection, and has the guard of a group without a power fence.
type watchedServer struct {
	*heldServer
	streams []dbstate.Stream
	watched netip.AddrPort
}

func (s *watchedServer) Backlog(context.Context) (b dbstate.Backlog, _ error) {
	s.set(func() { b.Streams = s.streams })
	return b, nil
}

func (s *watchedServer) WatchStandby(at netip.AddrPort) (holds bool, _ error) {
	s.set(func() { s.watched, holds = at, len(s.streams) > 0 && !s.streams[0].To.IsValid() })
	return holds, nil
}

func TestTheGuardLearnsTheStandbysConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := &watchedServer{heldServer: &heldServer{server: &server{tape: &tape{}}, progress: Progress{Waits: true}}}
		k := NewKeeper(Options{Server: s, Guard: s, Clock: func() time.Duration { return time.Since(start) }, Log: slog.New(slog.DiscardHandler)})
		k.Inherit(1)
		go k.hold.run(t.Context())
		at, none := netip.MustParseAddrPort, netip.AddrPort{}
		b, again, c := at("192.0.2.2:40000"), at("192.0.2.2:40001"), at("192.0.2.3:40000")
		members := make([]dbstate.Member, 3)
		members[0].Node, members[1].Node, members[2].Node = "a", "b", "c"
		members[1].Address, members[2].Address = b, c
		for _, step := range []struct {
			name, standby string
			listed, want  netip.AddrPort
			polls         time.Duration
		}{
			{"paired", "b", b, b, 2},
			{"disconnected", "b", none, b, 100},
			{"back", "b", again, again, 1},
			{"reconnected without a FIN", "b", b, b, 9},
			{"replaced", "c", c, c, 2},
			{"dropped", "", c, none, 1},
			{"paired again", "b", b, b, 2},
		} {
			k.Tell(dbstate.GroupState{Self: "a", Epoch: 1, Members: members, Data: arbiter.Data{Primary: "a", Epoch: 1, Standby: step.standby}})
			s.set(func() { s.streams = []dbstate.Stream{{To: step.listed}} })
			time.Sleep(step.polls * hold.Every)
			if synctest.Wait(); s.watched != step.want {
				t.Errorf("%s: the guard watches %v, want %v", step.name, s.watched, step.want)
			}
		}
		s.take()
		s.set(func() { s.refuses = errors.New("no buffer space") })
		if k.hold.end(); s.watched != b {
			t.Error("the demotion has released replies that it could not discard")
		}
		s.set(func() { s.refuses = nil })
		if k.hold.end(); s.watched != none || !slices.Equal(s.take(), []string{"guard: discard", "guard: discard"}) {
			t.Errorf("after the demotion the guard watches %v, or has discarded nothing", s.watched)
		}
	})
}
