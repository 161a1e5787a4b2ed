// Package postgresql drives the PostgreSQL server on this machine, 13 to 19, as a
// [database.Driver]. It owns the statements, their order within a step, and their time limits. It
// doesn't decide when a step runs, and knows nothing of leases.
//
// Commits wait for a standby by synchronous_standby_names, which never times out. These properties
// of PostgreSQL shape the package:
//
//   - A running primary can't be made read-only, because any session may override
//     default_transaction_read_only. So a demotion stops the server. It always starts as a standby,
//     and only [Server.Promote] promotes it, which begins a new timeline.
//   - A server can't follow another after their WAL has diverged. pg_rewind takes it back, but only
//     if its errant transactions waited for the current primary, and after they were saved.
//   - An interrupted rewind corrupts the data. The server then stays down until it is rebuilt.
//   - A standby has flushed what it acknowledged, so its incarnation lasts as long as its data, and
//     survives a restart.
//   - The primary knows its synchronous standby only by a name, which any replica may use. So the
//     password is kept out of backups, and each connection is checked with the members' servers.
//   - A commit whose wait is cancelled succeeds, with a warning. No setting prevents that.
//
// [Server] embeds six parts: probe, process, role, replication, seeder and installer. They
// build on the packages below internal: pgsql has the sessions, replstate and standbys the server's
// state, datadir and autoconf its files, install its programs, and wal, localwal and waldump
// its WAL. The rehearsal uses clientauth, dbsearch and endcommand.
package postgresql
