package ledgers

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/sim/exception"
)

var (
	seeds = flag.Uint64("sim.seeds", tier.Size[uint64](4, 40), "how many seeds to cover of each kind; see -sim.share")
	from  = flag.Uint64("sim.from", 1, "the first seed")
	step  = flag.Uint64("sim.step", 1, "play every so many-th seed only: the others are for other processes")
	share = flag.Uint64("sim.share", 10, "after the first few seeds, play one in so many: a history takes half a second")
	trace = flag.Bool("sim.trace", false, "print the whole history of each seed")
)

func TestMain(m *testing.M) { replay.Main(m, exception.ReportIfVerbose) }

// TestEveryExceptionIsNeeded fails for an exception that no history uses any more.
func TestEveryExceptionIsNeeded(t *testing.T) {
	tier.Long(t)
	exception.AllNeeded(t, "ledgers")
}

// run plays one history.
func run(t *testing.T, p plan, story func(*world)) *world {
	w := newWorld(t, p)
	defer w.remove()
	func() {
		defer func() {
			if w.audit.rule != "" { // synctest panics over goroutines that are stuck, which would hide why they are
				_ = recover()
			}
		}()
		replay.Run(t, p.seed, func(t *testing.T) { w.play(t, story) })
	}()
	if *trace {
		fmt.Println(strings.Join(w.lines, "\n"))
	}
	return w
}

// firstSeeds are played all, by each process.
const firstSeeds = 8

// chosen are the seeds that the flags ask for.
func chosen() (all []uint64) {
	for i, seed := uint64(0), *from; seed < *from+*seeds; i, seed = i+1, seed+*step {
		if i < firstSeeds || i%*share == 0 {
			all = append(all, seed)
		}
	}
	return all
}

// mostFailures ends a kind. A long run goes on after the first, which may hide others.
const mostFailures = 5

// TestGuarantees plays storms, and wants every rule of the audit kept in all of them.
func TestGuarantees(t *testing.T) {
	for _, k := range kinds {
		t.Run(string(k), func(t *testing.T) {
			sum, worst, failed := count{}, map[string]time.Duration{}, 0
			for _, seed := range chosen() {
				w := run(t, k.mixed(seed), (*world).storm)
				if w.audit.rule != "" {
					t.Error(w.report(t.Name()))
					if failed++; failed == mostFailures {
						break
					}
				}
				for what, n := range w.audit.count {
					sum[what] += n
				}
				for what, d := range w.audit.worst {
					what = fmt.Sprintf("%s at ttl %v", what, w.plan.timing.TTL)
					worst[what] = max(worst[what], d.Round(time.Millisecond))
				}
			}
			t.Logf("%d histories: %v\nlongest: %v", len(chosen()), sum, worst)
			if missing := k.idle(sum); len(chosen()) >= 30 && len(missing) > 0 {
				t.Errorf("the histories were too kind to tell anything: no %s", strings.Join(missing, ", no "))
			}
		})
	}
}

// idle names what never happened, though it should have.
func (k kind) idle(c count) []string {
	wanted := []string{renewals, elections, moves, shots, outages, failovers, failedDisks, promises}
	if k == embedded {
		wanted = append(wanted, handOvers, lateElections)
	}
	return slices.DeleteFunc(wanted, func(what string) bool { return c[what] > 0 })
}

// report says what a storm found, how to play it again, and how it ended, without the daemons' logs.
func (w *world) report(test string) string {
	end := slices.DeleteFunc(slices.Clone(w.lines), func(line string) bool { return strings.Contains(line, ":   ") })
	return fmt.Sprintf("%v\n%s\nreplay: go test ./test/sim/ledgers -v -run %s -sim.from=%d -sim.seeds=1 -sim.trace\n%s\n%s",
		w.plan, w.audit.found, test, w.plan.seed, replay.Keep(w.lines), strings.Join(end[max(0, len(end)-40):], "\n"))
}

// TestSameSeedSameStory plays seeds twice, with the logs of daemons and Raft, so that a failure can
// be replayed.
func TestSameSeedSameStory(t *testing.T) {
	tier.Long(t)
	replay.Needed(t)
	for _, k := range kinds {
		for seed := *from; seed < *from+max(1, *seeds/40); seed += *step {
			first, second := run(t, k.mixed(seed), (*world).storm), run(t, k.mixed(seed), (*world).storm)
			if d := replay.Difference(first.lines, second.lines); d != "" {
				t.Errorf("%v: %s", first.plan, d)
			}
		}
	}
}
