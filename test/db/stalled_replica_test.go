package db_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/dbstatus"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// onThreeIdleMembers runs a test with each kind of server.
func onThreeIdleMembers(t *testing.T, test func(b *bed, primary, standby, replica string)) {
	for _, kind := range eachKind {
		s := scenario{name: "three members", o: options{third: true}}.with(kind)
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			b := newBed(t, builtIn{}, s.o)
			primary := b.primaryNode()
			b.load.end()
			defer b.pauseBackups()() // a planned replacement waits for their locks
			defer b.freeConnections()()
			for _, node := range b.servers {
				b.await(node+" is not full", func() bool {
					return !slices.ContainsFunc(b.tasksAbout("arb", node), func(p api.Problem) bool { return p.Code == problem.ConnectionsFull })
				})
			}
			b.must(b.by.paired(b))
			standby := b.databaseStatus(primary).Standby
			test(b, primary, standby, b.servers[slices.IndexFunc(b.servers, func(n string) bool { return n != primary && n != standby })])
		})
	}
}

func TestAStalledReplicaIsATask(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onThreeIdleMembers(t, func(b *bed, primary, _, replica string) {
		n, _ := lab.NodeNamed(replica)
		_, err := b.RunOn(b.t.Context(), primary, "nft", fmt.Sprintf(
			"add table ip test; add chain ip test out { type filter hook output priority 0; }; add rule ip test out ip daddr %s tcp sport %s drop", n.Addr, b.engine.port()))
		b.must(err)
		b.showsReplicaTask(replica, problem.NotReceiving)
		for range 15 { // attempts to reconnect don't end it
			if time.Sleep(heartbeat); len(b.tasksAbout("arb", replica)) != 1 {
				b.t.Fatalf("the task did not last: %v", b.databaseStatus("arb"))
			}
		}
		_, err = b.RunOn(b.t.Context(), primary, "nft", "delete table ip test")
		b.must(err)
		b.showsRows("arb", map[string]string{replica: "replica streaming 0 s.*"})

		end := b.begin(replica, blockApplier)
		if b.engine.port() == "5432" {
			b.say(primary, meetBlock)
		}
		b.showsRows("arb", map[string]string{replica: `replica [a-z ]+ [2-5]\d s.*`})
		if got := b.tasksAbout("arb", replica); len(got) > 0 {
			b.t.Errorf("while a query blocks replay: %v", got)
		}
		end()
	})
}

func TestAStoppedReplayIsOneTask(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onThreeIdleMembers(t, func(b *bed, primary, _, replica string) {
		if b.engine.port() == "5432" {
			b.mustAsk(primary, "maintenance", "on", "--reason", "replay stays paused")
			b.tells(replica, "replay stays paused")
			b.say(replica, holdApplier)
		} else {
			b.say(replica, spoilReplica)
			b.say(primary, spoilPrimary)
		}
		b.showsReplicaTask(replica, problem.NotApplying)
	})
}

func TestStatusAroundAStandbyOutOfService(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onThreeIdleMembers(t, func(b *bed, primary, standby, replica string) {
		b.await("the replica is a spare", func() bool { return b.databaseStatus("arb").Spare == replica })
		b.succeeds("arb", "switchover", group, "--to", replica, "--dry-run") // a backup's lock counts for 30 s more
		logged, printed := b.watchLog(primary), make(chan string, 1)
		go func() {
			out, err := b.ask("arb", "node", "standby", standby, "--reason", "new memory")
			printed <- fmt.Sprint(out, err)
		}()
		var seen []string
		b.await("the replica can take over", func() bool {
			s, err := b.Status(b.t.Context(), "arb")
			b.must(err)
			seen = slices.Compact(append(seen, dbstatus.Headline(lab.GroupOf(s))))
			return lab.GroupOf(s).Verdict.Successor == replica
		})
		text := strings.Join(append(seen, <-printed), "\n")
		if b.t.Log(text); regexp.MustCompile(`alone|asynchronous|none is available|stopped acknowledging|warning`).MatchString(text) {
			b.t.Error("a planned replacement was shown as a fault")
		}
		logged("replacing the synchronous standby")
		if log, _ := os.ReadFile(b.Log(primary)); regexp.MustCompile(`(?s)replacing the synchronous.*is at risk`).Match(log) {
			b.t.Error("a planned replacement raised an alarm")
		}

		if out := b.mustAsk("arb", "node", "standby", replica, "--reason", "new memory"); !strings.Contains(out, "can't fail over") {
			b.t.Errorf("no warning, although no member in service is left: %s", out)
		}
		b.must(b.PowerOff(primary))
		b.tells("arb", "is down")
		b.showsRows("arb", map[string]string{replica: `sync standby .* no \(out of service\)`})
		if out, _ := b.ask("arb", "db", "status"); !strings.Contains(out, "solevip node online "+replica) || b.member(replica).MayTakeOver {
			b.t.Errorf("no next step, or %s may take over:\n%s", replica, out)
		}
	})
}

// tasksAbout lists the problems that one node knows of a member's replication.
func (b *bed) tasksAbout(asked, member string) []api.Problem {
	s, err := b.Status(b.t.Context(), asked)
	b.must(err)
	return slices.DeleteFunc(s.Problems, func(p api.Problem) bool {
		return p.Node != member || !p.Code.OfDatabase() || p.Code == problem.DiskLow || p.Code == problem.WritesKept
	})
}

// showsReplicaTask waits until both commands show a problem once on every node, and exit with 0.
func (b *bed) showsReplicaTask(replica string, code api.Code) {
	b.t.Helper()
	for _, asked := range b.clusterNodes() {
		var status, db string
		err := b.awaited(asked+" shows "+string(code)+" once", func() bool {
			if time.Sleep(heartbeat / 2); len(b.databaseStatus(asked).ReplicaProblems) != 1 {
				return false
			}
			var statusErr, dbErr error
			status, statusErr = b.ask(asked, "status")
			db, dbErr = b.ask(asked, "db", "status")
			return statusErr == nil && dbErr == nil && strings.Count(status, code.Tag()) == 1 && strings.Count(db, code.Tag()) == 1
		})
		b.t.Logf("on %s:\n%s\n%s", asked, status, db)
		b.must(err)
		if got := b.tasksAbout(asked, replica); len(got) != 1 || got[0].Advice() == "" {
			b.t.Errorf("tasks on %s: %v", asked, got)
		}
	}
}

func TestPlannedWorkIsNoReplicaProblem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onThreeIdleMembers(t, func(b *bed, _, standby, replica string) {
		b.switchover(standby)
		b.must(b.by.paired(b))
		b.rebuild(replica)
		for range 20 {
			if time.Sleep(heartbeat); len(b.databaseStatus("arb").ReplicaProblems) > 0 {
				b.t.Fatal(b.databaseStatus("arb"))
			}
		}
	})
}

func TestADelayedReplicaIsOnlyATask(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	onThreeIdleMembers(t, func(b *bed, _, _, replica string) {
		logged := b.watchLog(replica)
		b.say(replica, delayApplier)
		b.showsReplicaTask(replica, problem.Behind)
		logged("group db is missing a healthy asynchronous replica")
		if !b.databaseStatus(replica).Server.FurtherReplica {
			b.t.Error("its problem would page")
		}
	})
}
