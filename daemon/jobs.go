package daemon

import (
	"context"
	"strconv"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// jobsSuffix marks the line of a node's server report that asks the members for their running jobs.
const jobsSuffix = " jobs"

// jobRequestTime is how long beats carry that line. Afterwards the members' answers leave the beats too.
const jobRequestTime = 30 * time.Second

// jobRequest is this node's newest request for a group's jobs.
type jobRequest struct {
	number uint64
	ends   time.Duration
}

func (l loopAccess) RequestJobs(ctx context.Context, name string) (uint64, error) {
	return mailbox.Ask(ctx, l.mailbox, func(now time.Duration) uint64 {
		number := uint64(now.Milliseconds()) + 1 // by the clock, so that it also grows across a reload
		if g := l.groups.byName[name]; g != nil {
			number = max(number, g.db.jobRequest.number+1)
			g.db.jobRequest, l.groups.changed = jobRequest{number, now + jobRequestTime}, true
		}
		return number
	})
}

func (l loopAccess) ReportDrainWait(ctx context.Context, wait api.AwaitedWork) error {
	_, err := mailbox.Ask(ctx, l.mailbox, func(time.Duration) struct{} {
		l.groups.changed = l.groups.changed || wait != l.groups.drainWait
		l.groups.drainWait = wait
		return struct{}{}
	})
	return err
}

// addJobLines adds this node's requests for jobs, and its drain's wait, to the lines of its next beat.
func (t *groupTable) addJobLines(cl *snapshot.Cluster, lines map[string]arbiter.Served) {
	for _, g := range t.all {
		if r := g.db.jobRequest; r.number != 0 && cl.Now < r.ends {
			lines[g.nameIn(cl.Record)+jobsSuffix] = arbiter.Served{RunID: strconv.FormatUint(r.number, 10)}
		}
	}
	if cl.Record.Nodes[cl.Self].Drain.State == "" {
		t.drainWait = api.AwaitedWork{}
	}
	if w := t.drainWait; w.What != "" {
		lines[snapshot.DrainWaitLine] = arbiter.Served{RunID: w.Until, Note: w.What}
	}
}

// readJobRequests returns the number of each node that asks for a group's jobs.
func readJobRequests(cl *snapshot.Cluster, group string) (requests map[string]uint64) {
	for _, n := range cl.Nodes {
		if request, made := cl.Record.Nodes[n.Name].Server(group + jobsSuffix); made {
			if requests == nil {
				requests = map[string]uint64{}
			}
			requests[n.Name], _ = strconv.ParseUint(request.RunID, 10, 64)
		}
	}
	return requests
}
