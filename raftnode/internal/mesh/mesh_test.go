package mesh_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/hello"
	"github.com/solevip/solevip/raftnode/internal/mesh/meshtest"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

func TestAPollRecordsWhoAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Value
		n := meshtest.New(t, func(to routing.Route, _ wire.Request) (any, error) {
			if !strings.Contains(up.Load().(string), to.Leader) {
				return nil, meshtest.ErrSilent
			}
			return hello.Answer{}, nil
		})
		for _, row := range []struct {
			up         string
			lost       bool
			isolations uint64
		}{{"bc", false, 0}, {"b", true, 0}, {"", true, 1}, {"", false, 1}, {"c", false, 1}} {
			synctest.Wait() // a link that gave up has closed its connection
			up.Store(row.up)
			n.Mesh.Poll(t.Context())
			lost := len(n.Mesh.PeerLost()) > 0
			if lost {
				<-n.Mesh.PeerLost()
			}
			if got := strings.Join(n.Mesh.Reached(), ""); got != row.up || lost != row.lost || n.Mesh.Isolations() != row.isolations {
				t.Errorf("%+v: reached %q, lost %v, isolations %d", row, got, lost, n.Mesh.Isolations())
			}
		}
	})
}

func TestTheSearchUsesARelayOnlyWhileTheLeaderIsSilent(t *testing.T) {
	for silent, want := range map[bool]routing.Route{false: {Leader: "c"}, true: {Leader: "c", Via: "b"}} {
		synctest.Test(t, func(t *testing.T) {
			n := meshtest.New(t, func(to routing.Route, _ wire.Request) (any, error) {
				if silent && to == (routing.Route{Leader: "c"}) {
					return nil, meshtest.ErrSilent
				}
				return hello.Answer{Leader: "c", Leads: to.Leader == "c", Term: 2, Relays: true}, nil
			})
			go n.Mesh.Search(t.Context(), "b")
			go n.Mesh.Search(t.Context(), "c")
			time.Sleep(5 * time.Second)
			if got, _ := n.Routes.Route(); got != want {
				t.Errorf("route %+v, want %+v", got, want)
			}
		})
	}
}

func TestANodeWithoutARouteToItsLeaderIsStranded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := meshtest.New(t, func(routing.Route, wire.Request) (any, error) { return nil, meshtest.ErrSilent })
		n.Routes.FromRaft("c", 2)
		n.Mesh.DoubtRoute()
		go n.Mesh.Search(t.Context(), "c")
		for i, want := range []bool{false, true, false} { // the search ends after two seconds
			if time.Sleep(900 * time.Millisecond); n.Mesh.Stranded() != want {
				t.Errorf("check %d: stranded is %v", i, !want)
			}
		}
	})
}
