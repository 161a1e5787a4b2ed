// Package disk owns a node's Raft directory: the log, the votes, the snapshots and the disk's
// identity. It detects damaged files and writes that fail or hang. It doesn't interpret commands,
// and doesn't use the network.
//
// An entry passes through these layers on its way from Raft to the file:
//
//	Log           caches the newest entries, and hides those that a snapshot replaced
//	compactor     drops old entries in small parts
//	StallMonitor  times each write, waits for room, and makes any other failure final
//	Store         is the bbolt file, with the snapshots beside it
//
// [Marks] record how much of the log each voter's disk is known to have.
package disk
