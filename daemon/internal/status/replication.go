package status

import (
	"cmp"
	"net/netip"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// addReplication adds each member's address, role, state, position, lag and comparisons.
func addReplication(cl *snapshot.Cluster, g *snapshot.Group, d *api.Database) {
	c := DatabaseCase(cl, g)
	known := c.Remembering()
	current := func(s proof.Side) bool { return s.Fresh && c.Heard(s.Node) && !cl.Record.Nodes[s.Node].Fenced }
	primary := known.Side(d.Primary)
	for i := range d.Nodes {
		n := &d.Nodes[i]
		s := known.Side(n.Node)
		n.Address, n.Role = g.Config.Servers[n.Node], d.RoleOf(*n)
		n.State = serverState(*n, s, current(s), d.Primary)
		if n.Node != d.Primary && d.DetachedBy == "" {
			n.Verification = verificationStatus(s, current(s))
		}
		r := s.Replication
		if r == nil || !current(s) {
			continue
		}
		if at, err := netip.ParseAddrPort(n.Address); err == nil && r.Port != 0 && s.Up {
			n.Address = netip.AddrPortFrom(at.Addr(), r.Port).String()
		}
		n.Replication = api.Replication{Timeline: r.Timeline, LSN: r.LSN, GTID: r.GTID}
		if current(primary) && primary.Writable && s.Source == d.Primary && !s.Errant {
			n.LagMS, n.LagBytes = r.LagMS, r.LagBytes
		}
	}
}

// verificationStatus keeps only the results from a report that is stale.
func verificationStatus(side proof.Side, current bool) *api.Verification {
	v := side.Verification
	if !v.Able {
		return nil
	}
	s := &api.Verification{EqualAt: wallTime(v.EqualAt * 1000), Differs: side.BreaksCode == problem.DataDiffer}
	if current {
		s.Running, s.Percent, s.Failed = v.Running, v.Percent, v.Failed
	}
	return s
}

// serverState sums up a member's report. The first match wins, so a cause comes before its effects.
func serverState(n api.DatabaseNode, s proof.Side, current bool, primary string) api.DatabaseState {
	switch r := cmp.Or(s.Replication, &proof.Replication{}); {
	case n.Off:
		return api.DatabasePoweredOff
	case !current || !s.Reports || r.Stale || s.NotFound != "":
		return api.DatabaseUnknown
	case r.Rebuilding && n.Node != primary:
		return api.DatabaseRebuilding
	case s.RefusesEverybody() && !s.Stopped:
		return api.DatabaseRefusing
	case !s.Up:
		return unavailableState(s, r.Starting)
	case n.Role == "" || n.Node == primary && s.Writable:
		return api.DatabaseRunning
	case n.Node == primary:
		return api.DatabaseReadOnly
	case s.NotSetUp:
		return api.DatabaseNotSetUp
	case s.Writable:
		return api.DatabaseWritable
	case s.Diverged():
		return api.DatabaseDiverged
	case s.AwaitsDelay && s.Source == primary && s.Applying:
		return api.DatabaseDelayed
	case s.Uncompared && s.Source == primary:
		return api.DatabaseUnknown
	case !s.Receiving || s.Source != primary:
		return api.DatabaseDisconnected
	case !s.Applying:
		return api.DatabaseNotReplaying
	}
	return api.DatabaseStreaming
}

func unavailableState(s proof.Side, starting bool) api.DatabaseState {
	switch {
	case s.Stopped:
		return api.DatabaseStopped
	case s.LockedOut:
		return api.DatabaseLoginRefused
	case starting:
		return api.DatabaseStarting
	case s.Runs:
		return api.DatabaseNotResponding
	}
	return api.DatabaseDown
}
