// Package membership decides which disks vote. A [Joiner] gets this node's own disk into the
// ledger, a [Manager] changes the configuration on the leader, and a [Client] takes an operator's
// change to the leader.
//
// The file lists the nodes and their addresses, and Raft's configuration lists the votes. They are
// matched automatically only once, when the ledger is formed. After that, a node that is new in the
// file waits until an operator adds it. A node that is gone from the file votes until an operator
// removes it. Only a former voter that lost its disk is admitted automatically.
//
// The package never changes the ledger's records. A removed node stays a holder or a suspect until
// there is evidence that it is harmless.
package membership
