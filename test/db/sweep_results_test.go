package db_test

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// roundResult is how a round has ended.
type roundResult string

const (
	passed   roundResult = "ok"
	failed   roundResult = "FAILED"
	repeated roundResult = "again"  // the point was not reached, so the round is queued again
	missed   roundResult = "MISSED" // the same in the last attempt
)

// sweepResults are those of all procedures on one kind of database.
type sweepResults struct {
	kind  string
	began time.Time

	mu     sync.Mutex
	counts map[roundResult]int
	hit    []sweepRound // that have injected their fault, or failed
	missed []sweepRound
}

// printf bypasses the test's log, which would show nothing until a procedure has ended.
func (s *sweepResults) printf(format string, args ...any) {
	fmt.Printf("%-10s %s\n", s.kind, fmt.Sprintf(format, args...))
}

func (s *sweepResults) add(procedure string, r sweepRound, result roundResult, took time.Duration, remarks []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[roundResult]int{}
	}
	switch {
	case r.fault == "" && result != failed:
	case result == missed:
		s.missed = append(s.missed, r)
		s.counts[result]++
	case result != repeated:
		s.hit = append(s.hit, r)
		s.counts[result]++
	}
	s.printf("%-6s %3.0fs %s: %s", result, took.Seconds(), procedure,
		strings.Join(append([]string{r.String()}, remarks...), "; "))
}

// judge fails for each point and fault that no procedure has tested.
func (s *sweepResults) judge(t *testing.T) {
	s.printf("after %v: %d rounds passed, %d failed, and %d missed their point",
		time.Since(s.began).Round(time.Second), s.counts[passed], s.counts[failed], s.counts[missed])
	if len(s.hit) == 0 && *onlyPoint != "none" {
		t.Error("no round has interrupted anything")
	}
	var required []string
	if *onlyProcedure+*onlyPoint+*onlyFault == "" {
		required = pointsInSource(t)
	}
	for _, gap := range s.untested(required) {
		t.Error(gap)
	}
}

func (s *sweepResults) untested(points []string) (gaps []string) {
	for _, r := range s.missed {
		if !slices.ContainsFunc(s.hit, func(h sweepRound) bool {
			return h.at.point == r.at.point && h.fault == r.fault
		}) {
			gaps = append(gaps, fmt.Sprintf("no round had the %s killed at %s", r.fault, r.at.point))
		}
	}
	for _, point := range points {
		interrupted := slices.ContainsFunc(s.hit, func(h sweepRound) bool { return h.at.point == point })
		if !interrupted && belongsTo(s.kind, point) && !slices.Contains(unreachedPoints[point].kinds, s.kind) {
			gaps = append(gaps, "no round was interrupted at "+point+": reach it, or list it in unreachedPoints")
		}
	}
	return gaps
}

// belongsTo is false for the points of another kind's driver.
func belongsTo(kind, point string) bool {
	switch driver, _, _ := strings.Cut(point, "."); driver {
	case "mariadb", "mysql", "postgresql":
		return driver == kind
	case "mysqlbase":
		return kind != "postgresql"
	}
	return true
}

// unreachedPoints are those that the sweep doesn't reach with some kinds of database.
var unreachedPoints = map[string]struct {
	kinds []string
	why   string
}{
	"mariadb.replay.position-set":     {[]string{"mariadb"}, onlyAcceptLoss},
	"mariadb.replay.started":          {[]string{"mariadb"}, onlyAcceptLoss},
	"mariadb.replay.applied":          {[]string{"mariadb"}, onlyAcceptLoss},
	"mariadb.replay.position-removed": {[]string{"mariadb"}, "it needs a file that a power cut has torn"},
	"postgresql.slots.wal-planted":    {[]string{"postgresql"}, "the sweep has no logical replication slot"},
	"setup.restart.stopped": {[]string{"mariadb", "mysql"},
		"db init writes no option file for a server that a control program starts"},
}

const onlyAcceptLoss = "only db accept-loss promotes a standby that has restarted"

var reachCall = regexp.MustCompile(`failpoint\.Reach\((.*)\)`)

// pointsInSource returns the names that the program passes to failpoint.Reach.
func pointsInSource(t *testing.T) []string {
	names := map[string]bool{}
	literal := regexp.MustCompile(`^"([a-z]+(\.[a-z-]+){2})"$`)
	for _, root := range []string{"../../cmd", "../../database"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, call := range reachCall.FindAllStringSubmatch(string(text), -1) {
				if m := literal.FindStringSubmatch(call[1]); m == nil || names[m[1]] {
					t.Errorf("%s: %s is not a unique literal of the form package.procedure.what-has-happened", path,
						call[1])
				} else {
					names[m[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func TestTheUnreachedPointsExist(t *testing.T) {
	points := pointsInSource(t)
	for point, listed := range unreachedPoints {
		if !slices.Contains(points, point) || listed.why == "" {
			t.Errorf("%s is not in the source, or is listed without a reason", point)
		}
	}
}

func TestJudgeOnUntestedPoints(t *testing.T) {
	at := func(point string, f victim) []sweepRound { return []sweepRound{{at: place{point: point}, fault: f}} }
	for name, c := range map[string]struct {
		hit, missed []sweepRound
		kind, point string
		gaps        int
	}{
		"interrupted":             {hit: at("mysql.a.b", killServer), point: "mysql.a.b"},
		"never reached":           {point: "mysqlbase.a.b", gaps: 1},
		"of another driver":       {point: "mariadb.a.b"},
		"listed":                  {point: "setup.restart.stopped"},
		"listed for another kind": {kind: "postgresql", point: "setup.restart.stopped", gaps: 1},
		"one fault always missed": {hit: at("mysql.a.b", killServer), missed: at("mysql.a.b", killDaemon),
			point: "mysql.a.b", gaps: 1},
		"hit by another procedure": {hit: at("mysql.a.b", killServer), missed: at("mysql.a.b", killServer),
			point: "mysql.a.b"},
	} {
		results := sweepResults{kind: cmp.Or(c.kind, "mysql"), hit: c.hit, missed: c.missed}
		if gaps := results.untested([]string{c.point}); len(gaps) != c.gaps {
			t.Errorf("%s: %q", name, gaps)
		}
	}
}
