package status

import (
	"cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Forecast returns the forecast for each member of a group, by name. The status shows the same one.
func Forecast(snap *snapshot.Snapshot, g *snapshot.Group) map[string]verdict.Forecast {
	return Forecaster(snap)(g)
}

// ForecastFunc is [Forecast] for the groups of one snapshot.
type ForecastFunc func(*snapshot.Group) map[string]verdict.Forecast

// Forecaster gathers the facts that all groups share only once.
func Forecaster(snap *snapshot.Snapshot) ForecastFunc {
	j := newJudge(snap, snap.Cluster.Health.Quorum)
	return func(g *snapshot.Group) map[string]verdict.Forecast {
		_, all := j.group(g, nil)
		byName := map[string]verdict.Forecast{}
		for _, f := range all {
			byName[f.Node] = f
		}
		return byName
	}
}

// group returns the status of one group, and the forecast for its members.
func (j *judge) group(g *snapshot.Group, drift []dbstate.Problem) (api.Group, []verdict.Forecast) {
	s := groupStatus(j.cl, g, j.cluster.Quorum)
	if g.Config.Protection == arbiter.ProtectVRRP && j.snap.Services[s.Holder][g.Name].Down != "" {
		s.Held = false // its adverts go on
	}
	if j.cluster.Nodes[s.Holder].Failsafe && heldByPromises(j.cl, g, s.Holder) {
		s.Held, s.Failsafe = true, true
	}
	s.Database = databaseStatus(j.cl, g, drift)
	v, forecast := j.forecast(g, &s)
	if v.State == api.StateDown && g.Config.Protection != arbiter.ProtectVRRP && v.Cause.Code != problem.ReasonNoSuccessor && mayRenewUnseen(j.cl, s.Holder) {
		v.Cause.What += "; " + s.Holder + " may only be cut off, and still serve in failsafe mode"
	}
	s.Verdict, s.Candidates = v, verdict.Candidates(forecast)
	applyForecast(&s)
	s.Verdict = verdict.WithMissingClients(s.Verdict, missingClients(j.cl, g))
	return s, forecast
}

// addHandoverData adds why a member's data rule out a planned move to it.
func (j *judge) addHandoverData(m *verdict.Member, g *snapshot.Group) {
	db := cmp.Or(j.snap.Group(g.Config.Reads), g)
	data := j.cl.Record.Groups[db.LedgerName].Data
	if m.Name != data.Primary && m.Name != data.Standby && (data.Standby != "" || db != g) {
		m.HandoverData = verdict.Asynchronous(db.Name, m.Name, data.Standby)
		return
	}
	if v := fitness.DataForMove(j.cl, g, m.Name); !v.Whole() {
		m.Synchronous = m.Name == cmp.Or(data.Standby, fitness.Proof(j.cl, db).Side(data.Primary).Nominee)
		m.HandoverData = verdict.Cause{Passing: v.Level == proof.Unproved, Problem: problem.Problem{
			Code: v.Code, Group: g.Name, Node: cmp.Or(v.Node, m.Name), What: v.Why,
		}.WithServerStates(g.Name)}
	} else if why := Unrehearsed(j.cl, g, m.Name); why.Passing {
		m.HandoverData, m.Synchronous = why, true
	} else { // a primary that stops would still hand over
		m.Unready = worse(m.Unready, why.Problem)
	}
}

// WhyUnready says why a member would take a group from its holder and serve nobody, or returns "". It
// goes by what that member has published, as its forecast does.
func WhyUnready(cl *snapshot.Cluster, g *snapshot.Group, node, holder string) string {
	if node == holder {
		return ""
	}
	if f := findings.Of(&cl.Record, node); f != nil {
		for _, p := range f.Problems {
			if p.BarsTakeoverBy(node) && (p.Group == "" || p.Group == g.Name) {
				return p.What
			}
		}
	}
	m := verdict.Member{Name: node}
	addChecks(cl, &m, g, holder)
	return m.FailingCheck.What
}

// BeingVerified is why a planned move to a member waits for a comparison of its data, or zero.
func BeingVerified(cl *snapshot.Cluster, g *snapshot.Group, node string) verdict.Cause {
	v := fitness.DataForMove(cl, g, node)
	if v.Code != problem.BeingVerified {
		return verdict.Cause{}
	}
	return verdict.Cause{Passing: true, Problem: problem.Problem{Code: v.Code, Group: g.Name, Node: node, What: v.Why}}
}

// Unrehearsed is why an operator's move to a member needs --force, or zero.
func Unrehearsed(cl *snapshot.Cluster, g *snapshot.Group, node string) verdict.Cause {
	why, pending := fitness.Proof(cl, g).Unrehearsed(node)
	if !why.IsZero() {
		why.Group = g.Name
	}
	return verdict.Cause{Passing: pending, Problem: why}
}

// applyForecast makes the older fields of a database agree with the forecast. An obstacle of the
// synchronous standby itself clears MayTakeOver; one of the cluster is NoFailover.
func applyForecast(s *api.Group) {
	d := s.Database
	if d == nil || s.Verdict.State != api.StateNoFailover {
		return
	}
	for _, c := range s.Candidates {
		if c.Node != d.Standby || c.CanTakeOver {
			continue
		}
		for i := range d.Nodes {
			switch n := &d.Nodes[i]; {
			case n.Node != c.Node:
			case n.MayTakeOver && c.HandoverObstacle == c.Obstacle:
				n.MayTakeOver, n.Why = false, c.Obstacle.What
			case n.MayTakeOver:
				d.NoFailover = c.Obstacle.What
			}
		}
	}
}
