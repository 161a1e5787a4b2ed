package database

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// seeder is a server that can also be rebuilt, and records the gaps in its log.
type seeder struct {
	*server
	gaps []string // that were marked
}

func (*seeder) Abilities() Abilities { return Abilities{MarksGaps: true} }

func (p *seeder) Replace(ctx context.Context, _ io.Reader) error {
	return p.do(ctx, "replace", func(s *dbstate.State) { s.Copy += "+" })
}

// proving is the keeper of db1 with a prover, and the ledger's real rules.
type cluster struct {
	*bench
	seeder *seeder

	mu     sync.Mutex
	record arbiter.Record
	newest arbiter.Heartbeat

	groupState atomic.Pointer[dbstate.GroupState] // the last that the keeper got
}

func (b *cluster) Tell(g dbstate.GroupState) {
	b.groupState.Store(&g)
	b.Keeper.Tell(g)
}

// newCluster begins with the ledger's data, at epoch 3. Both copies are trusted, and have heartbeat 50.
func newCluster(t *testing.T, alone time.Duration, s dbstate.State, g dbstate.GroupState) *cluster {
	return newClusterAs(t, alone, s, g, func(p *seeder) Driver { return p })
}

// newClusterAs gives the keeper a server that can do more than the prover.
func newClusterAs(
	t *testing.T, alone time.Duration, s dbstate.State, g dbstate.GroupState, more func(*seeder) Driver,
) *cluster {
	b := &cluster{bench: &bench{tape: &tape{}}, newest: arbiter.Heartbeat{Data: "D", Epoch: 3, Number: 50}}
	s.Copy, g.Data.Copies = "c1", "db1=c1 db2=c2"
	b.seeder = &seeder{server: &server{tape: b.tape, state: s, fails: map[string]error{}}}
	b.seeder.row = dbstate.Heartbeat{Data: "D", Number: 50}
	if !s.Up { // it stays down until the test says what comes up
		b.seeder.fails["start"] = errors.New("not yet")
	}
	b.record = arbiter.Record{
		Version: arbiter.Version,
		Nodes: map[string]arbiter.Node{
			"db1": {Boot: bootOf("db1")},
			"db2": {Boot: bootOf("db2"),
				Servers: arbiter.Servers(map[string]arbiter.Served{"orders": {RunID: "run2", Copy: "c2",
					Facts: "{}"}})},
		},
		Groups: map[string]arbiter.Group{"orders": {Epoch: 3, Holder: bootOf(g.Data.Primary), Protection: arbiter.ProtectFence, Data: g.Data}},
	}
	began := time.Now()
	b.Keeper = NewKeeper(Options{
		Group: "orders", Boot: bootOf("db1"), Server: more(b.seeder), AloneAfter: alone, Never: alone == 0,
		Clock: func() time.Duration { return time.Since(began) + time.Hour }, Agree: b.agree,
	})
	b.Inherit(g.Epoch)
	b.tell()
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	t.Cleanup(func() { stop(); running.Wait() })
	return b
}

func emptyCopy() (io.ReadCloser, error) { return io.NopCloser(nil), nil }

func bootOf(node string) arbiter.Boot { return arbiter.Boot{Node: node, Kernel: "k", Incarnation: "i"} }

func (b *cluster) agree(ctx context.Context, c arbiter.Command) error {
	b.mu.Lock()
	next, err := arbiter.Apply(b.record, c)
	if b.refuse != nil {
		err = b.refuse
	}
	if err == nil {
		b.record = next
	}
	b.mu.Unlock()
	b.tape.add("ledger: %T", c)
	b.tell()
	return err
}

func (b *cluster) data() arbiter.Data {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.record.Groups["orders"].Data
}

// tell hands the keeper the record, in which db2 reports nothing but its life and copy.
func (b *cluster) tell() {
	b.mu.Lock()
	defer b.mu.Unlock()
	in, other := b.record.Groups["orders"], two
	other.Report.Copy = "c2"
	g := dbstate.GroupState{Self: "db1", Data: in.Data, Holds: in.Writes(), Members: []dbstate.Member{one, other},
		Heartbeat: b.newest}
	if in.Holder.Node == "db1" {
		g.Epoch = in.Epoch
	}
	b.Tell(g)
}

func (b *cluster) told() proof.Facts {
	f, _ := proof.Parse(b.Served("").Facts)
	return f
}

func (b *cluster) problem(p ...dbstate.Problem) {
	b.seeder.set(func() { b.seeder.state.Problems = p })
}

func TestThePrimaryCommitsAHeartbeatEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.after(time.Millisecond)
		first := b.told().Applied
		want(t, b.after(10*time.Second))
		if f := b.told(); !f.HasHeartbeat || f.Data != "D" || first <= 50 || f.Applied != first+10 {
			t.Errorf("%+v", f)
		}
		b.seeder.set(func() { b.seeder.commit = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() } })
		want(t, b.after(2*proof.Every-10*time.Millisecond))
		if b.told().HasHeartbeat {
			t.Error("no heartbeat has ended for two seconds, and the facts don't say so")
		}
		want(t, b.after(time.Minute)) // it waits for a lock or a disk, not for the standby
	})
}

func TestKilledWaitsDoNotResetAloneAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 5*time.Second, writable, serving)
		b.after(time.Second)
		b.seeder.set(func() { b.seeder.commit = func(context.Context) error { return ErrUnconfirmed } })
		want(t, b.after(5*time.Second))
		if got := b.after(2 * time.Second); len(got) < 2 || got[0] != "ledger: arbiter.DropStandby" ||
			got[1] != "server: disable-sync" {
			t.Errorf("the primary doesn't go on alone: %q", got)
		}
	})
}

func TestWhatBreaksThePromiseEndsTheStandbyRole(t *testing.T) {
	outsider := func(b *cluster) {
		b.seeder.set(func() {
			b.seeder.state.Answering = append(slices.Clone(writable.Answering), netip.MustParseAddr("10.0.0.9"))
		})
	}
	setting := func(b *cluster) { b.problem(dbstate.Problem{Text: "fsync is off", Breaks: true}) }
	for name, row := range map[string]struct {
		alone  time.Duration
		change func(*cluster)
		want   []string
	}{
		"a setting": {time.Minute, setting,
			[]string{"ledger: arbiter.DropStandby", "server: disable-sync"}},
		"a foreign replica": {time.Minute, outsider,
			[]string{"ledger: arbiter.DropStandby", "server: disable-sync"}},
		"a setting, and never alone":  {0, setting, []string{"ledger: arbiter.DropStandby"}},
		"a stranger, and never alone": {0, outsider, []string{"ledger: arbiter.DropStandby"}},
		"no wait, and never alone": {0, func(b *cluster) {
			b.seeder.set(func() { b.seeder.state.Waits, b.seeder.state.Answering = false, nil })
		}, []string{"ledger: arbiter.DropStandby", "server: promote wait=true"}},
		"a setting that can be mended": {time.Minute, func(b *cluster) {
			b.problem(dbstate.Problem{Text: "sync_binlog is 0", Breaks: true, Fixable: true})
		}, []string{"ledger: arbiter.DropStandby", "server: disable-sync", "server: fix",
			"server: enable-sync with db2",
			"ledger: arbiter.AddStandby"}},
		"a warning": {time.Minute, func(b *cluster) {
			b.problem(dbstate.Problem{Text: "nearly full", Warns: true})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, row.alone, writable, serving)
				b.after(time.Second)
				row.change(b)
				want(t, b.after(proof.Every+time.Millisecond), row.want...)
				want(t, b.after(20*time.Second))
			})
		})
	}
}

func TestAfterAGapInTheLogNoReplicaIsTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(time.Second)
		b.seeder.set(func() { b.seeder.commit = func(context.Context) error { return ErrNotLogged } })
		want(t, b.after(time.Second), "ledger: arbiter.DropStandby", "server: disable-sync")
		b.seeder.set(func() { b.seeder.commit = nil })
		want(t, b.after(time.Minute))
		if d := b.data(); d.Copies != "db1=c1" {
			t.Errorf("%+v", d)
		}
	})
}

// No replica is trusted then, but one may be getting its copy.
func TestEachGapInTheLogMakesACopyStaleThatIsBeingMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(time.Second)
		for gaps := range uint64(2) {
			b.problem(dbstate.Problem{Text: "its log is off", Breaks: true, Gap: true})
			b.after(10 * time.Second)
			b.problem()
			b.after(10 * time.Second)
			if d := b.data(); d.Distrusts != gaps+1 || b.told().Gap {
				t.Errorf("after gap %d: %+v, %+v", gaps+1, d, b.told())
			}
		}
	})
}

func TestAGapThatOnlyHeartbeatsShowLastsWhileNobodyAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, 0, writable, serving)
		b.seeder.set(func() { b.seeder.commit = func(context.Context) error { return ErrNotLogged } })
		b.after(2 * time.Second)
		b.seeder.set(func() { b.seeder.state.Answering = nil })
		if b.after(time.Minute); !b.told().Gap {
			t.Error("a copy may begin while the log is off")
		}
	})
}

func TestAStandbyWithAFilterNeedsANewCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, replica, follows)
		b.problem(dbstate.Problem{Text: "it has a filter", Breaks: true, Gap: true})
		want(t, b.after(2*time.Second), "ledger: arbiter.Trust", "server: follow db2 standby=false")
		if err := b.Vouch(t.Context()); err == nil {
			t.Error("an operator's word counts while the filter is there")
		}
		b.problem()
		want(t, b.after(time.Minute))
		if d := b.data(); d.Standby != "" || d.Trusts("db1", "c1") {
			t.Errorf("%+v", d)
		}
		if err := b.RebuildFrom(t.Context(), emptyCopy); err != nil {
			t.Fatal(err)
		}
		want(t, b.after(time.Minute), "server: replace", "ledger: arbiter.Trust", "server: follow db2 standby=true")
		if d := b.data(); !d.Trusts("db1", "c1+") || d.Trusts("db1", "c1") {
			t.Errorf("%+v", d)
		}
	})
}

func TestAPlannedMoveChecksOnceMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(1100 * time.Millisecond)
		b.problem(dbstate.Problem{Text: "its log is off", Breaks: true, Gap: true})
		if err := b.Demote(t.Context(), time.Second, true); !errors.Is(err, ErrKept) {
			t.Errorf("it ended with %v", err)
		}
		want(t, b.after(time.Minute), "ledger: arbiter.DropStandby", "server: disable-sync")
	})
}

func TestAPrimaryIsItsData(t *testing.T) {
	for name, row := range map[string]struct {
		row               dbstate.Heartbeat
		copy              string
		stopped, writable bool
		running           bool // somebody has started it writable
	}{
		"the same data": {row: dbstate.Heartbeat{Data: "D", Number: 50}, copy: "c1",
			writable: true},
		"a heartbeat that was not reported": {row: dbstate.Heartbeat{Data: "D", Number: 51}, copy: "c1",
			writable: true},
		"files that were moved after a stop": {row: dbstate.Heartbeat{Data: "D", Number: 50}, copy: "c9", stopped: true,
			writable: true},
		"an older snapshot": {row: dbstate.Heartbeat{Data: "D", Number: 49}, copy: "c1"},
		"an older backup after a stop": {row: dbstate.Heartbeat{Data: "D", Number: 49}, copy: "c9",
			stopped: true},
		"a backup of the last second": {row: dbstate.Heartbeat{Data: "D", Number: 50}, copy: "c9"},
		"an empty disk":               {copy: "c9"},
		"another database":            {row: dbstate.Heartbeat{Data: "E", Number: 90}, copy: "c1"},
		"an older backup that somebody promoted": {row: dbstate.Heartbeat{Data: "D", Number: 49}, copy: "c9",
			running: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newCluster(t, time.Minute, dbstate.State{}, serving)
				b.after(time.Millisecond)
				b.newest.Last = row.stopped
				b.tell()
				b.seeder.set(func() {
					b.seeder.row, b.seeder.state = row.row,
						dbstate.State{Up: true, Writable: row.running, RunID: "new", Copy: row.copy}
				})
				did := b.after(4 * time.Second)
				if promoted := b.Report().Writable; promoted != row.writable || (b.Fault() == "") != row.writable {
					t.Errorf("writable: %v, fault %q, after %q", promoted, b.Fault(), did)
				}
				if row.writable { // commits wait for db2 until then
					b.after(time.Minute)
				}
				if d := b.data(); !row.writable && d.Standby != "db2" || row.writable && !d.Trusts("db1", row.copy) {
					t.Errorf("%+v", d)
				}
			})
		})
	}
}

func TestADumpThatIsLoadedIntoThePrimaryDemotesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, writable, serving)
		b.after(1100 * time.Millisecond)
		last := b.told().Applied
		b.seeder.set(func() { b.seeder.row = dbstate.Heartbeat{Data: "E", Number: 3} })
		want(t, b.after(time.Second))
		if row, _ := b.seeder.LastHeartbeat(t.Context()); row != (dbstate.Heartbeat{Data: "D", Number: last + 1}) {
			t.Errorf("the row is %+v", row)
		}
	})
}

func TestAnApplierThatStandsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCluster(t, time.Minute, replica, follows)
		for range 5 {
			b.seeder.set(func() { b.seeder.row.Number++ })
			if b.after(time.Second); !b.told().Advancing {
				t.Errorf("%+v", b.told())
			}
		}
		if b.after(proof.Standstill); b.told().Advancing {
			t.Errorf("%+v", b.told())
		}
	})
}

func TestWithNeverAloneCommitsWaitWithoutAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := serving, writable
		g.Data.Standby, g.Data.RunID, s.Waits, s.Answering = "", "", false, nil
		want(t, newCluster(t, 0, s, g).after(time.Minute), "server: promote wait=true")
	})
}
