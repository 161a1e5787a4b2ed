package arbitertest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// patience is how long one step of the suite may take where no fault is inflicted.
const patience = time.Minute

// World is where a test runs: [Real], or synctest.Test for a backend that needs nothing outside of the process. There
// a busy machine makes no difference.
type World func(t *testing.T, test func(t *testing.T))

// Real is the world as it is.
func Real(t *testing.T, test func(t *testing.T)) { test(t) }

// Run holds a backend to the suite.
func Run(t *testing.T, world World, open Open) {
	for _, part := range []struct {
		name string
		test func(*testing.T, map[string]Ledger)
	}{
		{"a take-over, step by step", takeOver},
		{"random commands", randomCommands},
		{"a database's standby takes over", databases},
		{"a database fails over without a power fence", unfenced},
		{"a database's last primary is power-cycled", cycles},
		{"fences beyond the history", manyFences},
		{"findings and history", published},
		{"many groups at once", manyGroups},
		{"a node moves hundreds of groups", bulk},
		{"a ledger is imported, sealed and imported again", moves},
		{"one of two imports and a take wins", importsRace},
		{"watch", watches},
		{"one of many takers wins", takers},
		{"beats of all nodes at once", renewals},
		{"one after the other", func(t *testing.T, ledgers map[string]Ledger) {
			Concurrent(t, ledgers, Load{Seed: 1}, func() { time.Sleep(1500 * time.Millisecond) })
		}},
	} {
		t.Run(part.name, func(t *testing.T) {
			world(t, func(t *testing.T) { part.test(t, open(t, Nodes...)) })
		})
	}
}

// twin holds a backend against arbiter.Apply, command by command.
type twin struct {
	t       *testing.T
	ledgers map[string]Ledger
	record  arbiter.Record
}

// propose has the actor's node propose, and compares the outcome.
func (w *twin) propose(c arbiter.Command) error {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	want, refused := arbiter.Apply(w.record, c)
	got, err := submit(ctx, w.ledgers[c.Actor()], c)
	if arbiter.RefusedAs(err) != arbiter.RefusedAs(refused) || (err == nil) != (refused == nil) {
		w.t.Fatalf("%v:\n got %v\nwant %v", c, err, refused)
	}
	if d := Diff(want, got); d != "" {
		w.t.Fatalf("%v (%v): the record differs (-Apply +backend):\n%s", c, err, d)
	}
	if got.Index <= w.record.Index && Diff(w.record, got) != "" {
		w.t.Fatalf("%v: index %d after %d", c, got.Index, w.record.Index)
	}
	if got.Index < w.record.Index {
		w.t.Fatalf("%v: index %d after %d", c, got.Index, w.record.Index)
	}
	upgraded := got.Version != w.record.Version
	w.record = got
	if upgraded {
		w.read() // a node proposes the new version's commands only when it has seen that version
	}
	return err
}

// must fails the test unless the command is carried out.
func (w *twin) must(c arbiter.Command) {
	w.t.Helper()
	if err := w.propose(c); err != nil {
		w.t.Fatalf("%v: %v", c, err)
	}
}

// refused fails the test unless the command is refused with the code.
func (w *twin) refused(code arbiter.Code, c arbiter.Command) {
	w.t.Helper()
	if err := w.propose(c); arbiter.RefusedAs(err) != code {
		w.t.Fatalf("%v: %v, want it refused as %s", c, err, code)
	}
}

// read compares what every node reads.
func (w *twin) read() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	for name, l := range w.ledgers {
		got, err := l.Read(ctx)
		if err != nil {
			w.t.Fatalf("read at %s: %v", name, err)
		}
		if d := Diff(w.record, got); d != "" {
			w.t.Errorf("%s reads another record (-Apply +backend):\n%s", name, d)
		}
	}
}

func newTwin(t *testing.T, ledgers map[string]Ledger) *twin {
	return &twin{t: t, ledgers: ledgers}
}

// takeOver is the life of a group with a fence.
func takeOver(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b, c := Boot("a"), Boot("b"), Boot("c")
	w.refused(arbiter.Unregistered, arbiter.Renew{Boot: a})
	for _, boot := range []arbiter.Boot{a, b, c} {
		w.must(arbiter.Register{Boot: boot})
	}
	w.must(arbiter.Take{Group: "mysql", Boot: a, Protection: arbiter.ProtectFence})
	w.refused(arbiter.Stale, arbiter.Take{Group: "mysql", Boot: b, Protection: arbiter.ProtectFence})
	seen := arbiter.See(w.record, "mysql")
	w.must(arbiter.Renew{Boot: a})
	w.refused(arbiter.Stale, arbiter.Take{Group: "mysql", Boot: b, Protection: arbiter.ProtectFence, Seen: seen})
	w.must(arbiter.Take{Group: "mysql", Boot: b, Protection: arbiter.ProtectFence, Seen: arbiter.See(w.record, "mysql")})
	w.refused(arbiter.NotYours, arbiter.Clear{Group: "mysql", Boot: b, Epoch: 2, Suspect: a, Evidence: arbiter.PowerOffVerified})
	w.refused(arbiter.Unacceptable, arbiter.Clear{Group: "mysql", Boot: b, Epoch: 2, Suspect: a, Evidence: arbiter.Expired})
	w.must(arbiter.Intent{Group: "mysql", Boot: b, Epoch: 2, Suspect: a})
	w.refused(arbiter.NotYours, arbiter.Report{Boot: b, Target: a, Method: "ipmi", Outcome: "unknown"})
	w.must(arbiter.Report{Boot: b, Target: a, Group: "mysql", Epoch: 2, Method: "ipmi", Outcome: "unknown"})
	w.must(arbiter.Intent{Group: "mysql", Boot: b, Epoch: 2, Suspect: a})
	w.must(arbiter.Clear{Group: "mysql", Boot: b, Epoch: 2, Suspect: a, Evidence: arbiter.PowerOffVerified, Method: "ipmi"})
	w.refused(arbiter.FencedBoot, arbiter.Renew{Boot: a})
	watchdogs(w)
	again := arbiter.Boot{Node: "a", Kernel: "kernel-1-a", Incarnation: "incarnation-1-a"}
	w.must(arbiter.Register{Boot: again, Seen: w.record.Nodes["a"].Renewals})
	w.must(arbiter.Move{Node: "c", Group: "mysql", Epoch: 2, To: "a"})
	w.must(arbiter.Release{Group: "mysql", Boot: b, Epoch: 2})
	w.must(arbiter.Take{Group: "mysql", Boot: again, Protection: arbiter.ProtectFence, Seen: arbiter.See(w.record, "mysql")})
	w.must(arbiter.Release{Group: "mysql", Boot: again, Epoch: 3, Dirty: true})
	w.must(arbiter.Attest{Node: "c", Target: again, Seen: w.record.Nodes["a"].Renewals, Operator: "ops", Reason: "unplugged it"})
	w.read()
}

// watchdogs has a group that accepts a watchdog, with c as its suspect: what proves nothing is refused.
// (An empty code is none.)
func watchdogs(w *twin) {
	b, c := Boot("b"), Boot("c")
	accept := arbiter.AcceptOf(arbiter.Released, arbiter.NewBoot, arbiter.PowerOffVerified, arbiter.WatchdogAssumed)
	arm := func(code arbiter.Code, dog arbiter.Watchdog, back uint64) {
		w.refused(code, arbiter.Arm{Boot: c, Seen: w.record.Nodes["c"].Renewals - back, Watchdog: dog})
	}
	hard := arbiter.Watchdog{Device: "iTCO_wdt", TimeoutMS: 1000, Hard: true}
	clear := func(code arbiter.Code, back uint64) {
		w.refused(code, arbiter.Clear{Group: "nfs", Boot: b, Epoch: 2, Suspect: c, Evidence: arbiter.WatchdogAssumed, Seen: w.record.Nodes["c"].Renewals - back})
	}
	w.must(arbiter.Take{Group: "nfs", Boot: c, Protection: arbiter.ProtectFence, Accept: accept})
	w.must(arbiter.Take{Group: "nfs", Boot: b, Protection: arbiter.ProtectFence, Accept: accept, Seen: arbiter.See(w.record, "nfs")})
	clear(arbiter.Unacceptable, 0)
	arm("", arbiter.Watchdog{Device: "Software Watchdog", TimeoutMS: 1000}, 0)
	clear(arbiter.Unacceptable, 0)
	arm(arbiter.Stale, hard, 1)
	arm("", hard, 0)
	w.must(arbiter.Take{Group: "web", Boot: c, Protection: arbiter.ProtectFence})
	clear(arbiter.Unacceptable, 0)
	arm("", hard, 0)
	clear(arbiter.Stale, 1)
	clear("", 0)
	w.refused(arbiter.FencedBoot, arbiter.Renew{Boot: c})
	w.must(arbiter.Register{Boot: arbiter.Boot{Node: "c", Kernel: "kernel-1-c", Incarnation: "incarnation-1-c"}, Seen: w.record.Nodes["c"].Renewals})
}

// randomCommands is a long life with every command, right and wrong.
func randomCommands(t *testing.T, ledgers map[string]Ledger) {
	const seed, steps = 7, 1200
	w, cs := newTwin(t, ledgers), NewCommands(seed)
	did := map[string]int{}
	missing := func() []string {
		return slices.DeleteFunc([]string{
			"Register", "Renew", "Take", "Release", "Clear", "Intent", "Report", "Attest", "Move", "Identify", "Order",
			"Unfence", "Maintain", "ReportPowerOn", "Arm", "OutOfService", "SetDrain", "Owe",
		}, func(kind string) bool { return did["arbiter."+kind+" "] > 0 })
	}
	for i := 0; i < steps || i < 3*steps && len(missing()) > 0; i++ { // a rare command may need more steps
		c := cs.Next(w.record)
		err := w.propose(c)
		did[fmt.Sprintf("%T %s", c, arbiter.RefusedAs(err))]++
	}
	w.read()
	for _, kind := range missing() {
		t.Errorf("seed %d carried out no %s: %v", seed, kind, did)
	}
}

// manyFences goes beyond what the ledger keeps of finished fences. Attempts that fail alike are one of them.
func manyFences(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b := Boot("a"), Boot("b")
	w.must(arbiter.Register{Boot: a})
	w.must(arbiter.Register{Boot: b})
	w.must(arbiter.Take{Group: "nfs", Boot: a, Protection: arbiter.ProtectFence})
	w.must(arbiter.Take{Group: "nfs", Boot: b, Protection: arbiter.ProtectFence, Seen: arbiter.See(w.record, "nfs")})
	for i := range 70 {
		w.must(arbiter.Intent{Group: "nfs", Boot: b, Epoch: 2, Suspect: a, At: int64(i)})
		w.must(arbiter.Report{Boot: b, Target: a, Group: "nfs", Epoch: 2, Outcome: "unknown", At: int64(i) + 1})
	}
	if f := w.record.Fences; len(f) != 1 || f[0].Times != 70 || f[0].First != 1 || f[0].At != 70 {
		t.Errorf("70 attempts that failed alike became %+v", f)
	}
	for i := range 70 {
		w.must(arbiter.Order{Boot: b, Target: a, Force: true, Operator: "ops", Reason: fmt.Sprint("smoke ", i)})
		w.must(arbiter.Report{Boot: b, Target: a, Outcome: "unknown"})
	}
	if n := len(w.record.Fences); n != 64 {
		t.Errorf("%d fences are kept, want 64", n)
	}
	w.read()
}

// manyGroups declares a boot dead that holds more groups than a transaction of etcd has operations.
func manyGroups(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	a, b := Boot("a"), Boot("b")
	w.must(arbiter.Register{Boot: a})
	w.must(arbiter.Register{Boot: b})
	const groups = 150
	for i := range groups {
		w.must(arbiter.Take{Group: fmt.Sprintf("group-%03d", i), Boot: a, Protection: arbiter.ProtectLease})
	}
	w.must(arbiter.Attest{Node: "b", Target: a, Seen: w.record.Nodes["a"].Renewals, Operator: "ops", Reason: "unplugged it"})
	for name, g := range w.record.Groups {
		if !g.Holder.IsZero() || g.Evidence != arbiter.OperatorAttested {
			t.Errorf("%s: %+v", name, g)
		}
	}
	w.read()
}

// watches checks that watchers learn the newest, never something older, and let go.
func watches(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	reached := make(chan string, len(ledgers))
	const renewals = 40
	for name, l := range ledgers {
		watch := l.Watch(ctx)
		wg.Go(func() {
			var last arbiter.Record
			for n := 0; ; n++ {
				r, open := <-watch
				if !open {
					return
				}
				if n > 0 && r.Index <= last.Index {
					t.Errorf("%s watched index %d after %d", name, r.Index, last.Index)
				}
				if r.Nodes["a"].Renewals < last.Nodes["a"].Renewals {
					t.Errorf("%s watched beat %d after %d", name, r.Nodes["a"].Renewals, last.Nodes["a"].Renewals)
				}
				if last = r; r.Nodes["a"].Renewals == renewals+1 {
					reached <- name
				}
			}
		})
	}
	slow := ledgers["b"].Watch(ctx) // not read until the end
	w.must(arbiter.Register{Boot: Boot("a")})
	for range renewals {
		w.must(arbiter.Renew{Boot: Boot("a")})
	}
	limit := time.After(patience)
	for range ledgers {
		select {
		case <-reached:
		case <-limit:
			t.Fatal("not every watcher learned of the last beat")
		}
	}
	// A node serves its watchers one by one. A new watch begins only when it has served them all.
	for name, l := range ledgers {
		if r := <-l.Watch(ctx); r.Nodes["a"].Renewals != renewals+1 {
			t.Errorf("a late watcher at %s gets beat %d, want %d", name, r.Nodes["a"].Renewals, renewals+1)
		}
	}
	if r := <-slow; r.Nodes["a"].Renewals != renewals+1 {
		t.Errorf("a slow reader gets beat %d first, want the newest, %d", r.Nodes["a"].Renewals, renewals+1)
	}
	cancel()
	wg.Wait() // every channel is closed
}

// takers race for one group, again and again.
func takers(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	for _, n := range Nodes {
		w.must(arbiter.Register{Boot: Boot(n)})
	}
	for round := range 10 {
		sight := arbiter.See(w.record, "mysql")
		codes := race(t, ledgers, func(node string) arbiter.Command {
			return arbiter.Take{Group: "mysql", Boot: Boot(node), Protection: arbiter.ProtectLease, Seen: sight}
		})
		winner := ""
		for node, code := range codes {
			switch {
			case code == "" && winner != "":
				t.Fatalf("round %d: both %s and %s won", round, winner, node)
			case code == "":
				winner = node
			case code != arbiter.Stale:
				t.Fatalf("round %d: %s was refused as %s", round, node, code)
			}
		}
		if winner == "" {
			t.Fatalf("round %d: nobody won: %v", round, codes)
		}
		var err error
		if w.record, err = ledgers["a"].Read(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.must(arbiter.Release{Group: "mysql", Boot: Boot(winner), Epoch: w.record.Groups["mysql"].Epoch})
	}
}

// race has every node propose at once.
func race(t *testing.T, ledgers map[string]Ledger, command func(node string) arbiter.Command) map[string]arbiter.Code {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	codes := map[string]arbiter.Code{}
	for node, l := range ledgers {
		wg.Go(func() {
			_, err := submit(ctx, l, command(node))
			code := arbiter.RefusedAs(err)
			if err != nil && code == "" {
				t.Errorf("%s: %v", node, err)
			}
			mu.Lock()
			defer mu.Unlock()
			codes[node] = code
		})
	}
	wg.Wait()
	return codes
}

// renewals checks that concurrent renewals of all nodes are all counted.
func renewals(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	for _, n := range Nodes {
		w.must(arbiter.Register{Boot: Boot(n)})
	}
	const rounds = 20
	for range rounds {
		race(t, ledgers, func(node string) arbiter.Command { return arbiter.Renew{Boot: Boot(node)} })
	}
	r, err := ledgers["b"].Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range Nodes {
		if got := r.Nodes[n].Renewals; got < rounds+1 {
			t.Errorf("%s beat %d times, and %d are in the ledger", n, rounds, got-1)
		}
	}
}
