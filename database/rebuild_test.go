package database

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// ahead is a third member's server that has applied more than the writer.
type ahead struct {
	*server
	isTail bool
}

func (s ahead) IsTail(_ Errant, fork string) bool { return s.isTail && fork == "7" }

func (s ahead) Renew(ctx context.Context, from io.Reader, _ Errant, _ string) error {
	if _, err := io.ReadAll(from); err != nil {
		return err
	}
	return s.do(ctx, "renew", func(*dbstate.State) { delete(s.fails, "follow") })
}

var former = dbstate.Member{Peer: dbstate.Peer{Node: "db3", Address: netip.MustParseAddrPort("10.0.0.7:3306")}}

// afterRejoin is the ledger's record when db3 has become the standby of db2.
var afterRejoin = arbiter.Data{
	Primary: "db2", Epoch: 4, Standby: "db3", Promotions: `[{"previous": "db3", "position": "9"}, {"previous": "db3", "position": "7"}]`,
}

// thirdMember runs the keeper of db1 after db2 took over from db3. A copy takes a minute.
func thirdMember(t *testing.T, change func(*dbstate.GroupState, *ahead)) (*Keeper, *ahead, dbstate.GroupState) {
	s := &ahead{&server{tape: &tape{},
		state: dbstate.State{Up: true, RunID: "run1", Copy: "c1", Source: former.Address},
		fails: map[string]error{"follow": &Errant{}}}, true}
	g := dbstate.GroupState{Self: "db1", Holds: true, Members: []dbstate.Member{one, two, former}, Data: arbiter.Data{Primary: "db2", Epoch: 4, Former: "db3", Clean: true, Position: "7"}}
	g.Members[1].Fresh = true
	change(&g, s)
	began := time.Now()
	k := NewKeeper(Options{
		Server: s, Clock: func() time.Duration { return time.Since(began) + time.Hour },
		Agree: func(context.Context, arbiter.Command) error { return nil },
		Copy: func(ctx context.Context, _ string) (io.ReadCloser, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Minute):
				return io.NopCloser(strings.NewReader("copy")), nil
			}
		},
	})
	k.Tell(g)
	done := make(chan struct{})
	go func() { defer close(done); k.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	return k, s, g
}

func (s ahead) copiesWithin(d time.Duration) int {
	time.Sleep(d)
	return len(slices.DeleteFunc(s.take(), func(line string) bool { return line != "server: renew" }))
}

func TestAThirdMemberTakesACopyByItself(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*dbstate.GroupState, *ahead)
		copies int
	}{
		"its tail was never acknowledged": {func(*dbstate.GroupState, *ahead) {}, 1},
		"somebody accepted a loss":        {func(g *dbstate.GroupState, _ *ahead) { g.Data.Clean = false }, 0},
		"it has other transactions":       {func(_ *dbstate.GroupState, s *ahead) { s.isTail = false }, 0},
		"it followed another server":      {func(_ *dbstate.GroupState, s *ahead) { s.state.Source = netip.AddrPort{} }, 0},
		"it is the ledger's standby":      {func(g *dbstate.GroupState, _ *ahead) { g.Data.Standby = "db1" }, 0},
		"its copy isn't trusted":          {func(g *dbstate.GroupState, _ *ahead) { g.Data.Copies = "db2=c2" }, 0},
		"the primary doesn't report": {func(g *dbstate.GroupState, _ *ahead) {
			g.Members[1].Fresh = false
		}, 0},
		"the previous primary is back":           {func(g *dbstate.GroupState, _ *ahead) { g.Data = afterRejoin }, 1},
		"it followed a member that never failed": {func(g *dbstate.GroupState, s *ahead) { g.Data, s.state.Source = afterRejoin, two.Address }, 0},
		"an earlier old copy is kept":            {func(_ *dbstate.GroupState, s *ahead) { s.state.Rebuild.KeptCopy = "/data-auto" }, 0},
		"maintenance is on":                      {func(g *dbstate.GroupState, _ *ahead) { g.Maintenance = true }, 0},
		"copies fail, and are tried less often":  {func(_ *dbstate.GroupState, s *ahead) { s.fails["renew"] = errors.New("no room") }, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, s, _ := thirdMember(t, row.change)
			if got := s.copiesWithin(40 * time.Minute); got != row.copies {
				t.Errorf("%s: %d copies, want %d", name, got, row.copies)
			}
		})
	}
}

func TestMaintenanceEndsACopyThatNobodyAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s, g := thirdMember(t, func(*dbstate.GroupState, *ahead) {})
		time.Sleep(30 * time.Second)
		g.Maintenance, g.Data.Former, g.Data.Clean = true, "", false // the former primary is back, too
		k.Tell(g)
		if s.copiesWithin(time.Hour) != 0 {
			t.Error("the data were replaced during the maintenance")
		}
		g.Maintenance = false
		k.Tell(g)
		if s.copiesWithin(2*time.Minute) != 1 {
			t.Error("no copy after the maintenance")
		}
	})
}
