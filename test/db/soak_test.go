package db_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	soakDuration = flag.Duration("db.soak", 0, "play TestSoak for so long")
	soakSeed     = flag.Uint64("db.seed", 0, "the seed of TestSoak; a random one unless given")
	soakMembers  = flag.Int("db.members", 2, "how many database servers TestSoak has: 2 or 3")
	soakFirst    = flag.Int("db.step", 1, "the step of its plan at which TestSoak begins")
)

// TestSoak plays faults and routine work on one cluster for a long time, and checks the rows, the
// status and the daemons' resources after each step.
func TestSoak(t *testing.T) {
	tier.Long(t)
	if *soakDuration <= 0 {
		tier.Skip(t, tier.Elsewhere, "make soak plays it")
	}
	if *soakMembers != 2 && *soakMembers != 3 {
		t.Fatalf("a soak has 2 or 3 members, not %d", *soakMembers)
	}
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	for _, kind := range eachKind {
		o := scenario{o: options{third: *soakMembers == 3, moderate: true}}.with(kind).o
		t.Run(o.kind(), func(t *testing.T) {
			skipUnlessChosen(t, o)
			t.Parallel()
			s := &soak{kind: o.kind(), seed: cmp.Or(*soakSeed, 1+rand.Uint64N(1e9))}
			s.printf("seed %d; replay: %s", s.seed, s.replayCommand())
			s.setUp(newBed(t, withDefaults{}, o))
			defer s.printSummary()
			if !s.isPostgreSQL() {
				defer s.startComparing()()
			}
			s.run(interrupted)
		})
	}
}

// withDefaults is solevip with the settings that init and db init write.
type withDefaults struct{ builtIn }

func (w withDefaults) options(lo *lab.Options, e engine, o options) {
	w.builtIn.options(lo, e, o)
	lo.ThenOn, lo.Grace, lo.NoArbiter = true, 30*time.Second, o.third
}

// settings are needed only by MariaDB, which gets no file from db init if a control program starts it.
func (withDefaults) settings(e engine) string {
	if _, is := e.(mariaDB); is {
		return e.promise()
	}
	return ""
}

// shopModerately starts clients that commit about 50 rows a second.
func (b *bed) shopModerately(ctx context.Context, l *load) {
	for range 4 {
		l.start(ctx, b, client{dial: time.Second, answer: b.answer, pause: 80 * time.Millisecond}, lab.VIP.String())
	}
	for _, node := range b.servers {
		n, _ := lab.NodeNamed(node)
		l.start(ctx, b, client{past: true, server: node, dial: time.Second, answer: b.answer, pause: 200 * time.Millisecond}, n.Addr.String())
		l.done.Go(func() { b.probe(ctx, l, node, 50*time.Millisecond) })
	}
}

// soak is one run on one database.
type soak struct {
	*bed
	kind    string
	seed    uint64
	began   time.Time
	daemons map[string]*api.Client
	usage   usageLog

	step       soakStep
	before     healthyState   // in which the step began
	background sync.WaitGroup // the step's job
	remarks    []string       // for the step's line
	loaded     int            // the step of the last acknowledged bulk load

	steps, faults, overlaps, moves, fences, rebuilds, checkedRows int

	comparisons       comparisonCounts
	churned, migrated int
}

func (s *soak) setUp(b *bed) {
	s.bed, s.daemons, s.usage = b, map[string]*api.Client{}, usageLog{}
	for _, node := range s.clusterNodes() {
		s.daemons[node] = api.NewClient(s.RunDir(node))
	}
	s.testFences()
	s.mustDo(s.primaryNode(), "CREATE TABLE shop.bulk (id int PRIMARY KEY, step int NOT NULL, filler text)", "GRANT SELECT, INSERT, DELETE ON shop.bulk TO app")
	s.must(s.bulkLoad(s.t.Context()))
	s.before, s.began = s.awaitHealthy(), now()
	s.recordUsage(s.before)
}

// testFences ends the warning about untested fence devices.
func (b *bed) testFences() {
	if b.protection != underLease {
		for i, node := range b.servers {
			b.mustAsk(node, "fence", "test", b.servers[(i+1)%len(b.servers)])
		}
	}
}

// run ends at the first step that fails, so that the bed prints the events of that step.
func (s *soak) run(interrupted context.Context) {
	for step := range soakPlan(s.seed, s.Third) {
		switch {
		case s.t.Failed() || time.Since(s.began) >= *soakDuration:
			return
		case interrupted.Err() != nil:
			s.t.Fatal("the soak was interrupted")
		case step.number >= *soakFirst:
			s.playStep(step)
		}
	}
}

func (s *soak) playStep(step soakStep) {
	s.step, s.from, s.remarks = step, now(), nil
	defer s.printStep()
	s.act()
	after := s.awaitHealthy()
	s.checkRows(after.primary)
	s.checkOnePrimary()
	s.checkOutcome(after)
	s.recordUsage(after)
	s.must(s.usage.leaks())
	if !s.isPostgreSQL() {
		s.must(s.findLoggedDifference())
		s.migrate(after.primary)
	}
	s.before = after
	s.steps++
	if step.fault {
		s.faults++
	}
}

// act plays the step's action, and its job beside it. Only a change of primary, or an action on the
// standby, may break that job off.
func (s *soak) act() {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer s.background.Wait()
	defer cancel()
	done := make(chan error, 1)
	if job := s.step.during; job != nil {
		s.background.Go(func() { done <- job.run(s, ctx) })
		if time.Sleep(s.step.delay); len(done) == 0 {
			s.overlaps++
		}
	}
	s.step.do(s, s.before.node(s.step.on))
	if s.step.during == nil {
		return
	}
	switch err := <-done; {
	case err == nil:
	case s.step.outcome == nothingMoves && s.step.on != theStandby:
		s.t.Fatalf("the %s failed: %v", s.step.during.name, err)
	default:
		s.remark("the job was broken off")
		if *stories {
			s.t.Log(err)
		}
	}
}

func (s *soak) remark(text string) { s.remarks = append(s.remarks, text) }

// printf bypasses the test's log, which would add a file name to each line.
func (s *soak) printf(format string, args ...any) {
	fmt.Printf("%-10s %s\n", s.kind, fmt.Sprintf(format, args...))
}

func (s *soak) replayCommand() string {
	return fmt.Sprintf("make soak DB=%s SEED=%d DURATION=%v PROTECTION=%s MEMBERS=%d STEP=%d",
		s.kind, s.seed, *soakDuration, cmp.Or(*onlyProtection, string(underFence)), *soakMembers, *soakFirst)
}

func (s *soak) result() string {
	if s.t.Failed() {
		return "FAILED"
	}
	return "ok"
}

func (s *soak) printStep() {
	s.remark("longest pause " + lab.Milliseconds(outage(s.ackedSince(s.from), s.from, now()).Length()))
	s.printf("%6v %3d %s %v (%s)", s.from.Sub(s.began).Round(time.Second), s.step.number, s.result(), s.step, strings.Join(s.remarks, ", "))
}

func (s *soak) printSummary() {
	s.printf("%s after %v: %d steps passed (%d faults, %d routine, %d during a job)",
		s.result(), time.Since(s.began).Round(time.Second), s.steps, s.faults, s.steps-s.faults, s.overlaps)
	s.printf("%d changes of primary, %d power-offs by solevip, %d rebuilds after a crash in a schema change", s.moves, s.fences, s.rebuilds)
	s.printf("%d acknowledged rows were found on each of the %d servers", s.checkedRows, len(s.servers))
	if !s.isPostgreSQL() {
		s.printComparisons()
	}
	for _, node := range s.clusterNodes() {
		s.printf("%s: %s", node, s.usage.summary(node))
	}
	s.printf("replay: %s", s.replayCommand())
}
