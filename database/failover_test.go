package database

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// ready is what a standby reports that could take over within moments.
var ready = proof.Facts{Up: true, Source: "db1", Receiving: true, Acknowledges: true, Applying: true, Data: "D", Applied: 50, Received: 1000}

// standbySays passes a report from the standby to the keeper.
func (b *cluster) standbySays(f proof.Facts, change func(*dbstate.GroupState)) {
	g := *b.groupState.Load()
	g.Members = slices.Clone(g.Members)
	g.Members[1].Report.Facts, g.Members[1].Fresh = f.String(), true
	if change != nil {
		change(&g)
	}
	b.Tell(g)
}

// stalls has heartbeats hang, and the server show a state.
func (b *cluster) stalls(change func(*dbstate.State)) {
	b.seeder.set(func() {
		b.seeder.commit = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		change(&b.seeder.state)
	})
}

func on(o dbstate.Obstacle) func(*dbstate.State) { return func(s *dbstate.State) { s.Stall.On = o } }

func (b *cluster) warns(code problem.Code) bool {
	return slices.ContainsFunc(b.Report().Problems, func(p dbstate.Problem) bool { return p.Code == code && p.Warns })
}

func TestOnlyItsOwnFaultsMakeAPrimaryHandOver(t *testing.T) {
	for name, row := range map[string]struct {
		state func(*dbstate.State)
		moves bool
		warns problem.Code
	}{
		"its storage": {on(dbstate.OnStorage), true, ""},
		"its storage, while clients wait": {func(s *dbstate.State) {
			s.Stall.On, s.Waiting = dbstate.OnStorage, 3
		}, true, ""},
		"its server":  {on(dbstate.OnServer), true, ""},
		"a full disk": {func(s *dbstate.State) { s.FullDisk = "/data" }, true, ""},
		"a server that hangs": {func(s *dbstate.State) {
			*s = dbstate.State{Process: dbstate.ProcessRuns}
		}, true, ""},
		"a server that keeps solevip out":     {func(s *dbstate.State) { *s = dbstate.State{} }, false, ""},
		"a lock":                              {on(dbstate.OnLock), false, problem.WritesHeldUp},
		"a lock on a disk that's nearly full": {func(s *dbstate.State) { s.Stall.On, s.FullDisk = dbstate.OnLock, "/data" }, false, problem.WritesHeldUp},
		"a queue":                             {on(dbstate.OnQueue), false, problem.WritesHeldUp},
		"nobody knows what":                   {on(dbstate.OnUnknown), false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, 5*time.Second, writable, serving)
				b.seeder.fail("start", errHangs)
				b.standbySays(ready, nil)
				b.after(1100 * time.Millisecond)
				b.stalls(row.state)
				did := b.after(defaultDownAfter - control.CheckEvery)
				if why := b.Fault(); why != "" {
					t.Errorf("too early: %s", why)
				}
				did = append(did, b.after(5*time.Second)...)
				if !row.moves {
					did = append(did, b.after(control.LeastTolerance-defaultDownAfter)...)
				}
				if why := b.Fault(); (why != "") != row.moves || row.warns != "" && !b.warns(row.warns) || b.data().Standby != "db2" {
					t.Errorf("the fault is %q, the problems are %v, after %q", why, b.Report().Problems, did)
				}
			})
		})
	}
}

func TestAStalledPrimaryStaysUnlessItsStandbyDoesBetter(t *testing.T) {
	for name, change := range map[string]func(*proof.Facts, *dbstate.GroupState){
		"it is down":       func(f *proof.Facts, _ *dbstate.GroupState) { f.Up = false },
		"it doesn't apply": func(f *proof.Facts, _ *dbstate.GroupState) { f.Applying = false },
		"its disk is full": func(f *proof.Facts, _ *dbstate.GroupState) { f.FullDisk = "/data" },
		"it is far behind": func(f *proof.Facts, _ *dbstate.GroupState) { f.Applied = 20 },
		"it is unfit":      func(_ *proof.Facts, g *dbstate.GroupState) { g.Members[1].Ineligible = "on standby" },
		"it has restarted": func(f *proof.Facts, g *dbstate.GroupState) {
			g.Members[1].RunID, f.Receiving = "another", false
		},
		"its node is dead":  func(_ *proof.Facts, g *dbstate.GroupState) { g.Members[1].Alive = false },
		"maintenance is on": func(_ *proof.Facts, g *dbstate.GroupState) { g.Maintenance = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, 5*time.Second, writable, serving)
				b.after(1100 * time.Millisecond)
				b.standbySays(ready, func(g *dbstate.GroupState) {
					f := ready
					change(&f, g)
					g.Members[1].Report.Facts = f.String()
				})
				b.stalls(on(dbstate.OnStorage))
				want(t, b.after(time.Minute))
				if why := b.Fault(); why != "" || !b.warns(problem.WritesHang) {
					t.Errorf("the fault is %q, and the problems are %v", why, b.Report().Problems)
				}
			})
		})
	}
}

func TestAStallCountsFromTheLedgersReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.after(1100 * time.Millisecond)
		b.standbySays(ready, func(g *dbstate.GroupState) { g.CutOff = true })
		b.stalls(on(dbstate.OnStorage))
		b.after(15 * time.Second)
		b.standbySays(ready, ledgerReturns)
		if b.after(defaultDownAfter / 2); b.Fault() != "" {
			t.Errorf("too early: %s", b.Fault())
		}
		if b.after(defaultDownAfter); b.Fault() == "" {
			t.Error("a primary whose disk stays frozen doesn't hand over")
		}
	})
}

func TestALockBehindASilentStandbyIsTheStandbysFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.after(1100 * time.Millisecond)
		b.stalls(func(s *dbstate.State) { s.Stall.On, s.Waiting = dbstate.OnLock, 1 })
		if did := b.after(8 * time.Second); len(did) == 0 || did[0] != "ledger: arbiter.DropStandby" {
			t.Errorf("the primary doesn't go on alone: %q", did)
		}
	})
}

func TestALateHeartbeatCostsNoStandbyWhileClientsCommit(t *testing.T) {
	for _, obstacle := range []dbstate.Obstacle{
		dbstate.OnUnknown, dbstate.OnLock, dbstate.OnStorage, dbstate.OnServer,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newCluster(t, 5*time.Second, writable, serving)
			b.standbySays(ready, nil)
			b.after(1100 * time.Millisecond)
			b.stalls(func(s *dbstate.State) { s.Stall.On, s.Waiting = obstacle, 3 })
			for range 20 {
				b.seeder.set(func() { b.seeder.state.Commits += "+" })
				want(t, b.after(time.Second))
			}
			if why := b.Fault(); why != "" {
				t.Errorf("obstacle %d: %s", obstacle, why)
			}
		})
	}
}

func TestAHeartbeatThatFailsMovesTheGroupUnlessClientsCommit(t *testing.T) {
	for _, clients := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newCluster(t, 5*time.Second, writable, serving)
			b.standbySays(ready, nil)
			b.after(1100 * time.Millisecond)
			b.seeder.set(func() {
				b.seeder.commit = func(context.Context) error { return errors.New("read-only file system") }
			})
			for range 15 {
				if b.after(time.Second); clients {
					b.seeder.set(func() { b.seeder.state.Commits += "+" })
				}
			}
			if why := b.Fault(); (why == "") != clients || b.told().Committing != clients {
				t.Errorf("clients commit: %v; the fault is %q, and the facts are %+v", clients, why, b.told())
			}
		})
	}
}

func TestACrashedPrimaryLeavesTheGroupToItsStandbyForOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		b.seeder.becomes(dbstate.State{Process: dbstate.ProcessGone}, dbstate.Stop{})
		want(t, b.after(control.CheckEvery))
		if b.Fault() == "" || !b.Report().Undecided {
			t.Fatalf("it keeps the group, or its unit may restart it: %+v", b.Report())
		}
		if err := b.Demote(t.Context(), time.Second, false); err != nil {
			t.Error(err)
		}
		b.standbySays(ready, func(g *dbstate.GroupState) { g.Epoch, g.Holds = 0, false })
		if want(t, b.after(control.StandbyTurn-control.CheckEvery), "server: kill"); b.Fault() == "" {
			t.Error("it asks for the group before its standby has had its turn")
		}
		if b.after(3 * control.CheckEvery); b.Fault() != "" {
			t.Errorf("nobody takes the group: %s", b.Fault())
		}
	})
}

func (s *server) KillCommand() string { return "kill -9 42" }

func TestASilentServerIsLeftToAHumanWhereNoMoveHelps(t *testing.T) {
	alone := serving
	alone.Data.Standby, alone.Data.RunID = "", ""
	for name, g := range map[string]dbstate.GroupState{"a lone primary": alone, "a replica": follows} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, 5*time.Second, dbstate.State{Process: dbstate.ProcessRuns}, g)
				b.Inherit(g.Epoch)
				want(t, b.after(3*time.Minute))
				if p := b.Report().Problems; len(p) != 1 || !strings.HasSuffix(p[0].Advice(), "kill -9 42") {
					t.Errorf("%+v", p)
				}
			})
		})
	}
}

func TestAStandbyKeepsItsRunIDThroughMissedChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, 5*time.Second, replica, follows)
		b.after(time.Second)
		b.server.missesChecks(time.Hour)
		if b.after(control.LeastTolerance - control.CheckEvery); b.Fault() != "" ||
			b.Served("").RunID != replica.RunID {
			t.Errorf("at first the fault is %q, and it reports %+v", b.Fault(), b.Served(""))
		}
		if b.after(4 * control.CheckEvery); b.Fault() == "" || b.Served("").RunID != "" {
			t.Errorf("in the end it is fit, or reports %+v", b.Served(""))
		}
	})
}

func TestAServerThatRecoversIsNotKilledWhenItsPromotionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := serving
		g.Epoch, g.Data.Standby, g.Data.RunID = 4, "", ""
		b := newBench(t, 5*time.Second, dbstate.State{Process: dbstate.ProcessRuns}, g)
		b.server.fail("start", errHangs)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		time.AfterFunc(time.Minute/2, func() {
			if why := b.Fault(); why != "" {
				t.Errorf("the promotion is ended, and nobody else has the data: %s", why)
			}
		})
		if b.Promote(ctx, 4) == nil || b.Demote(t.Context(), time.Second, false) != nil {
			t.Error("it was promoted, or not demoted")
		}
		want(t, b.tape.take(), "server: start as 1")
	})
}

func TestAPrimaryWhosePromotionFailsKeepsItsStandby(t *testing.T) {
	readOnly := dbstate.State{Up: true, RunID: "run1"}
	full := readOnly
	full.FullDisk = "/data"
	for name, row := range map[string]struct {
		state dbstate.State
		did   []string
	}{
		"its disk is full": {full, []string{"server: catch-up"}},
		"the server refuses": {readOnly,
			[]string{"server: catch-up", "ledger: arbiter.SetPrimary", "server: promote wait=true",
				"ledger: arbiter.AddStandby"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, time.Minute, writable, serving)
				b.after(1100 * time.Millisecond)
				b.seeder.set(func() {
					b.seeder.state, b.seeder.fails["promote"] = row.state, errors.New("a bad setting")
				})
				want(t, b.after(control.CheckEvery), row.did...)
				if d := b.data(); d.Standby != "db2" || d.RunID != "run2" {
					t.Errorf("%+v", d)
				}
			})
		})
	}
}

func TestAServerThatIsTooBusyForChecksIsWellWhileHeartbeatsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		b.seeder.becomes(dbstate.State{Process: dbstate.ProcessRuns}, dbstate.Stop{})
		if did := b.after(3 * control.LeastTolerance); b.Fault() != "" {
			t.Errorf("%s, after %q", b.Fault(), did)
		}
	})
}

func TestAStandbyThatOnlyReceivesIsAWitnessOfCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, replica, follows)
		for range 5 {
			b.seeder.set(func() { b.seeder.state.Received += "+" })
			b.after(control.CheckEvery)
		}
		if !b.told().Fed {
			t.Error("it receives, and doesn't say so")
		}
		if b.after(2 * proof.Standstill); b.told().Fed {
			t.Error("it says that it receives, and nothing comes")
		}
	})
}

func TestAPrimaryLeavesNothingToAStandbyThatMayLackWrites(t *testing.T) {
	for _, process := range []dbstate.Process{dbstate.ProcessRuns, dbstate.ProcessGone} {
		synctest.Test(t, func(t *testing.T) {
			b := newCluster(t, 5*time.Second, writable, serving)
			b.standbySays(ready, nil)
			b.after(1100 * time.Millisecond)
			b.mu.Lock()
			b.refuse = errHangs
			b.mu.Unlock()
			b.seeder.set(func() { b.seeder.fails["start"] = errHangs })
			b.stalls(func(s *dbstate.State) { s.Waits = false })
			b.after(2 * control.CheckEvery)
			b.seeder.becomes(dbstate.State{Process: process}, dbstate.Stop{})
			if b.after(3 * control.LeastTolerance); b.data().Standby == "" || b.Fault() != "" {
				t.Errorf("process %d: the ledger has %+v, and the fault is %q", process, b.data(), b.Fault())
			}
		})
	}
}

func TestAHandOverDoesNotWaitUntilACrashedServerIsTakenDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.standbySays(ready, nil)
		b.after(1100 * time.Millisecond)
		b.seeder.becomes(dbstate.State{Process: dbstate.ProcessRuns, Hangs: true, Exiting: true}, dbstate.Stop{})
		if want(t, b.after(control.CheckEvery)); b.Fault() == "" || b.Demote(t.Context(), time.Second, false) != nil {
			t.Error("it keeps the group")
		}
		b.standbySays(ready, func(g *dbstate.GroupState) { g.Epoch, g.Data = 0, follows.Data })
		want(t, b.after(time.Minute)) // neither a kill nor a start
	})
}

func TestASilentPrimaryIsSparedWhileItsStandbyReceivesCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.after(1100 * time.Millisecond)
		b.Keeper.mu.Lock()
		b.machine.DownAfter = 3 * time.Second // the least, and no longer than the standby's word is old
		b.Keeper.mu.Unlock()
		fed := ready
		fed.Fed = true
		b.standbySays(fed, nil)
		b.stalls(func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessRuns} })
		if b.after(time.Minute); b.Fault() != "" {
			t.Error(b.Fault())
		}
		if b.standbySays(ready, nil); b.Fault() == "" {
			t.Error("nothing comes any more, and it keeps the group")
		}
	})
}

// meteredServer has a commit wait while no replica answers.
type meteredServer struct{ *heldServer }

func (m meteredServer) Progress(ctx context.Context) (Progress, error) {
	if len(m.Check(ctx).Answering) == 0 {
		return stuckCommit, nil
	}
	return Progress{Waits: true}, nil
}

func TestAloneAfterCountsFromTheFirstCommitThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := &bench{tape: &tape{}}, time.Now()
		s := meteredServer{&heldServer{server: &server{tape: b.tape, state: writable}}}
		b.Keeper = NewKeeper(Options{Server: s, Guard: s, AloneAfter: 5 * time.Second, Agree: b.agree, Clock: func() time.Duration { return time.Since(began) + time.Hour }})
		g, lonely := serving, writable
		g.Self, g.Members, lonely.Answering = "db1", []dbstate.Member{one, two}, nil
		b.Tell(g)
		b.Inherit(3)
		go b.Run(t.Context())
		b.after(1200 * time.Millisecond)
		s.becomes(lonely, dbstate.Stop{})
		want(t, b.after(5*time.Second), "guard: hold")
		want(t, b.after(300*time.Millisecond), "ledger: dropstandby", "server: disable-sync")
	})
}

func TestAHeartbeatThatACrashEndedIsNoFaultOfTheRestartedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(1100 * time.Millisecond)
		b.seeder.set(func() { b.seeder.commit = func(context.Context) error { return errors.New("connection lost") } })
		b.after(proof.Every)
		b.stalls(func(s *dbstate.State) { s.Writable, s.RunID = false, "another" })
		b.after(3 * control.CheckEvery)
		b.standbySays(ready, nil)
		if did := b.after(2 * control.LeastTolerance); !b.Report().Writable || b.Fault() != "" || b.warns(problem.WritesHang) {
			t.Errorf("the fault is %q, and it reports %+v, after %q", b.Fault(), b.Report(), did)
		}
	})
}

func TestASilentPrimaryGetsItsPatienceAnewWhenItsWitnessWasInterrupted(t *testing.T) {
	fed, cut := ready, ready
	fed.Fed, cut.Receiving = true, false
	for name, row := range map[string]struct {
		alive bool
		then  proof.Facts
	}{
		"the link breaks":              {true, cut},
		"the standby's daemon returns": {false, ready},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, 5*time.Second, writable, serving)
				b.after(1100 * time.Millisecond)
				b.standbySays(fed, func(g *dbstate.GroupState) { g.Members[1].Alive = row.alive })
				b.stalls(func(s *dbstate.State) { *s = dbstate.State{Process: dbstate.ProcessRuns} })
				b.after(time.Minute)
				b.standbySays(row.then, func(g *dbstate.GroupState) { g.Members[1].Alive = true })
				if b.after(defaultDownAfter / 2); b.Fault() != "" {
					t.Errorf("too early: %s", b.Fault())
				}
				if b.after(defaultDownAfter / 2); b.Fault() == "" {
					t.Error("nothing comes, and it keeps the group")
				}
			})
		})
	}
}

// The daemon asks from the loop that Changed posts to.
func TestAskingForTheFaultNeverCallsBack(t *testing.T) {
	now, calls, g := time.Hour, 0, serving
	k := NewKeeper(Options{Server: &server{state: dbstate.State{Process: dbstate.ProcessRuns}}, Clock: func() time.Duration { return now }, Changed: func() { calls++ }})
	g.Self, g.Members = "db1", []dbstate.Member{one, two}
	k.Tell(g)
	k.Inherit(3)
	k.check(t.Context())
	for calls = 0; k.Fault() == "" && now < 2*time.Hour; {
		now += time.Second
	}
	if k.Fault() == "" || calls > 0 {
		t.Errorf("the fault is %q, after %d calls", k.Fault(), calls)
	}
}
