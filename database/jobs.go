package database

import (
	"context"

	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
)

// watchJobs lists the server's jobs whenever a node asks for that, until ctx ends.
func (k *Keeper) watchJobs(ctx context.Context) {
	for k.jobsAsked.await(ctx) {
		requests := k.view().GroupState().JobRequests // first, so that the list is newer than each of them
		limited, cancel := context.WithTimeout(ctx, proof.JobsTime)
		jobs, err := k.o.Server.Jobs(limited)
		if cancel(); err != nil {
			k.o.Log.Debug("could not list the running backups, dumps and schema changes", "error", err)
		}
		k.send(control.JobsListed{Report: proof.NewJobReport(jobs, err != nil, requests)})
	}
}
