package contract

// Promise is one statement of the contract. Its check begins with a protected pair. Afterwards the
// suite protects the pair again, and requires every acknowledged row on both servers.
type Promise struct {
	Name   string
	check  func(*cluster)
	unless Trait // with which it doesn't apply
}

// Promises is the whole suite.
var Promises = []Promise{
	{Name: "a heartbeat commits like a client's write", check: heartbeats},
	{Name: "Follow replicates, and may be repeated", check: followIsRepeatable},
	{Name: "EnableSync makes commits wait for the standby", check: enableSyncWaits},
	{Name: "EnableSync fails while the standby is far behind", check: enableSyncRefusesLag},
	{Name: "EnableSync lets no other replica end a commit", check: enableSyncWaitsForOne},
	{Name: "DisableSync releases the waiting commits", check: disableSyncReleases},
	{Name: "Drain refuses new writes until UndoDemote", check: drainRefusesWrites},
	{Name: "Drain waits for transactions that have written", check: drainWaits, unless: NoTransactions},
	{Name: "a cancelled Demote kills nothing", check: cancelledDemote},
	{Name: "a patient Demote lets a running write finish", check: patientDemote, unless: NoTransactions},
	{Name: "Demote ends open transactions", check: demoteEndsTransactions, unless: NoTransactions},
	{Name: "UndoDemote undoes Demote", check: undoDemoteMakesWritable},
	{Name: "Promote can make commits wait for a replica", check: promoteWaits},
	{Name: "a rehearsal passes on a healthy pair, and changes nothing", check: rehearsalIsHarmless},
	{Name: "Census shows the replica as no client", check: censusExemptsReplicas},
	{Name: "Jobs lists a dump while it runs, and nothing else", check: jobsAreFresh},
	{Name: "a comparison finds a missing row, and nothing else", check: comparison},
	{Name: "Signals reports a restart, and no ordinary work", check: signalsReportOnlyEvents},
	{Name: "a switchover loses nothing", check: switchover},

	{Name: "a start is read-only in every role", check: startIsReadOnly},
	{Name: "Kill ends the server, and AwaitExit and Check report it", check: killAndExit},
	{Name: "a frozen primary blocks neither Check, CatchUp nor Demote", check: frozenPrimary},
	{Name: "Demote acknowledges no waiting commit", check: demoteAcknowledgesNothing},
	{Name: "a primary that restarts keeps its commits", check: primaryKeepsCommits},
	{Name: "CatchUp applies all that was received", check: catchUpApplies},
	{Name: "CatchUp applies what was received before a restart", check: catchUpAfterRestart},
	{Name: "CatchUp ends acknowledgements, also after a restart", check: catchUpDetaches},
	{Name: "a former primary rejoins with every acknowledged row", check: failovers},
	{Name: "a former primary that crashes while it rejoins loses nothing", check: interruptedRejoin},
	{Name: "a member that is cut off across a move and a move back skips no commit", check: cutOffMember},
	{Name: "errant transactions are kept and reported", check: errantTransactions},
	{Name: "Replace installs a whole copy, or keeps the old data", check: replace},
	{Name: "Detach leaves a primary and an asynchronous replica", check: detach, unless: NoInstaller},
}
