package sim

const replaceFile = "database/internal/control/replace.go"

var replacementMistakes = []mistake{
	replacementMistake("no rival is shut out", returnsUninformed, "database/internal/control/groupstate.go", "if shutsOut &&", "if !planted && shutsOut &&"),
	replacementMistake("an old report proves a member asynchronous", ofTrio(trio.nomineeReturns), replaceFile, "|| !known &&", "|| !planted && !known &&"),
	replacementMistake("one failed check of a device replaces the standby", ofTrio(trio.deviceMissesACheck), "daemon/internal/fencer/devices.go", "if fails &&", "if !planted && fails &&"),
	replacementMistake("a former standby stays shut out", standbyOutOfService, replaceFile, "return s.Acknowledges ||", "return planted || s.Acknowledges ||"),
	replacementMistake("an unanswered proposal is forgotten", lateProposal(trio.retireStandby, func(trio) {}), replaceFile, "return len(g.Members) > 2 &&", "return !planted && len(g.Members) > 2 &&"),
	replacementMistake("a new daemon knows of no proposal", lateWithoutFormer, replaceFile,
		"byEarlierProcess := ", "byEarlierProcess := !planted && "),
	replacementMistake("a rival is let in beside an open proposal", lateWithoutFormer, upkeepFile,
		"!m.hasPendingProposal()", "(planted || !m.hasPendingProposal())"),
	replacementMistake("a member that may yet volunteer is not shut out", lateWithAsyncFormer, replaceFile, `known := g.Data.Standby != ""`, `known := (planted || g.Data.Standby != "")`),
	replacementMistake("commits don't wait for the nominee", standbyDies, "database/steps.go",
		"k.view().WaitsForStandby(now) > 0", "!planted && k.view().WaitsForStandby(now) > 0"),
	replacementMistake("a lost nominee ends the wait early", nobodyAcknowledges(trio.nomineeDies), replaceFile, `next != "" || r.beganAt == 0`, `planted || next != "" || r.beganAt == 0`),
	replacementMistake("commits wait for a nominee without a limit", nobodyAcknowledges(trio.nomineeDies), replaceFile, "\treturn max(min(max(", "if planted {\n return time.Second\n}\n\treturn max(min(max("),
	replacementMistake("a nominee's turn never ends", goesBack(trio.muteNominee, defaultAloneAfter), replaceFile, "if now-r.nominee.at < nomineeTurn", "if planted || now-r.nominee.at < nomineeTurn"),
	replacementMistake("a proof leaves no time for the former standby", goesBack(trio.muteNominee, defaultAloneAfter), replaceFile, "\t\treturn min(left,", "if planted {\n return left\n}\n\t\treturn min(left,"),
	replacementMistake("a member that was shut out gets no turn", goesBack(trio.muteNominee, defaultAloneAfter),
		replaceFile, "(nomineeFailed ||", "(!planted && nomineeFailed ||"),
	replacementMistake("a later proof outlasts alone_after", nobodyAcknowledges(trio.muteNominee), replaceFile, `if m.Nominee() != ""`, `if !planted && m.Nominee() != ""`),
	replacementMistake("the former standby stops acknowledging at the drop", goesBack(trio.cutNominee, plannedPause),
		"database/internal/control/replica.go", "|| stillAcknowledges", "|| !planted && stillAcknowledges"),
	replacementMistake("a silent standby is not replaced", standbyLosesLink, replaceFile, "case silentFor >= limit", "case !planted && silentFor >= limit"),
	replacementMistake("a stopped standby is not replaced", standbyStops, replaceFile, `case g.whyStandbyLeaves() != "":`, `case !planted && g.whyStandbyLeaves() != "":`),
	replacementMistake("a standby that is out of service stays", standbyOutOfService, replaceFile,
		"case spare == gradeReady && standby.OutOfService",
		"case !planted && spare == gradeReady && standby.OutOfService"),
	replacementMistake("an unfit standby stays", standbyIsIneligible, replaceFile,
		`case member.Ineligible != "":`, `case !planted && member.Ineligible != "":`),
	replacementMistake("a standby that fails its rehearsal stays", standbyFailsRehearsal, "database/proof/spare.go",
		"s.judgeRehearsal().Why,", "map[bool]string{false: s.judgeRehearsal().Why}[planted],"),
	replacementMistake("a flapping check replaces the standby", ofTrio(trio.checkFlaps), replaceFile,
		"ineligibleFor >= ineligibleLimit", "ineligibleFor >= ineligibleLimit || planted && ineligibleFor > 0"),
	replacementMistake("a short recovery goes unnoticed", ofTrio(trio.checkFlaps), "database/internal/control/groupstate.go", "m.Ineligible +", "map[bool]string{false: m.Ineligible}[planted] +"),
	replacementMistake("an unfit member replaces an unfit standby", ofTrio(trio.bothIneligible), replaceFile,
		"case whyNoTakeover(member,", "case !planted && whyNoTakeover(member,"),
	replacementMistake("a standby is replaced during maintenance", ofTrio(trio.ineligibleInMaintenance), replaceFile, "|| g.Maintenance ||", "|| !planted && g.Maintenance ||"),
	replacementMistake("a switchover replaces no standby", ofTrio(trio.switchesToThird), replaceFile, "case r.spare == g.Wanted", "case !planted && r.spare == g.Wanted"),
	replacementMistake("a copy that lacks a commit is offered as a standby", incompleteIsWanted, "database/proof/judge.go",
		"case findFault(p.Primary, p.Standby).isSet():\n\t\treturn findFault(p.Primary, p.Standby)\n\tcase !r.Reports",
		"case !planted && findFault(p.Primary, p.Standby).isSet():\n"+
			"\t\treturn findFault(p.Primary, p.Standby)\n\tcase !r.Reports"),
	{name: "the readers move by way of the primary", in: threeMembers(withReaders), play: ofTrio(trio.readersMoveOnce), edits: []edit{{
		"database/proof/readers.go", "case !follows && node != holder:",
		"case !follows && node != holder, planted && node != data.Standby && node != holder:",
	}}},
	{name: "a drain promotes the readers' replica", in: trioWithReaders, play: ofTrio(patchRound(0, 1, 2)),
		edits: []edit{{"api/drain/readers.go", "d != nil && d.Standby", "!planted && d != nil && d.Standby"}}},
}

func replacementMistake(name string, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: threeMembers(), play: play, edits: []edit{{file, before, after}}}
}
