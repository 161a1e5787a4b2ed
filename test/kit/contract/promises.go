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
	{Name: "Pair makes commits wait for the standby", check: pairWaits},
	{Name: "Pair fails while the standby is far behind", check: pairRefusesLag},
	{Name: "Pair lets no other replica end a commit", check: pairWaitsForOne},
	{Name: "Unpair releases the waiting commits", check: unpairReleases},
	{Name: "Drain refuses new writes until Reopen", check: drainRefusesWrites},
	{Name: "Drain waits for transactions that have written", check: drainWaits, unless: NoTransactions},
	{Name: "a cancelled Close kills nothing", check: cancelledClose},
	{Name: "a patient Close lets a running write finish", check: patientClose, unless: NoTransactions},
	{Name: "Close ends open transactions", check: closeEndsTransactions, unless: NoTransactions},
	{Name: "Reopen undoes Close", check: reopenUndoesClose},
	{Name: "Open can make commits wait for a replica", check: openWaits},
	{Name: "a rehearsal passes on a healthy pair, and changes nothing", check: rehearsalIsHarmless},
	{Name: "a switchover loses nothing", check: switchover},

	{Name: "a start is read-only in every role", check: startIsReadOnly},
	{Name: "Kill ends the server, and AwaitExit and Look report it", check: killAndExit},
	{Name: "a frozen primary blocks neither Look, Complete nor Close", check: frozenPrimary},
	{Name: "Close acknowledges no waiting commit", check: closeAcknowledgesNothing},
	{Name: "a primary that restarts keeps its commits", check: primaryKeepsCommits},
	{Name: "Complete applies all that was received", check: completeApplies},
	{Name: "Complete applies what was received before a restart", check: completeAfterRestart},
	{Name: "Complete ends acknowledgements, also after a restart", check: completeDetaches},
	{Name: "a former primary rejoins with every acknowledged row", check: failovers},
	{Name: "a former primary that crashes while it rejoins loses nothing", check: interruptedRejoin},
	{Name: "a member that is cut off across a move and a move back skips no commit", check: cutOffMember},
	{Name: "errant transactions are kept and reported", check: errantTransactions},
	{Name: "Replace installs a whole copy, or keeps the old data", check: replace},
	{Name: "Detach leaves a primary and an asynchronous replica", check: detach, unless: NoInstaller},
}
