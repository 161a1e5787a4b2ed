package database

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
)

// addStandbyLimit is how long the standby of a pair may take to confirm the earlier commits.
const addStandbyLimit = 10 * time.Second

// tape notes what was done, in order.
type tape struct {
	mu    sync.Mutex
	lines []string
}

func (t *tape) add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, fmt.Sprintf(format, args...))
}

func (t *tape) take() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := t.lines
	t.lines = nil
	return out
}

var (
	one = dbstate.Member{Peer: dbstate.Peer{Node: "db1", Address: netip.MustParseAddrPort("10.0.0.5:3306")},
		RunID: "run1", Alive: true}
	two = dbstate.Member{Peer: dbstate.Peer{Node: "db2", Address: netip.MustParseAddrPort("10.0.0.6:3306")},
		RunID: "run2", Alive: true}
)

// bench is a keeper of db1, with a server and a ledger that say what happens.
type bench struct {
	*Keeper
	tape   *tape
	server *server
	refuse error
}

func newBench(t *testing.T, alone time.Duration, s dbstate.State, g dbstate.GroupState) *bench {
	return newBenchAs(t, alone, s, g, func(s *server) Driver { return s })
}

// newBenchAs gives the keeper a wrapper of the server.
func newBenchAs(
	t *testing.T, alone time.Duration, s dbstate.State, g dbstate.GroupState, wrap func(*server) Driver,
) *bench {
	b := &bench{tape: &tape{}}
	b.server = &server{tape: b.tape, state: s, fails: map[string]error{}}
	began := time.Now()
	b.Keeper = NewKeeper(Options{
		Group: "orders", Boot: arbiter.Boot{Node: "db1"}, Server: wrap(b.server), AloneAfter: alone, Never: alone == 0,
		Clock: func() time.Duration { return time.Since(began) + time.Hour },
		Agree: b.agree,
	})
	g.Self, g.Members = "db1", []dbstate.Member{one, two}
	b.Tell(g)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		time.Sleep(time.Nanosecond) // until the test has said what the keeper inherits
		b.Run(ctx)
	}()
	t.Cleanup(func() { stop(); <-done })
	return b
}

// agree is a ledger that says what it was asked for.
func (b *bench) agree(_ context.Context, c arbiter.Command) error {
	b.tape.add("ledger: %s", strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", c), "arbiter.")))
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refuse != nil {
		return b.refuse
	}
	g := b.machine.GroupState()
	switch c := c.(type) {
	case arbiter.SetPrimary:
		g.Data = arbiter.Data{Primary: "db1", Epoch: c.Epoch}
	case arbiter.DropStandby:
		g.Data.Standby, g.Data.RunID = "", ""
	case arbiter.AddStandby:
		g.Data.Standby, g.Data.RunID = c.Standby, c.RunID
	}
	b.machine.Step(0, control.Recorded{GroupState: g})
	return nil
}

// refuseWith makes the ledger refuse every command with err. Nil makes it accept them again.
func (b *bench) refuseWith(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refuse = err
}

// after is what was done within a time.
func (b *bench) after(d time.Duration) []string {
	synctest.Sleep(d)
	return b.tape.take()
}

func want(t *testing.T, got []string, lines ...string) {
	t.Helper()
	if d := cmp.Diff(lines, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

var (
	serving = dbstate.GroupState{Epoch: 3, Holds: true,
		Data: arbiter.Data{Primary: "db1", Epoch: 3, Standby: "db2", RunID: "run2"}}
	follows = dbstate.GroupState{Holds: true,
		Data: arbiter.Data{Primary: "db2", Epoch: 3, Standby: "db1", RunID: "run1"}}
	writable = dbstate.State{Up: true, Writable: true, Waits: true, RunID: "run1",
		Answering: []netip.Addr{two.Address.Addr()}}
	replica = dbstate.State{Up: true, RunID: "run1", Source: two.Address, Connected: true, Applying: true,
		Acknowledges: true}
)

func TestTheLedgerComesFirstWhenThePrimaryGoesOnAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, writable, serving)
		b.Inherit(3)
		want(t, b.after(10*time.Second))
		b.server.mu.Lock()
		b.server.state.Answering = nil
		b.server.mu.Unlock()
		want(t, b.after(4*time.Second))
		b.refuseWith(errors.New("no quorum"))
		for _, line := range b.after(20 * time.Second) {
			if line != "ledger: dropstandby" {
				t.Errorf("without the ledger's word: %s", line)
			}
		}
		b.refuseWith(nil)
		want(t, b.after(30*time.Second), "ledger: dropstandby", "server: disable-sync")
	})
}

func TestTheServerComesFirstWhenTheStandbyIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := serving
		g.Data.Standby, g.Data.RunID = "", ""
		s := writable
		s.Waits = false
		b := newBench(t, 5*time.Second, s, g)
		b.Inherit(3)
		want(t, b.after(time.Millisecond), "server: enable-sync with db2", "ledger: addstandby")
	})
}

func TestAPairThatFailsLeavesNobodyWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := serving
		g.Data.Standby, g.Data.RunID = "", ""
		s := writable
		s.Waits = false
		b := newBench(t, 5*time.Second, s, g)
		b.server.fail("enable-sync", errHangs)
		b.Inherit(3)
		want(t, b.after(addStandbyLimit+500*time.Millisecond), "server: enable-sync with db2", "ledger: dropstandby",
			"server: disable-sync")
	})
}

func TestAWaitThatIsNotInForceYetStaysSetWhileTheStandbyAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := serving
		g.Data.Standby, g.Data.RunID = "", ""
		b := newBench(t, 5*time.Second, writable, g)
		b.server.fail("enable-sync", ErrNotInForce)
		b.Inherit(3)
		if got := slices.Compact(b.after(time.Minute)); !slices.Equal(got, []string{"server: enable-sync with db2"}) {
			t.Fatalf("during the checkpoint: %q", got)
		}
		b.server.mu.Lock()
		b.server.state.Answering = nil
		b.server.mu.Unlock()
		want(t, b.after(control.CheckEvery+control.CheckEvery/2), "ledger: dropstandby", "server: disable-sync")
	})
}

func TestWithNeverAloneAPairThatFailsEndsNoStandbyRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := serving
		g.Data.Standby, g.Data.RunID = "", ""
		b := newBench(t, 0, writable, g)
		b.server.fail("enable-sync", errHangs)
		b.Inherit(3)
		want(t, b.after(addStandbyLimit+500*time.Millisecond), "server: enable-sync with db2")
	})
}

// The keeper doesn't wait for a demotion, which may be held up.
func TestAServerThatWasPromotedForAnEarlierEpochIsDemoted(t *testing.T) {
	for name, epoch := range map[string]uint64{"the group is lost": 0, "it was taken anew": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := serving
				g.Epoch, g.Holds = epoch, false
				b := newBench(t, 5*time.Second, writable, g)
				b.Inherit(3)
				want(t, b.after(10*time.Second), "server: demote patient=false")
			})
		})
	}
}

func TestNeverAloneNeverGoesAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := writable
		s.Answering = nil
		b := newBench(t, 0, s, serving)
		b.Inherit(3)
		want(t, b.after(time.Hour))
	})
}

func TestPromoteCatchesUpThenAsksThenPromotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := follows
		g.Epoch, g.Holds = 4, false
		b := newBench(t, 5*time.Second, replica, g)
		want(t, b.after(10*time.Second))
		b.refuseWith(errors.New("refused"))
		if err := b.Promote(t.Context(), 4); err == nil {
			t.Error("it was promoted without the ledger's word")
		}
		want(t, b.after(time.Second), "server: catch-up", "ledger: setprimary")
		b.refuseWith(nil)
		if err := b.Promote(t.Context(), 4); err != nil {
			t.Error(err)
		}
		want(t, b.after(0), "server: catch-up", "ledger: setprimary", "server: promote wait=false")
	})
}

func TestAPlannedMoveThatTakesTooLongLeavesEverythingAsItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, writable, serving)
		b.Inherit(3)
		b.server.fail("demote", errHangs)
		if err := b.Demote(t.Context(), 2*time.Second, true); !errors.Is(err, ErrKept) {
			t.Errorf("it ended with %v", err)
		}
		want(t, b.after(10*time.Second), "server: demote patient=true", "server: undo-demote")
		if err := b.Demote(t.Context(), 2*time.Second, false); err != nil {
			t.Error(err)
		}
		want(t, b.after(0), "server: demote patient=false", "server: kill")
	})
}

func TestADemotedServerStaysReadOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, writable, serving)
		b.Inherit(3)
		if err := b.Demote(t.Context(), 2*time.Second, false); err != nil {
			t.Error(err)
		}
		// The record still says that this node holds the group.
		want(t, b.after(10*time.Second), "server: demote patient=false")
		b.server.mu.Lock()
		b.server.state.Writable = true // somebody made it writable
		b.server.mu.Unlock()
		want(t, b.after(2*time.Second), "server: demote patient=false")
	})
}

// A replica may lose what it has received when its receiver restarts. So a standby whose primary
// died is left alone.
func TestAStandbyWhosePrimaryDiedIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := replica
		s.Connected = false
		g := follows
		b := newBench(t, 5*time.Second, s, g)
		want(t, b.after(2*time.Second))
		dead := two
		dead.Alive = false
		g.Self, g.Members = "db1", []dbstate.Member{one, dead}
		b.Tell(g)
		want(t, b.after(time.Minute))
	})
}

func TestAServerThatIsDownComesBackInItsRole(t *testing.T) {
	lost := serving
	lost.Epoch, lost.Holds = 0, false
	restarted := []string{"server: start as 1", "server: catch-up", "ledger: setprimary", "server: promote wait=true"}
	for name, row := range map[string]struct {
		g    dbstate.GroupState
		want []string
	}{
		"a replica": {follows,
			[]string{"server: start as 2", "server: follow db2 standby=true"}},
		"a primary whose standby may take over": {lost, nil},
		"the primary":                           {serving, restarted},
		"of an unknown group":                   {dbstate.GroupState{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, dbstate.State{}, row.g)
				b.Inherit(row.g.Epoch)
				want(t, b.after(5*time.Second), row.want...)
				b.after(control.StandbyTurn + control.CheckEvery)
				if fault := b.Fault(); fault != "" {
					t.Errorf("it could not have the group: %s", fault)
				}
			})
		})
	}
}

func TestADownServerIsAFaultWhereAnotherNodeIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, writable, serving)
		b.Inherit(3)
		b.after(time.Second)
		b.server.mu.Lock()
		b.server.state = dbstate.State{Process: dbstate.ProcessRuns}
		b.server.fails["start"] = errors.New("recovering")
		b.server.commit = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		b.server.mu.Unlock()
		b.after(defaultDownAfter - 2*time.Second)
		if why := b.Fault(); why != "" {
			t.Errorf("too early: %s", why)
		}
		b.after(5 * time.Second)
		if b.Fault() == "" {
			t.Error("the primary's server is down for long, and the standby isn't asked")
		}
		g := serving
		g.Data.Standby = ""
		g.Self, g.Members = "db1", []dbstate.Member{one, two}
		b.Tell(g)
		if why := b.Fault(); why != "" {
			t.Errorf("nobody else has the data: %s", why)
		}
	})
}

func TestAServerThatWasStartedToBePromotedIsNotDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, time.Second, dbstate.State{},
			dbstate.GroupState{Epoch: 2, Data: arbiter.Data{Primary: "db1", Epoch: 1}})
		if err := b.Promote(t.Context(), 2); err != nil || !b.Report().Up {
			t.Errorf("after %v (%v), the report is %+v", b.tape.take(), err, b.Report())
		}
	})
}
