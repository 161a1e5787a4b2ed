package db_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// No step of a soak makes the servers differ, so every reported difference is a false alarm or a
// lost write.

// comparisonCounts are the outcomes of db verify.
type comparisonCounts struct {
	equal, unfinished, different int
	rows                         int64
	skipped                      map[string]int // objects, by reason
	lastFailure                  string
}

// add takes the output of one command, and returns an error for a difference.
func (c *comparisonCounts) add(output string, failed error) error {
	var answer api.VerifyAnswer
	_ = json.Unmarshal([]byte(output), &answer) // a command that fails may print nothing
	for _, replica := range answer.Replicas {
		if len(replica.Differences) > 0 {
			answer.Result = api.VerifyDifferent
		}
		c.rows += replica.Rows
		for _, skipped := range replica.Skipped {
			c.skipped[skipped.Why]++
		}
	}
	switch {
	case answer.Result == api.VerifyDifferent:
		c.different++
		return fmt.Errorf("db verify reports a difference:\n%s", output)
	case answer.Result == api.VerifyEqual && failed == nil:
		c.equal++
	default:
		c.unfinished++
		c.lastFailure = fmt.Sprint(failed, " ", output)
	}
	return nil
}

// checkEnough relies on the healthy seconds after each step, in which a comparison has time to finish.
func (c *comparisonCounts) checkEnough(steps int) error {
	if 2*c.equal < steps || steps > 0 && c.rows == 0 {
		return fmt.Errorf("only %d comparisons of %d rows finished in %d steps; the last failure: %s",
			c.equal, c.rows, steps, c.lastFailure)
	}
	return nil
}

// startComparing begins the comparisons, and the writes that make them hard. It returns their end.
func (s *soak) startComparing() (stop func()) {
	s.mustDo(s.before.primary, churnTables...)
	s.comparisons.skipped = map[string]int{}
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.churned = s.keepChurning(ctx) })
	running.Go(func() { s.keepComparing(ctx) })
	for _, node := range s.servers {
		running.Go(func() { s.watchForDifference(ctx, node) })
	}
	return func() {
		cancel()
		running.Wait()
		if err := errors.Join(s.findLoggedDifference(), s.comparisons.checkEnough(s.steps)); err != nil {
			s.t.Error(err)
		}
	}
}

// keepComparing runs db verify on each member in turn, whatever state that is in.
func (s *soak) keepComparing(ctx context.Context) {
	for i := 0; !s.t.Failed(); i++ {
		limited, cancel := context.WithTimeout(ctx, patience)
		output, failed := s.Ask(limited, s.servers[i%len(s.servers)], "", "db", "verify", group, "-o", "json")
		if cancel(); ctx.Err() != nil {
			return
		}
		if err := s.comparisons.add(output, failed); err != nil {
			s.t.Error(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// watchForDifference also sees an alarm that a rebuild or the next comparison ends within the step.
func (s *soak) watchForDifference(ctx context.Context, node string) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		limited, cancel := context.WithTimeout(ctx, ttl)
		status, _ := s.daemons[node].Status(limited) // the daemon may be down
		cancel()
		isDifference := func(p api.Problem) bool { return p.Code == problem.DataDiffer }
		if i := slices.IndexFunc(status.Problems, isDifference); i >= 0 {
			s.t.Errorf("the status on %s reports a difference: %v", node, status.Problems[i])
			return
		}
	}
}

// findLoggedDifference reads the daemons' logs. A rebuild for a difference follows such a line.
func (s *soak) findLoggedDifference() error {
	for _, node := range s.clusterNodes() {
		log, err := os.ReadFile(s.Log(node))
		if err != nil {
			return err
		}
		for line := range bytes.Lines(log) {
			if bytes.Contains(line, []byte(problem.DataDiffer)) {
				return fmt.Errorf("the daemon on %s has logged a difference: %s", node, line)
			}
		}
	}
	return nil
}

func (s *soak) printComparisons() {
	c := s.comparisons
	s.printf("db verify: %d times equal, %d times different, %d times not finished; %d rows; skipped objects: %v",
		c.equal, c.different, c.unfinished, c.rows, c.skipped)
	s.printf("meanwhile %d writes to hot rows, and %d statements of migrations", s.churned, s.migrated)
}

func TestJudgeOnTheComparisonsOfASoak(t *testing.T) {
	c, exit := comparisonCounts{skipped: map[string]int{}}, errors.New("exit status 2")
	for _, output := range []string{"", `{"result": "incomplete", "replicas": [{"error": "it is down"}]}`} {
		if err := c.add(output, exit); err != nil {
			t.Errorf("a comparison that failed fails the soak: %v", err)
		}
	}
	if c.checkEnough(2) == nil {
		t.Error("a soak passes in which no comparison finished")
	}
	if err := c.add(`{"result": "equal", "replicas": [{"rows": 5}]}`, nil); err != nil || c.checkEnough(2) != nil {
		t.Errorf("equal data fail the soak: %v, %v", err, c.checkEnough(2))
	}
	for _, output := range []string{`{"result": "different"}`, `{"replicas": [{"differences": [{"local": true}]}]}`} {
		if c.add(output, exit) == nil {
			t.Errorf("the soak passes with %s", output)
		}
	}
}
