package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

const timesSeeds = 20

// settled plays a world without faults in which g1 has been held for a while, for some seeds.
func settled(t *testing.T, protection arbiter.Protection, bend func(*Plan), play func(w *World, holder *Node)) {
	t.Helper()
	for seed := range uint64(timesSeeds) {
		p := PlanOf(seed, protection)
		p.HookTime, p.DeadMan = 0, true
		bend(&p)
		run(t, p, tracer(), func(w *World) {
			if holder := w.begun(); w.Found == "" {
				play(w, holder)
			}
			if w.Found != "" {
				t.Errorf("seed %d: %s", seed, w.Found)
			}
		})
	}
}

func asPlanned(*Plan) {}

// unanswered runs until g1 is up again, and tells for how long nobody answered.
func (w *World) unanswered(limit time.Duration) (time.Duration, bool) {
	end, out, since := w.now+limit, time.Duration(0), time.Duration(-1)
	w.queue.add(end, func() {})
	for w.now < end && w.Found == "" && w.act() {
		switch up := len(w.upOn("g1")) > 0; {
		case !up && since < 0:
			since = w.now
		case up && since >= 0:
			out, since = out+w.now-since, -1
		}
	}
	return out, since < 0
}

// TestCrashIsOverInTime is the bound of the guarantees: ttl × 1.01 + margin + the fence + 100 ms
// after a crash.
func TestCrashIsOverInTime(t *testing.T) {
	device := 4*40*time.Millisecond + commandLimit + 1500*time.Millisecond + 200*time.Millisecond + 500*time.Millisecond
	for _, protection := range []arbiter.Protection{fenced, leased} {
		var worst time.Duration
		settled(t, protection, asPlanned, func(w *World, holder *Node) {
			holder.halt("machine crashes")
			out, up := w.unanswered(15 * time.Second)
			limit := w.silence()*1005/1000 + 100*time.Millisecond
			if protection == fenced {
				limit += device
			}
			if !up || out > limit {
				t.Errorf("%s, seed %d: out for %v (up: %v), limit %v", protection, w.plan.Seed, out, up, limit)
			}
			worst = max(worst, out)
		})
		t.Logf("%s: %v at worst", protection, worst)
	}
}

// TestBlockedFencerLetsAnotherTry is a crash after which the first node to try doesn't reach the
// power device, while the other does.
func TestBlockedFencerLetsAnotherTry(t *testing.T) {
	yields := 0
	var worst time.Duration
	settled(t, fenced, func(p *Plan) { p.Members = 3 }, func(w *World, holder *Node) {
		blocked := w.nodes[(holder.index+1+int(w.plan.Seed%2))%3]
		blocked.unreached[holder.name]++
		epoch := w.ledger.record.Groups["g1"].Epoch
		holder.halt("machine crashes")
		out, up := w.unanswered(25 * time.Second)
		g := w.ledger.record.Groups["g1"]
		attempts := 3*callLimit + 3*time.Second // and the pauses between them
		limit := w.silence()*1005/1000 + attempts + 3*claim.RenewInterval(w.plan.TTL) + 3*time.Second
		if !up || out > limit {
			t.Errorf("seed %d: out for %v (up: %v), limit %v; %s holds it", w.plan.Seed, out, up, limit, g.Holder.Node)
		}
		if g.Epoch > epoch+1 {
			yields++
		}
		worst = max(worst, out)
	})
	if yields < timesSeeds/4 {
		t.Errorf("only %d of %d yielded", yields, timesSeeds)
	}
	t.Logf("%v at worst, %d yielded", worst, yields)
}

// TestHandOverIsShort is the bound of a planned move, the hooks not counted: 20 ms. Here a message
// takes 5 ms at most and a kernel call half of one; a hand-over needs four and two of them in a
// row.
func TestHandOverIsShort(t *testing.T) {
	var worst time.Duration
	settled(t, fenced, asPlanned, func(w *World, holder *Node) {
		if w.plan.Seed%2 == 0 {
			holder.stop()
		} else {
			to := w.nodes[(holder.index+1)%w.plan.Members]
			w.switchover(to, to, "g1")
		}
		out, up := w.unanswered(5 * time.Second)
		now := w.ledger.record.Groups["g1"].Holder.Node
		if !up || out == 0 || out > 21*time.Millisecond || now == holder.name || w.audit.Shots > 0 {
			t.Errorf("seed %d: out for %v (up: %v), from %s to %s", w.plan.Seed, out, up, holder.name, now)
		}
		worst = max(worst, out)
	})
	t.Logf("%v at worst", worst)
}

// TestNoQuorumStopsAtTheDeadline is G6: a holder without a quorum stops at its lease's deadline
// less the margin, by its own clock: not at the first error, and not later.
func TestNoQuorumStopsAtTheDeadline(t *testing.T) {
	settled(t, fenced, asPlanned, func(w *World, holder *Node) {
		w.ledger.setDown(true)
		w.runTo(w.now + 10*time.Millisecond) // answers under way arrive
		stop := holder.clock.When(w.audit.granted[holder.bootID()] - w.plan.Margin)
		w.runTo(stop - time.Millisecond)
		if !holder.answers("g1") {
			t.Errorf("seed %d: %s let go before its deadline", w.plan.Seed, holder.name)
		}
		late := w.plan.TTL * time.Duration(w.plan.Drift) / million // of a timer, which runs at the kernel's rate
		w.runTo(stop + late + 2*time.Millisecond)
		if up := w.upOn("g1"); len(up) > 0 {
			t.Errorf("seed %d: %v answers after the deadline", w.plan.Seed, up)
		}
		w.runTo(stop + 20*time.Second)
		if _, up := w.unanswered(time.Second); up {
			t.Errorf("seed %d: g1 is up without a quorum", w.plan.Seed)
		}
	})
}

// TestKilledDaemonKeeps is a restart within the lease: no flap, and nobody is fenced.
func TestKilledDaemonKeeps(t *testing.T) {
	settled(t, fenced, asPlanned, func(w *World, holder *Node) {
		before := w.ledger.record.Groups["g1"]
		holder.kill("daemon killed")
		w.after(300*time.Millisecond, holder.start)
		out, up := w.unanswered(20 * time.Second)
		if g := w.ledger.record.Groups["g1"]; !up || out > 0 || g != before || w.audit.Shots > 0 {
			t.Errorf("seed %d: out for %v (up: %v), %+v became %+v", w.plan.Seed, out, up, before, g)
		}
	})
}
