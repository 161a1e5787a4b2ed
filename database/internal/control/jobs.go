package control

import (
	"maps"
	"time"

	"github.com/solevip/solevip/database/proof"
)

// ListJobs asks for the server's running jobs. The keeper answers with [JobsListed].
type ListJobs struct{}

func (ListJobs) action() {}

// JobsListed has the answer to the nodes' requests for the server's jobs.
type JobsListed struct{ Report proof.JobReport }

func (e JobsListed) apply(m *Machine, now time.Duration) {
	if len(m.ledger.JobRequests) > 0 {
		m.jobs = e.Report
		m.notifyIfFactsChanged(now)
	}
}

// noteJobRequests has the jobs listed only while a node asks, so an idle server is never searched.
func (m *Machine) noteJobRequests(was map[string]uint64) {
	switch requests := m.ledger.JobRequests; {
	case len(requests) == 0:
		m.jobs = proof.JobReport{}
	case !maps.Equal(requests, was):
		m.emit(ListJobs{})
	}
}
