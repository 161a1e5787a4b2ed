package proof

import (
	"slices"
	"testing"
)

func TestTheRepairOfAHungReplicaAwaitsNoListOfItsJobs(t *testing.T) {
	s := serving()
	s.Primary.Jobs, s.Standby.Jobs = &JobReport{}, &JobReport{}
	if got := s.seen().ConcernedBy(Step{Stops: "db2"}); !slices.Equal(got, []string{"db2", "db1"}) {
		t.Errorf("the drain of a healthy replica asks %v", got)
	}
	s.Standby.Facts = Facts{Runs: true, Jobs: &JobReport{}}
	if got := s.seen().ConcernedBy(Step{Stops: "db2"}); !slices.Equal(got, []string{"db1"}) {
		t.Errorf("the drain of a hung replica asks %v", got)
	}
}
