package db_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

var (
	playSweep     = flag.Bool("db.sweep", false, "play TestSweep")
	onlyProcedure = flag.String("db.procedure", "",
		"a regular expression for the whole names of the procedures that TestSweep interrupts")
	onlyPoint = flag.String("db.point", "", "the same for its points, as in standby:keeper.promote.recorded")
	onlyFault = flag.String("db.fault", "", "the same for what it kills: server, daemon or command")
)

// attempts is how often a procedure is run to reach a point, because its path depends on timing.
const attempts = 4

// TestSweep interrupts each procedure at each of its points, and checks that the cluster recovers
// with every acknowledged row on every member.
func TestSweep(t *testing.T) {
	tier.Long(t)
	if !*playSweep {
		tier.Skip(t, tier.Elsewhere, "make sweep plays it")
	}
	t.Setenv(failpoint.SocketVariable, private+"/"+pointSocket)
	for _, kind := range eachKind {
		o := scenario{o: options{third: true, rebuilds: true}}.with(kind).o
		t.Run(o.kind(), func(t *testing.T) {
			skipUnlessChosen(t, o)
			results := &sweepResults{kind: o.kind(), began: now()}
			t.Cleanup(func() { results.judge(t) })
			for _, p := range procedures() {
				if selects(*onlyProcedure, p.name) && p.kinds&kind != 0 {
					t.Run(p.name, func(t *testing.T) {
						t.Parallel()
						(&sweep{procedure: p, options: o, results: results}).run(t)
					})
				}
			}
		})
	}
}

func selects(pattern, name string) bool {
	return pattern == "" || regexp.MustCompile("^(?:"+pattern+")$").MatchString(name)
}

// withPoints is solevip with its default settings, built with active points.
type withPoints struct {
	withDefaults
	binary string
}

func (w withPoints) options(lo *lab.Options, e engine, o options) {
	w.withDefaults.options(lo, e, o)
	lo.Binary = w.binary
}

// settings leave MySQL's read-only start to db init, so that db detach can take it back.
func (w withPoints) settings(e engine) string {
	if _, is := e.(mySQL); is {
		return "read_only = OFF"
	}
	return w.withDefaults.settings(e)
}

var buildWithPoints = sync.OnceValues(func() (string, error) {
	binary, _, err := lab.Programs(filepath.Join(workshop, failpoint.Tag), "-tags="+failpoint.Tag)
	return binary, err
})

// sweepRound is one run of a procedure. Without a fault it is undisturbed, and finds the points.
type sweepRound struct {
	at    place
	fault victim
	tried int
}

func (r sweepRound) String() string {
	if r.fault == "" {
		return "undisturbed"
	}
	return fmt.Sprintf("%s killed at %s", r.fault, r.at)
}

// sweep is all rounds of one procedure on one kind of database.
type sweep struct {
	procedure
	options options
	results *sweepResults
	queue   []sweepRound
	known   []place
}

// run keeps a cluster for as long as its rounds pass.
func (s *sweep) run(t *testing.T) {
	s.queue = []sweepRound{{}}
	if s.varies {
		s.queue = append(s.queue, sweepRound{})
	}
	for len(s.queue) > 0 {
		ready := false
		t.Run("cluster", func(t *testing.T) {
			c := newCluster(t, s.options)
			if !s.fresh {
				c.must(c.initAll())
				c.state = c.awaitRecovery()
			}
			ready = true
			for s.playNext(c); len(s.queue) > 0 && !s.fresh; {
				s.playNext(c)
			}
		})
		if !ready {
			return
		}
	}
}

func (s *sweep) playNext(c *cluster) {
	r, result := s.queue[0], failed
	s.queue, c.from, c.remarks = s.queue[1:], now(), nil
	defer func() {
		s.results.add(s.name, r, result, time.Since(c.from), c.remarks)
		if result == failed {
			s.explain(c, r)
		}
	}()
	reached, hit := c.play(s.procedure, r)
	r.tried++
	switch {
	case hit:
		result = passed
	case r.fault == "" && !c.strayed:
		result = passed
		s.plan(reached)
	case r.tried < attempts:
		result = repeated
		s.queue = append(s.queue, r)
	case r.fault == "":
		c.t.Fatalf("the procedure took another course in all %d attempts", attempts)
	default:
		result = missed
	}
}

// plan adds the rounds for the places that are new.
func (s *sweep) plan(reached []visit) {
	for _, v := range reached {
		pattern, interrupted := s.roles[v.role]
		if !interrupted || !selects(pattern, v.point) || !selects(*onlyPoint, v.place.String()) ||
			slices.Contains(s.known, v.place) {
			continue
		}
		s.known = append(s.known, v.place)
		for _, f := range v.faults() {
			if selects(*onlyFault, string(f)) {
				s.queue = append(s.queue, sweepRound{at: v.place, fault: f})
			}
		}
	}
}

// explain keeps the logs of a round that has failed, and prints the command that replays it.
func (s *sweep) explain(c *cluster, r sweepRound) {
	name := strings.NewReplacer(" ", "-", ":", "-").Replace(fmt.Sprint(s.results.kind, " ", s.name, " ", r))
	dir, err := filepath.Abs(filepath.Join("../../bin/test-logs/sweep", name))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	for _, node := range c.servers {
		for name, path := range map[string]string{"daemon": c.Log(node), "server": c.file(node, c.engine.logFile())} {
			if text, missing := os.ReadFile(path); err == nil && missing == nil {
				err = os.WriteFile(filepath.Join(dir, node+"-"+name+".log"), text, 0o644)
			}
		}
	}
	if err != nil {
		c.t.Error(err)
	}
	point := r.at.String()
	if r.fault == "" {
		point = "none"
	}
	s.results.printf("  the round began at %s with %+v; logs: %s", c.from.Format(time.TimeOnly), c.state, dir)
	s.results.printf("  replay: make sweep DB=%s PROCEDURE=%s POINT=%s FAULT=%s", s.results.kind, s.name, point,
		r.fault)
}
