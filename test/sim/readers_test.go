package sim

import (
	"fmt"
	"testing"
	"time"
)

// Stories of the readers' VIP, g2, with three members.

var trioWithReaders = threeMembers(goesAlone, withReaders, func(p *Plan) { p.Arbiter = false })

func readersStories() []story {
	all := []story{
		{"the readers stay when the standby changes", trioWithReaders, ofTrio(trio.readersOutlastStandby)},
		{"the readers stay through a failover", trioWithReaders, ofTrio(trio.readersOutlastFailover)},
		{"the readers leave a promoted standby once", trioWithReaders, ofTrio(trio.readersLeavePromoted)},
		{"the readers' replica dies, and then the other", trioWithReaders, ofTrio(trio.readersLoseReplicas)},
		{"all nodes ask for a drain at once", trioWithReaders, ofTrio(patchRound())},
	}
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		name := fmt.Sprint("a patch round in the order ", order)
		all = append(all, story{name, trioWithReaders, ofTrio(patchRound(order...))})
	}
	return all
}

func TestReadersStories(t *testing.T) { playAll(t, readersStories(), storySeeds(1)) }

// putReadersOn lets a check of the other replica fail, until this one has the readers.
func (t trio) putReadersOn(replica *Server) {
	other := map[*Server]*Server{t.former: t.third, t.third: t.former}[replica]
	t.check(other.n, "g2", false)
	t.awaits(replica.n.name+" serves the readers", func() bool { return replica.n.answers("g2") })
	t.check(other.n, "g2", true)
	t.runTo(t.now + 5*time.Second)
}

// readersMove plays something, and wants the readers to have moved so many times, to one server.
func (t trio) readersMove(want uint64, to *Server, play func()) {
	before := t.ledger.record.Groups["g2"].Epoch
	play()
	t.runTo(t.now + time.Minute)
	if moves := t.ledger.record.Groups["g2"].Epoch - before; moves != want || !to.n.answers("g2") {
		t.fail("readers", "they have moved %d times, and are on %v; want %d, and %s",
			moves, t.upOn("g2"), want, to.n.name)
	}
}

func (t trio) readersOutlastStandby() {
	t.putReadersOn(t.former)
	t.readersMove(0, t.former, func() {
		t.check(t.former.n, "g1", false)
		t.runTo(t.now + 15*time.Second)
		t.awaits("the standby is replaced", func() bool { return t.d.record.Data.Standby == t.third.n.name })
	})
}

func (t trio) readersOutlastFailover() {
	t.putReadersOn(t.third)
	t.readersMove(0, t.third, func() {
		t.primary.n.halt("machine crashes")
		t.servesWithin(t.former, tolerance)
	})
}

func (t trio) readersLeavePromoted() {
	t.putReadersOn(t.former)
	t.readersMove(1, t.third, func() {
		t.primary.contract(slowStart, time.Hour)
		t.primary.die("crashes")
		t.servesWithin(t.former, tolerance)
	})
}

func (t trio) readersLoseReplicas() {
	t.putReadersOn(t.former)
	for _, step := range [][2]*Server{{t.former, t.third}, {t.third, t.primary}} {
		t.readersMove(1, step[1], func() {
			step[0].contract(slowStart, time.Hour)
			step[0].die("crashes")
		})
	}
}

// patchRound reboots the readers' replica (0), the other one (1) and the primary (2) in an order.
// Without one, all ask at once.
func patchRound(order ...int) func(trio) {
	return func(t trio) {
		servers := []*Server{t.former, t.third, t.primary}
		if t.plan.Seed%2 == 0 {
			servers[0], servers[1] = servers[1], servers[0]
		}
		t.putReadersOn(servers[0])
		t.settled()
		before, most := t.ledger.record.Groups["g2"].Epoch, uint64(2)
		if len(order) == 0 {
			t.awaitsDrains(t.drainAll(reboots)...)
			most = 1
		}
		for _, i := range order {
			t.awaitsDrains(t.drain(servers[i].n, reboots))
		}
		t.awaitsWell()
		g := t.ledger.record.Groups["g2"]
		if g.Epoch-before > most || g.Holder.Node == t.d.record.Data.Primary {
			t.fail("readers", "they have moved %d times, and are on %s", g.Epoch-before, g.Holder.Node)
		}
	}
}
