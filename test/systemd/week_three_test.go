package systemd

import (
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestAWeekWithThreeMembers is the ordinary week with a third database server in place of the arbiter.
func TestAWeekWithThreeMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) { playWeek(t, threeMembers, e) })
	}
}

// withThreeMembers leaves a step out of the week of a pair.
func (w *week) withThreeMembers(step func()) func() {
	if !w.lab.ThreeMembers {
		return nil
	}
	return step
}

// takeStandbyOutOfService expects the third member to replace it, and to stay when it is back.
func (w *week) takeStandbyOutOfService() {
	p := w.settled()
	for _, command := range []string{"node standby " + p.backup + " --reason patching", "node online " + p.backup} {
		work := func() { w.t.Log(w.run(p.backup, "solevip "+command+"; sleep 3; solevip db status || true")) }
		if w.becomesAsynchronous(p.holder, func() { w.unnoticed(command, work) }) {
			w.t.Errorf("commits became asynchronous after %s", command)
		}
		if w.settled().backup == p.backup {
			w.t.Errorf("%s is the standby after %s", p.backup, command)
		}
	}
}

func (w *week) switchOverToThird() {
	before := w.settled()
	third := w.third(before.holder, before.backup)
	w.t.Log(w.run(before.backup, "solevip switchover orders --to "+third))
	if after := w.settled(); after.holder != third || after.epoch != before.epoch+1 {
		w.t.Fatalf("the group went from %+v to %+v, want one move to %s", before, after, third)
	}
}

func (w *week) keepDown() {
	w.mayPage = true
	w.stopServers(w.settled().holder, "systemctl stop "+w.engine.unit)
	time.Sleep(10 * time.Second) // in which a crashed server would be started
	w.must(w.onAll(w.members, "systemctl is-active "+w.engine.unit+" | grep -x inactive"))
	w.must(w.onAll(w.members, "systemctl start "+w.engine.unit))
}

// shootEach does the trial that init recommends.
func (w *week) shootEach() {
	w.mayPage, w.mayFence = true, true
	for i, target := range w.members {
		peer := w.members[(i+1)%len(w.members)]
		w.run(peer, "solevip switchover orders --to "+peer)
		w.t.Log(w.run(peer, "solevip fence test "+target+" --shoot --yes-i-mean "+target))
		w.awaitBoot(target)
		if p := w.settled(); p.holder != peer {
			w.t.Fatalf("%s is the primary after the test of %s", p.holder, target)
		}
	}
}

func (w *week) leave() {
	w.mayPage = true
	w.detach()
}
