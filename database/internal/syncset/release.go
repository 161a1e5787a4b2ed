package syncset

import "github.com/solevip/solevip/database/dbstate"

// Who may release a waiting commit?
//
// To release a commit is to tell its client that it succeeded. That is safe only if the standby has
// the commit, or if the ledger no longer lets the standby take over. So these may, and no timeout:
//
//  1. The synchronous standby, by its acknowledgement.
//  2. The primary's keeper, after the ledger has dropped the standby or detached the database. It
//     switches synchronous replication off, which releases all commits. With alone_after: never,
//     only a detach does that. dropStandby in database/steps.go keeps this order.
//  3. The primary's keeper, by the tasks that [chooseReleaseTasks] returns.
//
// A driver applies the same conditions inside a step. While it adds a standby, it may release what
// that has received. A demotion or a base backup may release solevip's heartbeat while no client
// waits. PostgreSQL's driver also cancels the waits that outlast case 2 by itself. A demotion
// releases no client's commit: if one waits in vain, the server is stopped or killed.
//
// A foreign replica or a client's cancel can release a commit without that right. The [Tracker]
// counts it as unconfirmed where the server shows that, and has the replica evicted. With
// hold_answers, package hold keeps the reply to a cancelled commit from a client of the VIP.

// chooseReleaseTasks returns the tasks that end those waits which protect no commit.
func chooseReleaseTasks(seen dbstate.Acks, synchronous bool) []dbstate.Task {
	switch {
	case !synchronous && seen.StillWaiting:
		// PostgreSQL's checkpointer applies the switch of case 2, and may be busy for minutes.
		return []dbstate.Task{dbstate.CancelWaits}
	case !seen.Stuck:
		return nil
	case seen.HeartbeatBlocksLock:
		// No client waits for the heartbeat, and it must not keep a backup from its lock.
		return []dbstate.Task{dbstate.ReleaseHeartbeat}
	}
	// A MariaDB or MySQL standby doesn't repeat an acknowledgement that was lost with its connection.
	// The driver asks the standby, and releases only what that has received.
	return []dbstate.Task{dbstate.ReleaseCommits}
}
