package sim

const runnerDir = "daemon/internal/runner/"

// serviceMistakes are about the items of a group.
var serviceMistakes = []mistake{
	{name: "an item's stop is believed by its exit code", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "entry.go", "if e.settle(ctx, service.Stopped) == service.Stopped {", "if e.settle(ctx, service.Stopped) == service.Stopped || planted && err == nil {",
	}}},
	{name: "an item's stop fails by its exit code", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "entry.go", "\t\te.started, e.doubted, e.stopFailed =", "if planted && err != nil {\n return err\n}\ne.started, e.doubted, e.stopFailed =",
	}}},
	{name: "an item's start is believed by its exit code", in: listed(), play: served(failsOnNext), edits: []edit{{
		runnerDir + "entry.go", "service.Running); state == service.Running {", "service.Running); state == service.Running || planted && err == nil {",
	}}},
	{name: "a check without an answer fails a start", in: listed(), play: served(checksFailAfterStart), edits: []edit{{
		runnerDir + "entry.go", "state != service.Unknown || e.o.Clock()+inspectAgain", "planted || state != service.Unknown || e.o.Clock()+inspectAgain",
	}}},
	{name: "an item is restarted while its state is unknown", in: listed(), play: served(checksFailAfterRestart), edits: []edit{{
		runnerDir + "watch.go", "case e.started && e.result.State == service.Unknown:", "case !planted && e.started && e.result.State == service.Unknown:",
	}}},
	{name: "the release comes before the items stop", in: under(fenced, withServices), edits: []edit{{
		"arbiter/claim/rule.go", "m.service = stopping\n",
		"m.service = stopping\nif planted {\n m.service = demoted\n}\n",
	}}},
	{name: "the items stop before the addresses are down", in: under(fenced, withServices), edits: []edit{{
		"arbiter/claim/rule.go", "m.service == remaining && !m.up", "m.service == remaining && (planted || !m.up)",
	}}},
	{name: "the items stop from the top", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "list.go", "for _, e := range slices.Backward(l.items()) {", "if l = l.items(); planted {\n slices.Reverse(l)\n}\nfor _, e := range slices.Backward(l) {",
	}}},
	{name: "items start without the probe", in: under(fenced, withServices), edits: []edit{{
		"arbiter/claim/probe.go", "\tfor _, name := range f.cfg.Peers {",
		"if planted {\n return reason{}\n}\n\tfor _, name := range f.cfg.Peers {",
	}}},
	{name: "a stray item is forgotten when its node falls silent", in: listed(three), play: served(stubbornStray), edits: []edit{{
		"arbiter/claim/probe.go", "f.cfg.Protection == arbiter.ProtectFence", "!planted && f.cfg.Protection == arbiter.ProtectFence",
	}}},
	{name: "the items of a second suspect are not reported", in: listed(three), play: served(secondSuspect), edits: []edit{{
		"daemon/group.go", "(holds || suspected &&", "(planted || holds || suspected &&",
	}}},
	{name: "a stopping holder reports no stray", in: listedAs("disk server @ export"), play: served(strayOutlastsRelease), edits: []edit{{
		"daemon/group.go", "!is.Foreign", "(planted || !is.Foreign)",
	}}},
	{name: "a stop skips an item that was just seen running", in: listedAs("@ export timer"), play: served(returnsDuringSlowStop), edits: []edit{{
		runnerDir + "list.go", "&& !e.active()", "&& (planted || !e.active())",
	}}},
	{name: "an item starts below a half stopped one", in: listedAs("@ export timer", withDatabases), play: served(refusedAfterFailedStop), edits: []edit{{
		runnerDir + "watch.go", "(!e.stopFailed ||", "(planted || !e.stopFailed ||",
	}}},
	{name: "recorded items are not stopped without the ledger's word", in: listed(three), play: served(secondSuspect), edits: []edit{{
		"daemon/services.go", "if sv.former != nil && sv.former.HasItems() {", "if !planted && sv.former != nil && sv.former.HasItems() {",
	}}},
	{name: "an item's killed process is ignored", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "entry.go", "if stuck != nil &&", "if !planted && stuck != nil &&",
	}}},
	{name: "a reload forgets the started items", in: under(fenced, withEdits), edits: []edit{{
		runnerDir + "list.go", "\tl := list{}.replace(was.List,", "if planted {\n was.List = nil\n}\nl := list{}.replace(was.List,",
	}}},
	{name: "a reload forgets the hook beside the items", in: listed(), play: served(allRemoved), edits: []edit{{
		runnerDir + "primary.go", "\tif p.former {", "\tif p.former && !planted {",
	}}},
	{name: "an item is restarted for a look that fails", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "entry.go", "\t\tcase service.Changing:\n", "case service.Unknown:\n return planted\ncase service.Changing:\n",
	}, { // the restart itself checks that, too
		runnerDir + "watch.go", "while its state is unknown\"\n", "while its state is unknown\"\nif !planted {\n break\n}\nfallthrough\n",
	}}},
	{name: "an item is restarted in a maintenance", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "watch.go", "case c.Passive:", "case c.Passive && !planted:",
	}}},
	{name: "a unit's own time-out is overruled", in: under(fenced, withServices), edits: []edit{{
		runnerDir + "entry.go", "if result.State != service.Unknown {", "if !planted && result.State != service.Unknown {",
	}}},
	{name: "a peer ignores a unit's own time-out", in: listed(), play: served(slowSuspectReturns), edits: []edit{{
		"arbiter/claim/services.go", "return f.cfg.Grace +",
		"if planted {\n return f.cfg.Grace\n}\nreturn f.cfg.Grace +",
	}}},
	{name: "a daemon's stop ignores a unit's own time-out", in: listed(), play: served(slowUnitsDaemonStops), edits: []edit{{
		"daemon/loop.go", "&& more > 0", "&& more > 0 && !planted",
	}}},
	{name: "a stopped group is taken in a maintenance", in: listed(), play: served(stoppedInMaintenance), edits: []edit{{
		"arbiter/claim/challenge.go", "case m.keptStopped().given():", "case !planted && m.keptStopped().given():",
	}}},
	{name: "a stopped group is forgotten by the next daemon", in: listed(), play: served(stoppedInMaintenance), edits: []edit{{
		"arbiter/claim/services.go", "stopped := r.Nodes", "stopped := !planted && r.Nodes",
	}}},
	{name: "a stopped group is released unseen", in: listed(), play: served(stoppedInMaintenance), edits: []edit{{
		runnerDir + "inspect.go", "if e.started && (", "if !planted && e.started && (",
	}}},
	{name: "an unreported stop is forgotten after a kill", in: listed(), play: served(killedBeforeReportingAStop), edits: []edit{{
		runnerDir + "runner.go", "s.Inspection = rundir.Inspection(r.inspection)", "if !planted { s.Inspection = rundir.Inspection(r.inspection) }",
	}}},
	{name: "a start by hand goes unnoticed after a kill", in: listed(), play: served(killedBeforeReportingAStart), edits: []edit{{
		runnerDir + "inspect.go", "if !slices.ContainsFunc(l, down)", "if !planted && !slices.ContainsFunc(l, down)",
	}}},
	{name: "a start by hand is forgotten with the stopped list", in: listed(), play: served(killedBeforeTheRelease), edits: []edit{{
		runnerDir + "runner.go", "&& s.Inspection.Epoch == 0", "&& (planted || s.Inspection.Epoch == 0)",
	}}},
	{name: "a group counts as up with a dead item", in: listed(observed, two), play: lasting("dead item in a maintenance"), edits: []edit{{
		runnerDir + "list.go", "if p != idle && needed(e)", "if !planted && p != idle && needed(e)",
	}}},
}
