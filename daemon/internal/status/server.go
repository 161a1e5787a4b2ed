package status

import (
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// topicServer is the tracker's topic for this node's own server.
const topicServer = "the server"

// TrackServer passes a new report of this node's server to its tracker.
func TrackServer(t *problem.Tracker, cl *snapshot.Cluster, g *snapshot.Group, r database.Report) {
	t.Observe(cl.Now, topicServer, unanswered(cl, g, r))
}

// ServerIsDown reports whether this node's server has not answered for longer than its grace.
func ServerIsDown(cl *snapshot.Cluster, g *snapshot.Group, r database.Report) bool {
	var t problem.Tracker
	if g.Server != nil {
		t = g.Server.Tracker
	}
	return t.Reports(cl.Now, topicServer, unanswered(cl, g, r))
}

// unanswered is the problem of a server that doesn't answer, with its excuse. A server that fails
// while it serves clients has none.
func unanswered(cl *snapshot.Cluster, g *snapshot.Group, r database.Report) problem.Found {
	data := cl.Record.Groups[g.LedgerName].Data
	down, runs := problem.Problem{Code: problem.ServerDown}, r.Process == dbstate.ProcessRuns
	switch {
	case r.At == 0 || r.Up || r.LockedOut:
		return problem.Found{}
	case !r.Serves && (r.Stop.Ordered || r.Copying.Phase != ""): // the verdict reports planned work that lasts
		return problem.Found{}
	case r.Serves && !r.Stop.Ordered && runs && !r.Hangs:
		return problem.Found{Problem: down, Excuse: problem.Routine, Symptom: problem.ServerSilent}
	case r.Serves && !r.Stop.Ordered:
		return problem.Found{Problem: down}
	case runs && data.Standby != cl.Self && data.Primary != cl.Self: // no client or commit waits for its start
		return problem.Found{Problem: down, Excuse: problem.Working}
	}
	return problem.Found{Problem: down, Excuse: problem.Routine}
}
