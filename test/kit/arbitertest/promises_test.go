package arbitertest

import (
	"fmt"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// brokenPromise says what a step did that a detach or a power cycle rules out, or "".
func brokenPromise(was, is arbiter.Record, c arbiter.Command) string {
	_, detaches := c.(arbiter.Detach)
	for name, g := range is.Groups {
		before, d := was.Groups[name], g.Data
		switch {
		case d.IsDetached() && (d.Standby != "" || !g.Holder.IsZero() && g.Holder.Node != d.Primary):
			return "a detached database has a standby, or another holder than its primary"
		case d.IsDetached() && before.Data.IsDetached() && d.Primary != before.Data.Primary:
			return "a detached database has another primary"
		case d.Standby != "" && d.IsOrdinary(d.Standby):
			return "an ordinary server is the standby"
		case d.Standby != "" && d.CopyOf(d.Standby) == "":
			return "a copy that isn't trusted is the standby"
		case d.GivenUp == before.Data.GivenUp && d.Serial == before.Data.Serial && d.Heartbeat.Epoch < before.Data.Heartbeat.Epoch:
			return "a heartbeat was forgotten"
		case detaches && d != before.Data && !before.Suspect.IsZero():
			return "a database was detached or attached while a boot was suspected"
		}
		if _, cycled := is.OpenCycle(g.Holder.Node); cycled && is.Current(g.Holder) {
			return "a node holds a group while it is power-cycled"
		}
	}
	if cycle, begins := c.(arbiter.Cycle); begins {
		n := was.Nodes[cycle.Target.Node]
		if n.Cycle.Suspect == cycle.Suspect || !is.Nodes[cycle.Target.Node].Cycle.Owed {
			return "a power cycle is the second one, or owes no power"
		}
	}
	return ""
}

// firstBroken plays random commands until one breaks a promise, and counts those that were agreed.
func firstBroken(apply func(arbiter.Record, arbiter.Command) (arbiter.Record, error)) (string, map[string]int) {
	did := map[string]int{}
	for seed := range uint64(260) {
		cs, r := NewCommands(seed), arbiter.Record{}
		cs.Databases = true
		for range 500 {
			c := cs.Next(r)
			next, err := apply(r, c)
			if err != nil {
				continue
			}
			if why := brokenPromise(r, next, c); why != "" {
				return fmt.Sprintf("seed %d: %v: %s", seed, c, why), did
			}
			did[fmt.Sprintf("%T", c)]++
			r = next
		}
	}
	return "", did
}

func TestDetachAndCycleKeepTheirPromises(t *testing.T) {
	broken, did := firstBroken(arbiter.Apply)
	if broken != "" {
		t.Fatal(broken)
	}
	for _, kind := range []string{"Detach", "AddStandby", "Trust", "Witness", "Cycle", "Cycled"} {
		if n := did["arbiter."+kind]; n < 20 {
			t.Errorf("%s was agreed only %d times", kind, n)
		}
	}
}

func TestADetachThatKeepsTheStandbyIsCaught(t *testing.T) {
	broken, _ := firstBroken(func(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
		next, err := arbiter.Apply(r, c)
		if detach, is := c.(arbiter.Detach); is && err == nil {
			g := next.Groups[detach.Group]
			g.Data.Standby = r.Groups[detach.Group].Data.Standby
			next.Groups[detach.Group] = g
		}
		return next, err
	})
	if broken == "" {
		t.Error("no promise was broken")
	}
}
