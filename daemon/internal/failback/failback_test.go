package failback

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
)

const wall = 1_800_000_000_000

// facts has a group on b, whose members a, b and c have falling priorities and a delay of 5 s.
func facts(change ...func(*Facts)) Facts {
	delay := 5 * time.Second
	f := Facts{
		Config: &snapshot.GroupConfig{
			Preempt: true, Members: []string{"a", "b", "c"}, Priority: map[string]uint8{"a": 200, "b": 150, "c": 100},
			PreemptDelay: map[string]time.Duration{"a": delay, "b": delay, "c": delay},
		},
		Holder: "b", Wall: wall, Ranks: map[string]arbiter.Rank{"a": {Priority: 200}, "b": {Priority: 150}, "c": {Priority: 100}},
	}
	for _, c := range change {
		c(&f)
	}
	return f
}

func returned(times int, ago time.Duration) func(*Facts) {
	return func(f *Facts) { f.State.Returns, f.State.At = times, wall-ago.Milliseconds() }
}

func holderFails(f *Facts) { f.Ranks["b"] = arbiter.Rank{Priority: 50, Failing: 1} }

func TestWait(t *testing.T) {
	longDelay := func(f *Facts) { f.Config.PreemptDelay["a"] = 5 * time.Minute }
	for _, tt := range []struct {
		name, member string
		facts        Facts
		failed       int
		want         time.Duration
	}{
		{"the first return waits for the delay", "a", facts(), 0, 5 * time.Second},
		{"the second waits at least 10 s", "a", facts(returned(1, time.Minute)), 0, 10 * time.Second},
		{"the third waits three times as long", "a", facts(returned(2, time.Minute)), 0, 30 * time.Second},
		{"a long delay backs off too", "a", facts(longDelay, returned(2, time.Minute)), 0, 15 * time.Minute},
		{"an hour is the most", "a", facts(returned(1<<30, time.Minute)), 0, time.Hour},
		{"old returns are forgotten", "a", facts(returned(9, 121*time.Minute)), 0, 5 * time.Second},
		{"a clock that went back forgets nothing", "a", facts(returned(2, -24*time.Hour)), 0, 30 * time.Second},
		{"no back-off delays a failover", "a", facts(returned(9, 0), holderFails), 3, 5 * time.Second},
		{"but not before the delay", "a", facts(longDelay, returned(9, 0), holderFails), 0, 5 * time.Minute},
		{"a database that has just been handed over may be stopping", "a", facts(func(f *Facts) { f.Config.Database, f.HandedOver = true, "a" }), 0, 10 * time.Second},
		{"a move away doesn't back off", "c", facts(returned(9, 0), holderFails), 0, 5 * time.Second},
		{"failed attempts back off", "a", facts(), 2, 30 * time.Second},
	} {
		if got := tt.facts.wait(tt.member, tt.failed); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestOnlyReturnsAreCounted(t *testing.T) {
	type request = arbiter.FailbackRequest
	before, earlier := returned(2, time.Minute), wall-time.Minute.Milliseconds()
	for _, tt := range []struct {
		name, to string
		facts    Facts
		want     request
	}{
		{"a failback", "a", facts(before), request{Serial: 1, Returns: 3, At: wall}},
		{"a failover that returns", "a", facts(before, holderFails),
			request{Serial: 1, Returns: 3, At: wall, Bounces: 1, Failover: true}},
		{"a move away", "c", facts(before, holderFails), request{Serial: 1, Returns: 2, At: earlier, Failover: true}},
		{"release 0.5.0 can read it", "a", facts(before, holderFails, oldLedger),
			request{Serial: 1, Returns: 3, At: wall}},
	} {
		if got := tt.facts.Request(tt.to); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestPinFor(t *testing.T) {
	for _, tt := range []struct {
		name, to string
		facts    Facts
		want     arbiter.Pin
	}{
		{"a member of lower priority", "c", facts(), arbiter.Pin{Node: "c"}},
		{"also while the preferred one is down", "b", facts(func(f *Facts) { delete(f.Ranks, "a") }), arbiter.Pin{Node: "b"}},
		{"the preferred member", "a", facts(), arbiter.Pin{}},
		{"unless its check fails", "a", facts(func(f *Facts) { f.Ranks["a"] = arbiter.Rank{Priority: 1, Failing: 1} }), arbiter.Pin{Node: "a", Failing: 1}},
		{"a group without preempt", "c", facts(func(f *Facts) { f.Config.Preempt = false }), arbiter.Pin{}},
	} {
		if got := tt.facts.PinFor(tt.to, true); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
		if got := tt.facts.PinFor(tt.to, false); got != (arbiter.Pin{Node: tt.want.Node}) {
			t.Errorf("%s, without force: %+v", tt.name, got)
		}
	}
}

func TestPreferred(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		facts      Facts
	}{
		{"the highest priority", "a", facts()},
		{"also while it is down", "a", facts(func(f *Facts) { delete(f.Ranks, "a") })},
		{"the holder itself", "", facts(func(f *Facts) { f.Holder = "a" })},
		{"an asynchronous member never is", "", facts(func(f *Facts) { f.Config.Async = []string{"a"} })},
		{"a member that a weight prefers", "c", facts(holderFails, func(f *Facts) { delete(f.Ranks, "a") })},
		{"the one that will take the group", "c", facts(holderFails, func(f *Facts) { f.Ranks["c"] = arbiter.Rank{Priority: 100, Due: wall} })},
	} {
		if got := tt.facts.Preferred(); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A holder that has just reloaded reports no priority. A positive weight would be missing from it.
func TestAnUnreportedWeightMovesNothing(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")})
	cl, c := snap.Cluster, snap.Group("db").Config
	c.Weighted = true
	report := func(node string, priority uint8) bool {
		n := cl.Record.Nodes[node]
		n.Ranks = arbiter.Ranks(map[string]arbiter.Rank{"db": {Priority: priority}}, nil)
		cl.Record.Nodes[node] = n
		f := FactsOf(cl, "db", c, time.Time{})
		return f.Outranks("db1", f.Holder)
	}
	if report("db1", 102) || report("db2", 102) || !report("db2", 100) {
		t.Error("db1 should outrank db2 only once db2 has reported a lower priority")
	}
}

func TestOnlyALastingObstacleBeginsTheDelayAnew(t *testing.T) {
	var timer Timer
	for _, step := range []struct {
		second   time.Duration
		obstacle Obstacle
		move     bool
	}{
		{0, Obstacle{}, false},
		{3, Obstacle{Why: "lag"}, false},
		{4, Obstacle{}, false},
		{6, Obstacle{Why: "no fresh proof", Passing: true}, false},
		{8, Obstacle{}, false},
		{9, Obstacle{Why: "no fresh proof", Passing: true}, false},
		{10, Obstacle{}, true},
	} {
		if p := timer.Step(step.second*time.Second, "a", facts(), func() Obstacle { return step.obstacle }); p.Move != step.move {
			t.Errorf("at %d s: %+v", step.second, p)
		}
	}
}

func TestResumingEndsTheBackOffOfFailedAttempts(t *testing.T) {
	var timer Timer
	none := func() Obstacle { return Obstacle{} }
	timer.Failed(0)
	timer.Failed(0)
	if p := timer.Step(0, "a", facts(), none); p.At != 30*time.Second {
		t.Errorf("after two failures: %+v", p)
	}
	if p := timer.Step(0, "a", facts(func(f *Facts) { f.State.Resumed = 3 }), none); p.At != 5*time.Second {
		t.Errorf("resumed: %+v", p)
	}
}

func oldLedger(f *Facts) { f.OldLedger = true }

func pinned(failing int) func(*Facts) {
	return func(f *Facts) { f.State.Pin = arbiter.Pin{Node: "b", Failing: failing} }
}

func TestBrake(t *testing.T) {
	maintenance, drain := func(f *Facts) { f.Maintenance = true }, func(f *Facts) { f.Draining = true }
	twoFail := func(f *Facts) { f.Ranks["b"] = arbiter.Rank{Priority: 9, Failing: 2} }
	suspended := func(f *Facts) { f.State.Suspended.Node = "a" }
	noClients := func(f *Facts) { f.AwaitsClients = true }
	fails := func(priority uint8, checks int) func(*Facts) {
		return func(f *Facts) { f.Ranks["a"] = arbiter.Rank{Priority: priority, Failing: checks} }
	}
	for _, tt := range []struct {
		name  string
		facts Facts
		want  api.FailbackState
	}{
		{"a pin delays a failback", facts(pinned(0)), api.FailbackPinned},
		{"so does a maintenance", facts(maintenance), api.FailbackInMaintenance},
		{"and a drain", facts(drain), api.FailbackDraining},
		{"and missing clients", facts(noClients), api.FailbackAwaitsClients},
		{"none delays a failover", facts(holderFails, pinned(0), maintenance, drain, noClients), ""},
		{"a lighter check is healthier", facts(holderFails, fails(195, 1), maintenance), ""},
		{"the same check is not", facts(holderFails, fails(100, 1), maintenance), api.FailbackInMaintenance},
		{"a forced switchover holds", facts(holderFails, pinned(1)), api.FailbackPinned},
		{"until a further check fails", facts(pinned(1), twoFail), ""},
		{"a failed stop suspends both", facts(holderFails, suspended), api.FailbackSuspended},
		{"an old ledger would refuse it", facts(holderFails, pinned(0), maintenance, oldLedger),
			api.FailbackInMaintenance},
		{"but only in a maintenance", facts(holderFails, pinned(0), drain, oldLedger), ""},
	} {
		if got := tt.facts.Brake("a"); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestWhenAFailoverIsDue(t *testing.T) {
	const now = time.Hour
	bounced := func(times int) func(*Facts) {
		return func(f *Facts) { returned(times, time.Minute)(f); f.State.Bounces = times }
	}
	for _, tt := range []struct {
		name     string
		facts    Facts
		healthy  time.Duration // for how long the member has been
		failures int           // of requests, just now
		want     time.Duration
	}{
		{"one flapping member delays nothing", facts(holderFails, returned(9, 0)), 0, 0, 5 * time.Second},
		{"the second bounce is free", facts(holderFails, bounced(1)), 0, 0, 5 * time.Second},
		{"the third needs a steady member", facts(holderFails, bounced(2)), 0, 0, 30 * time.Second},
		{"which it may be already", facts(holderFails, bounced(3)), 2 * time.Minute, 0, 5 * time.Second},
		{"ten minutes are the most", facts(holderFails, bounced(99)), time.Minute, 0, 9 * time.Minute},
		{"an old ledger counts every return", facts(holderFails, returned(2, 0), oldLedger), 0, 0, 30 * time.Second},
		{"a failed request is repeated within a minute", facts(holderFails), now, 9, time.Minute},
	} {
		var timer Timer
		timer.HealthChanged(now - tt.healthy)
		for range tt.failures {
			timer.Failed(now)
		}
		if p := timer.Step(now, "a", tt.facts, func() Obstacle { return Obstacle{} }); p.At-now != tt.want {
			t.Errorf("%s: in %v, want %v", tt.name, p.At-now, tt.want)
		}
	}
}

func TestAForcedPinEndsWhenItsCheckPasses(t *testing.T) {
	in := arbiter.Group{Epoch: 2, Holder: snapshottest.Boot("b")}
	in.Failback.Pin = arbiter.Pin{Node: "b", Failing: 1}
	nginx, disk := arbiter.FailedCheck{Name: "nginx", Weighted: true}, arbiter.FailedCheck{Name: "disk", Weighted: true}
	for name, then := range map[string][]arbiter.FailedCheck{"all pass": nil, "another fails instead": {disk}} {
		var a Accepted
		if c, due := a.Step("b", "web", in, []arbiter.FailedCheck{nginx}); due {
			t.Errorf("%s: %v while the check still fails", name, c)
		}
		if c, due := a.Step("b", "web", in, then); !due || c.Pin != (arbiter.Pin{Node: "b"}) {
			t.Errorf("%s: %+v, due: %v", name, c, due)
		}
		if _, due := a.Step("b", "web", in, []arbiter.FailedCheck{nginx}); !due {
			t.Errorf("%s: a new failure is accepted before the ledger has agreed", name)
		}
	}
}
