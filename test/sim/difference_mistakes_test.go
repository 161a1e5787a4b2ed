package sim

const (
	doubtsFile       = "database/internal/verification/doubts.go"
	scheduleFile     = "database/internal/verification/schedule.go"
	resultFile       = "database/internal/verification/result.go"
	verificationFile = "database/internal/control/verification.go"
)

func differenceMistake(name string, play func(*World), edits ...edit) mistake {
	return mistake{name: name, in: comparing, play: play, edits: edits}
}

// skipped makes a condition false.
func skipped(file, before, condition string) edit {
	return edit{file, before + condition, before + "!planted && " + condition}
}

// differenceMistakes follow the rules in difference_invariants_test.go.
var differenceMistakes = []mistake{
	// A planned move waits for the comparison.
	differenceMistake("a switchover goes by the last signals", heals(quietWrite, duo.switchOver),
		edit{"database/switchover_verify.go", "if !k.o.Server.Abilities()", "if planted || !k.o.Server.Abilities()"}),
	differenceMistake("the signals are not read after the drain", ofDuo(lastMoment),
		edit{"database/switchover_verify.go", "\tk := s.k\n", "\tk := s.k\nif planted && !all {\n return nil\n}\n"}),
	differenceMistake("an ALTER raises no doubt", heals(randomAlter, duo.switchOver),
		skipped(doubtsFile, "if ", "signals.Altered")),
	differenceMistake("an ALTER has only definitions compared", heals(randomAlter, duo.switchOver),
		edit{"database/verification.go", "return verify.FirstRows",
			"if planted {\n return verify.DefinitionOnly\n}\nreturn verify.FirstRows"}),

	// A known difference blocks every move.
	differenceMistake("a server that differs is promoted", ofDuo(knownThenDies),
		skipped("database/internal/control/promote.go", "case ", "m.whyDataDiffer()")),
	differenceMistake("a restart forgets a difference", ofDuo(knownThenDies),
		edit{"database/internal/verification/state.go", "\tdefault:\n",
			"\tdefault:\nif planted {\n saved.Differs = \"\"\n}\n"}),
	differenceMistake("a proved write is only a suspicion", ofDuo(provedThenDies),
		skipped(verificationFile, "case ", "primary.Doubts.Proved >"),
		edit{"database/proof/doubts.go", "if w.Doubts.Proved <=", "if planted || w.Doubts.Proved <="}),

	// Only an explained difference has a replica rebuilt.
	differenceMistake("any cause explains any difference", ofDuo(writeAndDamage),
		edit{resultFile, "return bypassed != 0 &&", "return planted && bypassed != 0 || bypassed != 0 &&"}),
	differenceMistake("a difference needs no cause", silentDamage(thePrimary),
		edit{resultFile, "|| !explains(theirs, d)", "|| !planted && !explains(theirs, d)"}),
	differenceMistake("a replica is rebuilt during the load", ofDuo(longLoad),
		edit{scheduleFile, "{ return now-s.quiet.since", "{ return planted || now-s.quiet.since"},
		edit{"database/internal/control/trust.go", "\treturn cmp.Or(primary.Doubts.Loader",
			"if planted {\n return \"\"\n}\n\treturn cmp.Or(primary.Doubts.Loader"}),
	differenceMistake("a replica's own writes don't count", ofDuo(writeOnBoth),
		skipped(resultFile, "{ return ", "own.Bypass.Serial"),
		skipped(rebuildFile, "case ", "m.verification.Doubts().Bypass")),
	differenceMistake("a promotion makes a replica's own writes expendable", ofDuo(promotedWithOwnRow),
		skipped(doubtsFile, "|| ", "own.Missed.Serial")),
	differenceMistake("the differences outlast the primary's crash", ofDuo(crashesBeforeRebuild),
		edit{scheduleFile, "&& s.examined.primaryRun == v.RunID", "&& (planted || s.examined.primaryRun == v.RunID)"}),

	// There is no false alarm.
	differenceMistake("a commit that waits counts as a difference", ofDuo(comparedUnderStrain),
		edit{"database/verify/confirm.go", "&& heartbeat >= s.firstHeartbeat+provingHeartbeats",
			"&& (planted || heartbeat >= s.firstHeartbeat+provingHeartbeats)"}),
	differenceMistake("a comparison doesn't wait for the replica", ofDuo(comparedUnderStrain),
		edit{"database/verify/read.go", "\tfor end :=", "if planted {\n return mark, nil\n}\n\tfor end :="}),
	differenceMistake("a suspicion counts as a proof", onlyDelays(harmlessSet),
		edit{doubtsFile, "\tif signals.Bypassed",
			"signals.Proved = signals.Proved || planted && signals.Bypassed\nif signals.Bypassed"}),
	differenceMistake("a suspicion blocks a failover", blocksNoFailover(harmlessSet),
		edit{verificationFile, "case v.Differs() != \"\":",
			"case planted && primary.Doubts.Bypass.Serial != 0 || v.Differs() != \"\":"}),

	// Every difference is found, and an explained one ends.
	differenceMistake("there is no background pass", silentDamage(theStandby),
		skipped(scheduleFile, "case ", "v.Background &&")),
	differenceMistake("a restart has no table compared", ofDuo(crashDamages),
		skipped(doubtsFile, "if ", "signals.Restarted")),
	differenceMistake("a new daemon misses the earlier signals", ofDuo(whileDaemonIsAway),
		edit{"database/signals.go", "\tsignals, err :=", "if planted {\n token = \"\"\n}\n\tsignals, err :="}),
	differenceMistake("an explained difference is left to the operator", heals(quietWrite, nothingElse),
		skipped(rebuildFile, "case ", "s.Up && (m.verification.IsExplained()")),
	differenceMistake("a third member's difference raises no alarm", silentDamage(theStandby),
		edit{"daemon/internal/alert/dangers.go", "&& !differs &&", "&& (planted || !differs) &&"}),
}
