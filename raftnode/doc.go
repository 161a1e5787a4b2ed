// Package raftnode keeps the ledger (package arbiter) on embedded Raft: one durable log per node,
// a proposal from any node, a push of every change to every node.
//
// It owns the agreement and its storage: the log and what happens when the disk stalls or is lost,
// the one port between the nodes and who may say what on it, the forming of a cluster, the
// re-admission of a voter without its disk, the votes of a disk that was put back to an older copy
// (ballot.go), replicas that differ (replica.go), and where leadership sits. It doesn't know what
// the commands mean (arbiter), judges nobody by time (claim), and reads no file but its own.
//
// Nothing here is decided by a leadership check or by a clock: a proposal is agreed when it is
// committed, a read goes through a committed barrier. Raft's VerifyLeader is not used; a deposed
// leader was seen to pass it.
//
// While a cluster is upgraded, nodes of two releases are in one quorum, and either may lead. Nothing is
// proposed that one of them doesn't know, as the ledger itself has it (arbiter.Version). One that doesn't know what
// is in force already is neither asked nor answered, but told so in the greeting; were it to go on alone with what is on its
// disk, it would stop at the entry that brought the newer version.
//
// Consensus is hashicorp/raft v1.7.3 with raft-boltdb/v2 v2.3.1, the newest official pair that
// builds: raft v1.8.0 needs a go-metrics without the package that raft-boltdb v2.3.1 imports. Two of
// its parts are replaced, because v1.8.0 still has their faults: the transfer of leadership
// (handover.go) and the fast path for heartbeats (streams.go).
package raftnode
