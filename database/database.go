// Package database manages the replicated database behind a group of addresses. Every commit that a
// client saw acknowledged survives any single failure, and two servers never acknowledge commits at
// the same time. Without a power fence, a former primary may still accept a write, but the commit
// waits for a standby that has left. The manual's docs/safety.md lists the assumptions and
// exceptions.
//
// This folder answers one question: which server is the primary? All code about database servers
// belongs here: the keeper, its decisions, the drivers, and the proof that a standby may take over.
//
// A [Driver] controls the database server on this node. It performs single steps, and knows nothing
// of leases. The packages mariadb, mysql and postgresql implement it, and test/kit/contract checks
// its promises. The state that it reports is declared in package dbstate.
//
// A [Keeper] checks the server, decides on the next step, and performs it. Create one with
// [NewKeeper], keep [Keeper.Run] running, and pass it each change of the ledger with [Keeper.Tell].
// Call [Keeper.Promote] before the addresses come up, and [Keeper.Demote] before you release the
// group. The keeper renews no lease and fences no node.
//
// The ledger records which servers have every acknowledged commit, in [arbiter.Data]. So a standby
// is added on the server first, and removed in the ledger first.
package database

// Role is what a server that starts will be, as far as the ledger knows.
type Role int

// The roles. A server that starts as a Replica discards, as far as it can, the commits that no
// replica acknowledged. As a Primary it keeps them.
const (
	Unknown Role = iota
	Primary
	Replica
)
