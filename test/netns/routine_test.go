package netns_test

import (
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

func withGrace(o *lab.Options) { o.Grace = 30 * time.Second }

// onAllLedgers runs a test with the built-in Raft too.
func onAllLedgers(t *testing.T, test func(*couple), change ...func(*lab.Options)) {
	onOutsideLedgers(t, test, change...)
	t.Run("raft", func(t *testing.T) {
		t.Parallel()
		test(newCouple(t, change...))
	})
}

func TestFailsafeSurvivesABlip(t *testing.T) {
	tier.Long(t)
	onOutsideLedgers(t, func(p *couple) {
		p.must(p.KillLedger())
		p.stays(2)
		p.must(os.WriteFile(p.file(p.first+".broken"), nil, 0o600))
		p.silent()
		p.watch(time.Now(), p.TTL)
		p.must(os.Remove(p.file(p.first + ".broken")))
		p.answers(p.first)
		for range 5 { // at different moments between two renewals
			p.watch(time.Now(), p.TTL+p.TTL/20)
			p.must(p.SetPorts(false, p.first))
			p.watch(time.Now(), p.TTL/2)
			p.must(p.SetPorts(true, p.first))
			p.watch(time.Now(), p.TTL)
			p.answers(p.first)
		}
		p.reportsFailsafe(true, p.first, p.successor)
		p.must(p.StartLedger())
		p.whole()
		p.nobodyShot()
	})
}

func TestALateSwitchPortCostsNoPower(t *testing.T) {
	tier.Long(t)
	onAllLedgers(t, func(p *couple) {
		p.must(p.SetPorts(false, p.first, p.successor))
		p.watch(time.Now(), 10*time.Second)
		p.must(p.SetPorts(true, p.successor))
		p.watch(time.Now(), 18*time.Second)
		p.must(p.SetPorts(true, p.first))
		p.settle()
		p.nobodyShot()

		began := time.Now()
		p.tookOver(p.play(lab.Crash, 0), p.before, "power-off-verified")
		if took := time.Since(began); took > p.Grace/2 {
			p.t.Errorf("an ordinary crash took %v", took)
		}
	}, withGrace)
}

// The holder stops without a quorum. It then boots without the other member, which could fence it.
func TestTheLastNodeToStopCanStartFirst(t *testing.T) {
	tier.Long(t)
	onAllLedgers(t, func(p *couple) {
		p.stopDaemon(p.successor)
		p.must(p.PowerOff(p.successor))
		p.must(p.KillLedger())
		p.stopDaemon(p.first)
		p.must(p.PowerOff(p.first))
		p.silent()
		p.must(p.StartLedger())
		p.must(p.PowerOn(p.first))
		p.answers(p.first)
		p.must(p.PowerOn(p.successor))
		p.whole()
		p.nobodyShot()
	})
}

// The holder's exit ends the quorum just when the other member asks for the group. A take that is
// agreed only after the next boot would name a holder that can't release any more.
func TestTheHolderStopsWithTheLastSpareVote(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := newCouple(t, withGrace)
	for range 4 {
		p.must(p.KillLedger())
		p.watch(time.Now(), 4*p.TTL) // leadership leaves the holder
		for _, node := range []string{p.first, p.successor} {
			p.stopDaemon(node)
			p.must(p.PowerOff(node))
		}
		p.silent()
		p.must(p.StartLedger())
		p.must(p.PowerOn(p.successor))
		p.answers(p.successor)
		p.must(p.PowerOn(p.first))
		p.first, p.successor = p.successor, p.first
		p.whole()
		p.nobodyShot()
	}
}
