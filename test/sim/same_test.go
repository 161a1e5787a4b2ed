package sim

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestSameSeedSameStory plays every kind and every story twice, with the daemons' own logs, so that a
// failure can be replayed.
func TestSameSeedSameStory(t *testing.T) {
	tier.Long(t)
	replay.Needed(t)
	all := slices.Concat(stories, proofStories, moveStories, serviceStories, failsafeStories)
	for _, k := range kinds {
		all = append(all, story{k.name, k, (*World).storm})
	}
	for i, s := range all {
		for seed := *from; seed < *from+max(1, *seeds/40); seed += *step {
			p := s.in.mixed(seed + uint64(i))
			first, second := run(t, p, nil, s.play), run(t, p, nil, s.play)
			if d := replay.Difference(first.lines, second.lines); d != "" {
				t.Errorf("%s, seed %d: %s", s.name, p.Seed, d)
			}
		}
	}
}

// TestReplayCommand plays a seed in a new process, as the command in a failure does: what was played
// before it must make no difference.
func TestReplayCommand(t *testing.T) {
	tier.Long(t)
	replay.Needed(t)
	for i, k := range kinds {
		seed := *from + uint64(i)
		here := run(t, k.mixed(seed), nil, (*World).storm).lines
		args := append(replayFlags(seed), "-test.run", pattern("TestGuarantees/"+k.name))
		again := exec.Command("/proc/self/exe", args...) // the program's file is gone
		again.Stderr = os.Stderr
		out, _ := again.Output() // a history that fails is TestGuarantees' to report
		there := strings.Split(string(out), "\n")
		here = strings.Split(strings.Join(here, "\n"), "\n")
		if d := replay.Difference(here, there[:min(len(here), len(there))]); d != "" {
			t.Errorf("%s, seed %d: %s", k.name, seed, d)
		}
	}
}
