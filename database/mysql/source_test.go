package mysql

import (
	"fmt"
	"testing"

	"github.com/solevip/solevip/test/kit/differences"
	"github.com/solevip/solevip/test/kit/tier"
)

func newComparedPair(t *testing.T) differences.Pair {
	a, b, _ := newPair(t, "")
	return differences.Pair{
		Primary: differences.Server{Driver: a.Server, Socket: a.o.Socket, Peer: a.peer},
		Replica: differences.Server{Driver: b.Server, Socket: b.o.Socket, Peer: b.peer},
	}
}

func TestAComparisonFindsDifferences(t *testing.T) {
	tier.Lab(t)
	differences.Run(t, newComparedPair(t))
}

func TestAComparisonIgnoresWhatReplicates(t *testing.T) {
	tier.Lab(t)
	differences.IgnoresWhatReplicates(t, newComparedPair(t))
}

func TestAComparisonFindsDifferencesWithMoreSeeds(t *testing.T) {
	tier.Long(t)
	for seed := uint64(2); seed < 6; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { differences.FindsWhatIsPlanted(t, newComparedPair(t), seed) })
	}
}
