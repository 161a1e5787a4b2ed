package db_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// replayDelay outlasts a move, and is short enough to see PostgreSQL reconnect.
const replayDelay = 45

func TestADelayedMember(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{third: true, moderate: true}
	playOn(t, onAll, onAll, withAsync{}, scenario{name: "moves, drains and a rebuild", o: o,
		befall: func(b *bed, primary, standby string) {
			b.setDelay(third, replayDelay)
			b.heartbeats(primary, 12)
			b.isHealthyAndDelayed(primary, "at first")
			out, err := b.ask(third, "db", "verify", group)
			if !b.isPostgreSQL() && !strings.Contains(out, "is delayed by") {
				b.t.Errorf("db verify: %v\n%s", err, out)
			}

			b.drain(primary)
			b.takenBy(standby)
			b.isHealthyAndDelayed(standby, "after a switchover")

			b.drain(third)
			b.must(b.PowerOff(third))
			b.must(b.PowerOn(third))
			b.isHealthyAndDelayed(standby, "after a reboot")

			b.awaitStandby(standby, primary)
			b.must(b.PowerOff(standby))
			b.takenBy(primary)
			b.whole()
			b.isHealthyAndDelayed(primary, "after a failover")
			b.await("it connects", func() bool { return b.member(third).State == api.DatabaseStreaming })
			b.isHealthyAndDelayed(primary, "once it is connected")

			b.rebuild(third)
			b.heartbeats(primary, 12)
			b.isHealthyAndDelayed(primary, "after a rebuild")

			b.must(b.Cut(lab.Between(third, primary)...))
			b.await("a warning says that it receives nothing", func() bool {
				return len(b.databaseStatus("arb").ReplicaProblems) > 0
			})
			b.must(b.Heal())
			b.setDelay(third, 0) // the judge wants every row on every member
		}})
}

// setDelay uses the engine's statements for a delay of one hour.
func (b *bed) setDelay(node string, seconds int) {
	to := strings.NewReplacer("3600", fmt.Sprint(seconds), "'1h'", fmt.Sprintf("'%ds'", seconds))
	var statements []string
	for _, s := range b.engine.say(delayApplier) {
		statements = append(statements, to.Replace(s))
	}
	b.insist(node, statements)
}

func (b *bed) drain(node string) {
	b.t.Helper()
	b.mustAsk(node, strings.Fields(drainCommand(b, node, ""))...)
}

func (b *bed) isHealthyAndDelayed(primary, when string) {
	b.t.Helper()
	var s api.Status
	isWell := func() bool {
		s, _ = b.Status(b.t.Context(), third)
		isWarning := func(p api.Problem) bool { return p.Node == third && p.Code.OfDatabase() }
		return len(s.Groups) > 0 && lab.GroupOf(s).Database.Primary == primary &&
			b.member(third).State.IsHealthyReplica() && !slices.ContainsFunc(s.Problems, isWarning)
	}
	if err := b.awaited("the delayed member is healthy "+when, isWell); err != nil {
		out, _ := b.ask(third, "db", "status")
		b.t.Fatalf("%v: %+v\n%s", err, s.Problems, out)
	}
	b.heartbeats(primary, 5)
	out, _ := b.ask(third, "db", "status")
	b.t.Logf("%s:\n%s", when, out)
	if behind := b.lastHeartbeat(primary) - b.lastHeartbeat(third); behind < 8 || !isWell() {
		b.t.Fatalf("%s it is %d heartbeats behind, with the problems %+v", when, behind, s.Problems)
	}
	if doctor, _ := b.ask(third, "doctor", "--all"); strings.Contains(doctor, "can't take over now") {
		b.t.Errorf("%s, doctor says:\n%s", when, doctor)
	}
}
