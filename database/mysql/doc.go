// Package mysql drives the MySQL server on this machine, 8.0.27 or later, as a [database.Driver].
// It owns the statements, their order within a step, and their time limits. It doesn't decide when
// a step comes, and knows nothing of leases.
//
// Semi-synchronous replication makes commits wait, always AFTER_SYNC and without a time-out: only
// the caller may end a wait. These behaviours of the server shape the package:
//
//   - An orderly stop acknowledges the commits that wait. So its unit calls [Server.PrepareStop].
//   - A CREATE USER or GRANT that waits blocks all logins. So one connection is kept for
//     statements without tables.
//   - Crash recovery commits all that is in the binary log, acknowledged or not. So [Server.Trim]
//     cuts the log before a former primary starts. The server would use the cut GTIDs again, so it
//     also gets a new UUID.
//   - A replica follows a source without complaint when it has transactions that the source lacks.
//     So it never starts to replicate by itself, and [Server.Follow] compares GTIDs first.
//   - relay_log_recovery discards the relay log at a start, with commits that were acknowledged.
//     So [Server.Fix] turns it off.
//   - Any replica that asks for it may acknowledge commits. So [Server.Upkeep] evicts all but the
//     standby, which is identified by querying its server at its configured address.
package mysql
