package sim

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/planted"
	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/kit/tier"
)

// mistake is one that somebody could make, and where it shows. A suite that lets one live is too
// kind.
type mistake struct {
	name  string
	as    string // it is another one of the table, in another world
	edits []edit
	apply func(arbiter.Record, arbiter.Command) (arbiter.Record, error) // the ledger's instead
	in    kind                                                          // the world in which it shows soonest
	play  func(*World)                                                  // what happens there; nil: a storm
}

// patience is how many histories a mistake may live through. Most are caught by one of the first
// twenty, and each by one of the first hundred; which one changes whenever the daemon does.
const patience = 1000

func simulatedMistakes() []mistake {
	return slices.Concat(
		mistakes, deviceMistakes, routineMistakes, databaseMistakes, proofMistakes, restoreMistakes,
		ailmentMistakes, refusalMistakes, ackMistakes, replacementMistakes, moveMistakes, handOverMistakes,
		admissionMistakes, rehearsalMistakes, rejoinMistakes, rebuildMistakes, restartMistakes, speedMistakes,
		checkMistakes,
		verdictMistakes, greenMistakes, forecastMistakes, serviceMistakes, failsafeMistakes, asyncMistakes,
		screenMistakes, returnMistakes, endpointMistakes, foundOffMistakes, reportedUpMistakes,
		unfencedMistakes, failbackMistakes, drainMistakes, drainProofMistakes, costMistakes, slotMistakes,
		workMistakes,
		quorumMistakes,
		powerOnMistakes, followerMistakes, cutOffMistakes, outdatedMistakes, differenceMistakes,
	)
}

// TestPlacesOfMistakes fails when a change of the source leaves a mistake without its place. It
// compiles nothing, so the quick tier can run it.
func TestPlacesOfMistakes(t *testing.T) {
	all := simulatedMistakes()
	for _, m := range adapterMistakes {
		all = append(all, m.mistake)
	}
	sources(t, "../..", all)
}

// TestMistakes builds this package anew with every mistake in the source, and has that program look
// for them one by one.
func TestMistakes(t *testing.T) {
	tier.Long(t)
	all := simulatedMistakes()
	if planted.Plant("") {
		for i, m := range all {
			if uint64(i)%*step == *from%*step {
				t.Run(m.name, m.mustBeCaught)
			}
		}
		return
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "mistakes.test")
	if err := replay.Build(program, sources(t, root, all)); err != nil {
		t.Fatalf("build with mistakes: %v", err)
	}
	only := "^TestMistakes$"
	if *oneMistake != "" {
		only += "/(" + *oneMistake + ")"
	}
	var halves sync.WaitGroup
	for _, half := range []string{"-sim.from=1", "-sim.from=2"} {
		halves.Go(func() {
			check := exec.Command(program, "-test.v", "-test.run", only, "-sim.step=2", half)
			check.Env = append(os.Environ(), "SOLEVIP_MISTAKE=")
			out, err := check.CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			} else {
				t.Logf("%s", out)
			}
		})
	}
	halves.Wait()
}

// TestMistakesInTheKernelsAdapter plants those that a simulated kernel can't show, for the tests of
// package vip.
func TestMistakesInTheKernelsAdapter(t *testing.T) {
	tier.Long(t)
	need.NetNamespaces(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	var all []mistake
	for _, m := range adapterMistakes {
		all = append(all, m.mistake)
	}
	changed, err := replay.Overlay(t.TempDir(), sources(t, root, all))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range adapterMistakes {
		t.Run(m.name, func(t *testing.T) {
			check := exec.Command("go", "test", "-v", "-vet=off", "-overlay", changed, "-run", "^"+m.test+"$", "./vip")
			check.Dir, check.Env = root, append(os.Environ(), "SOLEVIP_MISTAKE="+m.name)
			out, _ := check.CombinedOutput()
			if strings.Contains(string(out), "a pool needs Linux 6.9") {
				tier.Skip(t, tier.Inapplicable, "the mistake is in the pool, which needs Linux 6.9")
			}
			if !strings.Contains(string(out), "--- FAIL: "+m.test) {
				t.Errorf("%s does not fail with it:\n%s", m.test, out)
			}
		})
	}
}

func (m mistake) mustBeCaught(t *testing.T) {
	play := m.play
	if play == nil {
		play = (*World).storm
	}
	planted.Plant(cmp.Or(m.as, m.name))
	defer planted.Plant("")
	for seed := uint64(1); seed <= patience; seed++ {
		p := m.in.plan(seed)
		p.Apply = m.apply
		w := run(t, p, nil, play)
		if w.Found == "" {
			continue
		}
		t.Logf("caught by seed %d: %s", seed, w.Found)
		if p.Apply = nil; m.edits != nil || m.apply != nil || m.as != "" {
			planted.Plant("")
			if w := run(t, p, nil, play); w.Found != "" {
				t.Errorf("and without the mistake, too: %s", w.Found)
			}
		}
		return
	}
	t.Errorf("lives through %d seeds", patience)
}
