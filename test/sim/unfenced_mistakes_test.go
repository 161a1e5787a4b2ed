package sim

import "github.com/solevip/solevip/arbiter"

const (
	ledgerRulesFile = "arbiter/unfenced.go"
	claimRulesFile  = "arbiter/claim/unfenced.go"
)

var (
	leasedPair, detachingPair = unfencedUnder(leased), unfencedUnder(fenced)
	leasedTrio, detachingTrio = unfencedUnder(leased, three, goesAlone), unfencedUnder(fenced, three, goesAlone)
)

// Where both the daemon and the ledger enforce a rule, its mistake removes both checks.
var unfencedMistakes = []mistake{
	unfencedMistake("a lease expires after accept-loss", leasedTrio, pairing.acceptsLossBeforeClear,
		edit{ledgerRulesFile, "(d.Epoch == 0 ||", "(!planted && d.Epoch == 0 ||"}),
	unfencedMistake("a suspect that was never promoted blocks the group", leasedPair, pairing.returnsBeforePromotion,
		edit{ledgerRulesFile, "|| d.Primary == g.Suspect.Node)", "|| planted || d.Primary == g.Suspect.Node)"}),
	unfencedMistake("a deposed primary undoes its switchover", leasedTrio, pairing.resumesIntoSwitchover,
		edit{"database/switchover.go", "epoch; replaced ||", "epoch; !planted && replaced ||"}),
	unfencedMistake("a beat renews the standby's last check", leasedPair, pairing.standbyHangsAndDies,
		edit{"database/proof/ledger.go", "case k.CheckOverdue:", "case !planted && k.CheckOverdue:"}),
	unfencedMistake("a check that timed out counts from its end", leasedPair, pairing.standbyHangsInCheck,
		edit{"database/internal/control/facts.go", `if f.Unsure != "" { // the check`, `if !planted && f.Unsure != "" { // the check`}),
	unfencedMistake("any holder counts as the standby", detachingTrio, pairing.acceptsLossBeforeClear,
		edit{ledgerRulesFile, `return g.Data.Standby != "" &&`, `return planted || g.Data.Standby != "" &&`}),
	unfencedMistake("the ledger forgets an unfenced primary", leasedTrio, pairing.acceptsLossAfterClear,
		edit{ledgerRulesFile, "if g.StandbyHolds() {", "if !planted && g.StandbyHolds() {"}),
	unfencedMistake("accept-loss doesn't suspect an unfenced primary", detachingTrio, pairing.acceptsLossAfterClear,
		edit{ledgerRulesFile, "case primary.IsZero() ||", "case planted || primary.IsZero() ||"}),
	unfencedMistake("standby-detached declares the boot dead", unfencedUnder(fenced, twoGroups), pairing.holdsAnotherGroup,
		edit{ledgerRulesFile, "\tg.Suspect, g.Evidence = Boot{}, c.Evidence\n", "if planted {\n r = r.dead(c.Suspect, c.Evidence)\n}\n\tg.Suspect, g.Evidence = Boot{}, c.Evidence\n"}),
	unfencedMistake("standby-detached needs no failed fence", detachingPair, pairing.deviceWorks,
		edit{claimRulesFile, "return counts(p.lastMiss) ||", "return planted || counts(p.lastMiss) ||"}),
	unfencedMistake("a cancelled fence counts as failed", detachingPair, pairing.fenceIsCancelled,
		edit{claimRulesFile, "|| p.calledOff {", "|| !planted && p.calledOff {"}),
	unfencedMistake("a fence that failed long ago counts", unfencedUnder(fenced, two), pairing.deviceIsRepaired,
		edit{claimRulesFile, "m.at >= known.suspectAt", "(planted || m.at >= known.suspectAt)"}),
	unfencedMistake("standby-detached doesn't wait for the lease", unfencedUnder(fenced, longLease), pairing.failsToDemote,
		edit{claimRulesFile, "\treturn min(f.expiresAt(node),", "if planted {\n return 0, true\n}\n\treturn min(f.expiresAt(node),"}),
	unfencedMistake("standby-detached needs no consent", detachingPair, pairing.standbyWantsFence,
		edit{claimRulesFile, "|| !f.group.Accept.Takes(", "|| !planted && !f.group.Accept.Takes("},
		edit{ledgerRulesFile, "&& !g.Accept.Takes(StandbyDetached):", "&& !planted && !g.Accept.Takes(StandbyDetached):"}),
	unfencedMistake("an upgrade's new file changes no protection", unfencedUnder(leased, upgrades),
		pairing.upgradedInTurn,
		edit{claimRulesFile, "case arbiter.Unfenced(protection, accept)", "case !planted && arbiter.Unfenced(protection, accept)"}),
	unfencedMistake("a reload doesn't bring power fencing back", detachingPair, pairing.primaryWantsFence,
		edit{claimRulesFile, "|| arbiter.Unfenced(g.Protection, g.Accept):", "|| !planted && arbiter.Unfenced(g.Protection, g.Accept):"}),
	unfencedMistake("a database fails over during maintenance", leasedPair, pairing.lostInMaintenance,
		edit{"arbiter/claim/challenge.go", "|| m.cfg.Database &&", "|| !planted && m.cfg.Database &&"}),
	unfencedMistake("a standby is promoted while it still receives", leasedPair, pairing.successorRestarts,
		edit{"database/promote.go", "\tdefer k.enter(control.Replay)()\n", "if planted {\n return k.o.Server.Check(ctx), nil\n}\n\tdefer k.enter(control.Replay)()\n"}),
	unfencedMistake("a new daemon leaves a deposed primary writable", detachingPair, pairing.startsCutOff,
		edit{"daemon/inherit.go", "!f.UnfencedPrimary", "(planted || !f.UnfencedPrimary)"}),
	unfencedMistake("a new daemon demotes a standby", leasedPair, pairing.standbyDaemonRestarts,
		edit{"daemon/database.go", "&& a.Epoch == 0 &&", "&& !planted && a.Epoch == 0 &&"}),
	unfencedMistake("a deposed primary waits for its commits", unfencedUnder(leased, demotesSlowly),
		pairing.startsCutOff,
		edit{"database/internal/control/demote.go", "return m.Unfenced &&", "return !planted && m.Unfenced &&"}),
	unfencedMistake("a detach spares a deposed primary", unfencedUnder(leased, two), pairing.resumesAfterDetach,
		edit{"database/internal/control/demote.go", "IsDetached() && !deposed", "IsDetached() && (planted || !deposed)"}),
	unfencedMistake("a detach releases a deposed primary's answers", unfencedUnder(leased, two), pairing.resumesAfterDetach,
		edit{"database/internal/control/status.go", "IsDetached() && g.isPrimary():", "IsDetached() && (planted || g.isPrimary()):"}),
	{name: "a former standby may reach the deposed primary", as: "no rival is shut out", in: leasedTrio, play: ofPair(pairing.formerStandbyReturns)},

	// These two are mistakes of a driver.
	unfencedMistake("a restarted primary reconnects to its former source", unfencedUnder(leased, func(p *Plan) { p.Reconnects = true }), pairing.successorRestarts),
	unfencedMistake("a replica acknowledges before it changes its source", unfencedUnder(leased, three, goesAlone, func(p *Plan) { p.AcksFirst = true }), pairing.deposedInTurn),

	unfencedLie("a maintenance allows a failover under lease", leased, "maintenance",
		edit{"api/verdict/obstacle.go", "&& !g.Database:", "&& (planted || !g.Database):"}),
	unfencedLie("a dead device rules standby-detached out", fenced, "every BMC dead",
		edit{"daemon/internal/status/verdict.go", "g.HasDatabase && accept", "!planted && g.HasDatabase && accept"}),
}

func unfencedMistake(name string, in kind, play func(pairing), edits ...edit) mistake {
	return mistake{name: name, in: in, play: ofPair(play), edits: edits}
}

func unfencedLie(name string, p arbiter.Protection, trouble string, e edit) mistake {
	return mistake{name: name, in: unfencedUnder(p, observed, two), play: lasting(trouble), edits: []edit{e}}
}

// acknowledgesTo is a short connection, in which a replica acknowledges all that its source has.
func (s *Server) acknowledgesTo(source *Server) {
	if source.works() && s.reaches(source) {
		source.end(len(source.log))
	}
}
