package sim

// failsafeMistakes are about a lease that is renewed without the ledger.
var failsafeMistakes = []mistake{
	// The holder.
	{name: "the promises of a majority of the successors suffice", in: under(leased, withAbsences, four),
		edits: []edit{{
			"arbiter/claim/failsafe.go", "func (f *Failsafe) promisedByAll() time.Duration {\n", `func (f *Failsafe) promisedByAll() time.Duration {
			if planted {
				byAge := slices.SortedFunc(slices.Values(f.successors), func(a, b successor) int { return int(a.promised - b.promised) })
				return byAge[(len(byAge)-1)/2].promised
			}
		`,
		}}},
	{name: "promises revive a lease after its end", in: under(leased, failsafe), play: thawsToLatePromises, edits: []edit{{
		"arbiter/claim/failsafe.go", "if now >= deadline-margin {", "if now >= deadline-margin && !planted {",
	}}},
	{name: "a promise counts from its answer", in: under(leased, withAbsences), edits: []edit{{
		"arbiter/claim/failsafe.go", "h.promised, h.trouble = a.Sent, \"\"", "if planted {\n a.Sent = now\n}\nh.promised, h.trouble = a.Sent, \"\"",
	}}},
	{name: "a refusal counts as a promise", in: under(leased, withAbsences), edits: []edit{{
		"arbiter/claim/failsafe.go", `case answer.Refusal != "":`, `case answer.Refusal != "" && !planted:`,
	}}},
	{name: "promises feed no watchdog", in: under(fenced, withWatchdogs, withAbsences), edits: []edit{{
		"arbiter/claim/watchdog.go", "\tcase Promised:\n", "\tcase Promised:\nif planted {\n break\n}\n",
	}}},
	{name: "a reload takes a backup for the ledger", in: under(leased, failsafe), play: regainsLedger, edits: []edit{{
		"arbiter/claim/regain.go", "case read.Nodes[self.Node].Renewals <",
		"case !planted && read.Nodes[self.Node].Renewals <",
	}}},
	{name: "a reload doesn't try the new settings", in: under(leased, failsafe), play: regainsLedger, edits: []edit{{
		"daemon/reload.go", "case why == nil:", "case why == nil || planted && !errors.Is(why, ErrSameAccess):",
	}}},

	// The heirs.
	{name: "a successor doesn't note its promise", in: under(fenced, withAbsences), edits: []edit{{
		"arbiter/claim/successor.go", "\ts.Pulses[node] = p\n", "if !planted {\n s.Pulses[node] = p\n}\n",
	}}},
	{name: "a promise is forgotten at a restart", in: under(leased, failsafe, twins), play: startedTwice, edits: []edit{{
		"arbiter/claim/successor.go", "\treturn max(firstRecord, ",
		"if planted {\n firstRecord = 0\n}\nreturn max(firstRecord, ",
	}}},
	{name: "a watchdog is assumed without regard to promises", in: under(fenced, withWatchdogs, slowDriver, failsafe), play: aloneThenHangs, edits: []edit{{
		"arbiter/claim/assume.go", "\treturn f.expiresAt(", "if planted {\n return p.SilentAt(f.cfg.TTL, f.cfg.Margin) + timeout*101/100 + f.cfg.Margin, may\n}\nreturn f.expiresAt(",
	}}},
	{name: "a successor promises to a holder whose group is down", in: under(fenced, withWatchdogs, failsafe),
		play: aloneThenIneligible, edits: []edit{{
			"arbiter/claim/successor.go", "case held+suspected > req.Up", "case !planted && held+suspected > req.Up",
		}}},

	// The ledger.
	{name: "a member that is no successor may take", in: under(leased, failsafe, growing), play: addedMeanwhile,
		edits: []edit{{
			"arbiter/successors.go", "Exclude(node string) bool { return",
			"Exclude(node string) bool { return !planted &&",
		}}},
	{name: "a new boot frees a lease group that has successors", in: under(leased, failsafe, twins), play: startedTwice,
		edits: []edit{{
			"arbiter/space.go", `g.superseded(was).Promise.Successors == ""`, `(planted || g.superseded(was).Promise.Successors == "")`,
		}}},
}
