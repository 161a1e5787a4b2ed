// Package raftnode keeps the ledger (package arbiter) on embedded Raft. Each node has a durable
// log, any node can propose, and every change is pushed to every node.
//
// This folder answers one question: how do the nodes agree on the ledger? All code that knows Raft
// belongs here.
//
// The package owns the agreement, its storage, and the one port between the nodes. It doesn't know
// what the commands mean (arbiter), judges no node by time (claim), and reads only its own files.
//
// Nothing here is decided by a leadership check or by a clock. A proposal is agreed when it is
// committed, and a read waits for a committed barrier. Raft's VerifyLeader is not used, because a
// deposed leader was seen to pass it.
//
// During an upgrade, nodes of two releases share one quorum, and either may lead. No command is
// proposed that one of them doesn't know, according to the ledger (arbiter.Version). A node that
// doesn't know the version in force is refused in the greeting, with the reason. If it replayed its
// own disk, it would stop at the entry that introduced the newer version.
//
// Consensus is hashicorp/raft v1.7.3 with raft-boltdb/v2 v2.3.1, the newest official pair that
// builds: raft v1.8.0 needs a go-metrics without the package that raft-boltdb v2.3.1 imports. Two
// of its parts are replaced, because v1.8.0 still has their faults: the transfer of leadership (in
// engine) and the fast path for heartbeats (in raftrpc).
//
// # Parts
//
// [Node] connects the packages below internal, runs their goroutines, and reports their state. Each
// of them imports only packages that come later in this list:
//
//	forward     takes this node's proposals and reads to the leader
//	commit      checks and commits them on the leader
//	membership  forms the ledger, and admits, adds and removes disks
//	steering    decides who should lead
//	engine      starts and stops Raft, appends entries, and hands leadership over
//	raftrpc     checks and retries Raft's messages
//	election    restricts the vote of a disk that lost data
//	replica     detects replicas that differ
//	mesh        polls the peers, and searches for the leader
//	routing     keeps the route to the leader
//	transport   accepts, dials and authenticates connections
//	tenant      serves other clusters
//	fsm         applies entries to the records
//	disk        stores the log, and monitors its writes
//	lifecycle   records whether the node runs, has failed or is closed
//
// The remaining ones hold shared values, formats and small tools.
package raftnode
