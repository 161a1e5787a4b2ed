package db_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// soakStep is all that a seed decides about one step.
type soakStep struct {
	soakAction
	number int
	on     soakTarget
	lasts  time.Duration // until a fault is repaired, or an operator goes on
	during *soakJob      // runs at the same time, unless it is nil
	delay  time.Duration // between two things that overlap
}

func (s soakStep) String() string {
	text := fmt.Sprintf("%s: %s", s.on, s.name)
	if s.during != nil {
		text += ", during a " + s.during.name
	}
	return text
}

// soakPlan never ends, and doesn't depend on the clock. Each round plays every action once, in a
// random order. A restart would hide a leak, so a stretch follows in which no daemon ends. That
// stretch is longer in each round, so a longer soak finds slower leaks. The opening actions come
// before the first round too, so that a short soak plays them.
func soakPlan(seed uint64, threeMembers bool) iter.Seq[soakStep] {
	every := possibleSteps(threeMembers)
	sparing := slices.DeleteFunc(slices.Clone(every), func(s soakStep) bool { return s.endsDaemon })
	return func(yield func(soakStep) bool) {
		dice := rand.New(rand.NewPCG(seed, 0))
		opening := slices.DeleteFunc(slices.Clone(every), func(s soakStep) bool { return !s.opens })
		for round, number := 1, 0; ; round, opening = round+1, nil {
			for _, steps := range [][]soakStep{opening, every, slices.Repeat(sparing, 4*round)} {
				for _, i := range dice.Perm(len(steps)) {
					if number++; !yield(steps[i].drawn(dice, number)) {
						return
					}
				}
			}
		}
	}
}

// possibleSteps pairs each action with each of its targets.
func possibleSteps(threeMembers bool) (steps []soakStep) {
	absent := theReplica
	if threeMembers {
		absent = theArbiter
	}
	for _, a := range soakActions() {
		for _, on := range a.targets {
			if on != absent {
				steps = append(steps, soakStep{soakAction: a, on: on})
			}
		}
	}
	return steps
}

// drawn fills in a step's random parts. Its length lies on either side of the ttl and of alone_after.
func (s soakStep) drawn(dice *rand.Rand, number int) soakStep {
	s.number = number
	s.lasts = time.Duration(500+dice.IntN(7500)) * time.Millisecond
	s.delay = time.Duration(dice.IntN(100)) * time.Millisecond
	if !s.isJob && !s.opens && dice.IntN(3) == 0 {
		s.during = &soakJobs[dice.IntN(len(soakJobs))]
	}
	return s
}

func firstSteps(seed uint64, threeMembers bool) (steps []soakStep) {
	for step := range soakPlan(seed, threeMembers) {
		if steps = append(steps, step); len(steps) == 200 {
			break
		}
	}
	return steps
}

func TestPlanOfASoakFollowsFromItsSeed(t *testing.T) {
	same := func(a, b soakStep) bool { return a.String() == b.String() && a.lasts == b.lasts && a.delay == b.delay }
	if !slices.EqualFunc(firstSteps(1, false), firstSteps(1, false), same) {
		t.Error("one seed gave two plans")
	}
	if slices.EqualFunc(firstSteps(1, false), firstSteps(2, false), same) {
		t.Error("two seeds gave one plan")
	}
}

func TestPlanOfASoakPlaysEverythingAndLetsDaemonsLive(t *testing.T) {
	for seed := range uint64(20) {
		three := seed%2 == 0
		steps := firstSteps(seed, three)
		for _, a := range soakActions() {
			for _, on := range a.targets {
				played := slices.ContainsFunc(steps, func(s soakStep) bool { return s.name == a.name && s.on == on })
				if played != (three && on != theArbiter || !three && on != theReplica) {
					t.Errorf("seed %d, three members %v: %q on the %s is played: %v", seed, three, a.name, on, played)
				}
			}
		}
		if !slices.ContainsFunc(steps, func(s soakStep) bool { return s.fault && s.during != nil }) {
			t.Errorf("seed %d: no fault overlaps with a job", seed)
		}
		if steps[0].opens != three || steps[1].opens != three {
			t.Errorf("seed %d, three members %v: the soak begins with %v", seed, three, steps[:2])
		}
		var stretch, longest int
		for _, s := range steps {
			if stretch++; s.endsDaemon {
				stretch = 0
			}
			longest = max(longest, stretch)
		}
		if longest < 80 {
			t.Errorf("seed %d: the daemons live for only %d steps", seed, longest)
		}
	}
}
