package config

import (
	"slices"

	"github.com/solevip/solevip/config/internal/report"
)

// standbyDetached is the evidence that a primary can't commit, because its synchronous standby takes over.
const standbyDetached = "standby-detached"

// FailsOverUnfenced reports whether the group's database may fail over while its primary still has power.
func (g Group) FailsOverUnfenced() bool {
	return g.Database != nil && (g.Protection == ProtectLease || slices.Contains(g.Accept, standbyDetached))
}

// validateUnfenced refuses what only a power fence makes safe.
func validateUnfenced(rep *report.Report, g *Group, path string) {
	if at := path + ".database.hold_answers"; g.FailsOverUnfenced() && !g.Database.HoldAnswers && rep.Has(at) && !rep.HasError(at) {
		rep.Error(at, "can't be false where a failover needs no power fence: a client's time-out could acknowledge a commit that the new primary lacks", "remove it")
	}
	switch at, remove := path+".accept", "remove "+standbyDetached; {
	case rep.HasError(at):
	case g.Database != nil && g.Protection == ProtectLease && !slices.Contains(g.Accept, "operator-attested"):
		rep.Error(at, "without operator-attested, a primary that is lost without a standby could never be replaced", "add it, or remove accept")
	case !slices.Contains(g.Accept, standbyDetached):
	case !rep.Has(path + ".database"):
		rep.Error(at, standbyDetached+" is only for a group with a database", remove)
	case g.Protection == ProtectLease:
		rep.Error(at, standbyDetached+" is for a failed fence, and protection: lease fails over without one", remove)
	case slices.ContainsFunc(g.Services, func(s Service) bool { return !s.isMarker() }):
		rep.Error(at, standbyDetached+" stops only the database's commits, so the group's services could run on two nodes", remove+", or move the services to another group")
	case !g.Hooks.Promote.IsZero() || !g.Hooks.Demote.IsZero():
		rep.Warn(at, "with "+standbyDetached+" the new primary may be promoted before the previous one has run its demote hook", remove+" if that would harm data")
	}
}
