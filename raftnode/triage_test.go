package raftnode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// triageOf is for guests whose names say whether they hold a group, and since when.
func triageOf(guests int64, now time.Time) *triage {
	ages := map[string]time.Duration{"old": time.Hour, "young": time.Minute}
	return &triage{span: 600 * time.Millisecond, guests: func() int64 { return guests }, standing: func(_, guest string) standing {
		return standing{ages[guest] > 0, now.Add(-ages[guest])}
	}}
}

func tickets(count int, guest string, c arbiter.Command, now time.Time) (out []*ticket) {
	for range count {
		out = append(out, &ticket{guest: guest, command: c, came: now, until: now.Add(1500 * time.Millisecond)})
	}
	return out
}

func guestsOf(list []*ticket) string {
	count := map[string]int{}
	for _, t := range list {
		count[t.guest]++
	}
	return strings.TrimPrefix(fmt.Sprint(count), "map")
}

func TestTriageServesTheOldestLeaseFirstAndHoldsChallengersBack(t *testing.T) {
	now, beat := time.Now(), arbiter.Beat{}
	door := triageOf(100, now)
	door.finished(50, time.Second)
	round, rest := door.choose(now, slices.Concat(tickets(20, "standby", beat, now), tickets(40, "young", beat, now), tickets(40, "old", beat, now)))
	if got := guestsOf(round); got != "[old:40 young:10]" {
		t.Errorf("50 places went to %s", got)
	}
	if stay, _, _ := door.turnAway(now.Add(door.span), rest); len(stay) != 50 {
		t.Errorf("only %s wait for a second round", guestsOf(stay))
	}
	now = now.Add(2 * door.span)
	_, away, pause := door.turnAway(now, rest)
	if len(away) != 50 || pause < wire.ComeBack {
		t.Errorf("%s are turned away for %v", guestsOf(away), pause)
	}

	from := func(node string) arbiter.Take {
		return arbiter.Take{Boot: arbiter.Boot{Node: "db2"}, Seen: arbiter.Sight{Holder: arbiter.Boot{Node: node}}}
	}
	served := func(at time.Time) string {
		round, _ := door.choose(at, slices.Concat(
			tickets(1, "challenger", from("db1"), at), tickets(1, "old", from("db1"), at), tickets(1, "heir", from(""), at), tickets(1, "young", beat, at)))
		return guestsOf(round)
	}
	if got := served(now.Add(pause)); got != "[heir:1 young:1]" {
		t.Errorf("before the holder must be back, %s are served", got)
	}
	if got := served(now.Add(pause + wire.ComeBack)); got != "[challenger:1 heir:1 old:1 young:1]" {
		t.Errorf("after that, %s are served", got)
	}
}

func TestOneSlowRoundTurnsNoHolderAway(t *testing.T) {
	now := time.Now()
	door := triageOf(2000, now)
	door.finished(100, time.Second)
	round, _ := door.choose(now, slices.Concat(tickets(1000, "standby", arbiter.Beat{}, now), tickets(1000, "old", arbiter.Beat{}, now)))
	if got := guestsOf(round); got != "[old:1000]" {
		t.Errorf("the next round has %s", got)
	}
}

func TestAGuestThatDoesNotReadHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, begun := rounds{node: &Node{}}, time.Now()
		var answered [3]time.Duration
		r.each(make([]*ticket, 3), func(i int, _ *ticket) {
			if i == 0 {
				time.Sleep(wire.GreetLimit)
			}
			answered[i] = time.Since(begun)
		})
		took := time.Since(begun)
		if r.node.wg.Wait(); took != anotherSender || answered != [3]time.Duration{wire.GreetLimit, anotherSender, anotherSender} {
			t.Errorf("the round took %v, and the answers %v", took, answered)
		}
	})
}
