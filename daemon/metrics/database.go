package metrics

import (
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

var (
	dataPrimary    = desc("solevip_database_writer", "1 for the node that is the primary, or was the last one.", "group", "writer")
	dataHasStandby = desc("solevip_database_paired", "1 while another node has every acknowledged write, and may take over.", "group")
	dataUp         = desc("solevip_database_up", "1 while this node's server responds.", "group")
	dataWritable   = desc("solevip_database_writable", "1 while this node's server accepts writes.", "group")
	dataWaiting    = desc("solevip_database_waiting_commits", "Commits on this node that wait for the synchronous standby.", "group")
	dataWaited     = desc("solevip_database_oldest_wait_seconds", "How long the oldest commit on this node has waited for the synchronous standby, in whole seconds.", "group")
	dataNoStandby  = desc("solevip_database_alone", "1 while no node but the primary is proved to have every acknowledged write; 0 before db init, and after db detach.", "group")
	dataLag        = desc("solevip_database_lag_seconds", "How far this node's server is behind the primary. Not shown where that isn't known.", "group")
	dataErrant     = desc("solevip_database_extra", "1 while this node's server has errant transactions, and so doesn't replicate from the primary.", "group")
	dataReplica    = desc("solevip_database_replica_problem", "1 for a member other than the synchronous standby that doesn't replicate, with the cause.", "group", "node", "code")
	dataProblems   = desc("solevip_database_problems", "Problems of this node's server, by whether they put acknowledged writes at risk.", "group", "breaks")

	dataEqualAt = desc("solevip_database_verified_timestamp_seconds",
		"When the last comparison began that found all of a replica's data equal to the primary's; 0 if none has.",
		"group", "node")
)

// database shows the data behind a group.
func (g gauges) database(group string, d *api.Database) {
	if d == nil {
		return
	}
	if d.Primary != "" {
		g.value(dataPrimary, 1, group, d.Primary)
	}
	unproved := slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == d.Standby && !n.MayTakeOver })
	g.truth(dataHasStandby, d.Standby != "" && !unproved, group)
	complete := slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool { return n.Node == d.Standby && n.Complete })
	g.truth(dataNoStandby, d.Primary != "" && d.DetachedBy == "" && !complete, group)
	for _, p := range d.ReplicaProblems {
		g.value(dataReplica, 1, group, p.Node, string(p.Code))
	}
	for _, n := range d.Nodes {
		if n.Verification != nil {
			at, _ := time.Parse(time.RFC3339, n.Verification.EqualAt) // "" gives a time before 1970
			g.value(dataEqualAt, float64(max(at.Unix(), 0)), group, n.Node)
		}
	}
	s := d.Server
	if s == nil {
		return
	}
	g.truth(dataUp, s.Up, group)
	g.truth(dataWritable, s.Writable, group)
	g.value(dataWaiting, float64(s.Waiting), group)
	g.value(dataWaited, seconds(s.OldestWaitMS), group)
	if s.LagMS >= 0 {
		g.value(dataLag, seconds(s.LagMS), group)
	}
	g.truth(dataErrant, s.Errant != "", group)
	breaks := 0
	for _, p := range s.Problems {
		if p.Breaks && !s.FurtherReplica && !s.NotSetUp { // nothing is promised before db init
			breaks++
		}
	}
	g.value(dataProblems, float64(breaks), group, "yes")
	g.value(dataProblems, float64(len(s.Problems)-breaks), group, "no")
}
