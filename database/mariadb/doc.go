// Package mariadb drives the MariaDB server on this machine, 10.6 to 11.8, as a [database.Driver].
// It owns the statements, their order within a step, and their time limits. It doesn't decide when
// a step runs, and knows nothing of leases. [Server] embeds six parts, each declared in the
// file of its name: probe, process, role, replication, seeder and installer.
//
// Semi-synchronous replication makes commits wait, always AFTER_SYNC and without a timeout: only
// the caller may end a wait. Four surprising properties of the server shape this package:
//
//   - A replica with GTIDs discards its relay log when its threads start after both were stopped,
//     including transactions that it has acknowledged. So one thread keeps running until all are
//     applied, and [dbstate.State.RunID] changes with the relay log. The server starts with both
//     threads stopped, and a promotion then applies that log without GTID mode (replay.go).
//   - KILL ends a commit's wait for the replica, and the row stays, on this server only. KILL QUERY
//     even reports success. So a server on which a client's commit waits is demoted by kill -9.
//   - A statement keeps running after its client disconnects. So each abandoned statement is killed
//     over a second connection.
//   - A source accepts any position that its log has, whatever transaction the replica has under
//     that GTID. So a server that becomes the primary again leaves out many numbers (reuse.go).
package mariadb
