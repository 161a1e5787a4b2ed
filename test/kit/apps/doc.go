// Package apps runs small applications on real database drivers, and records what they experience.
// Each has its driver's default settings, and the connection line of docs/clients.md. The package
// knows no cluster, and causes no fault. test/setup-clients.sh installs the drivers.
//
// All programs take the same arguments:
//
//	DRIVER LINE TABLE FIRST-ID LONG-QUERY
//
// A program keeps one connection, or one pool, for each [Role]. It numbers its rows from FIRST-ID,
// and never sends a number twice. A line on its standard input wakes the idle connection, and the
// end of that input ends the program. It prints one line for each [Event]:
//
//	UNIX-MILLISECONDS ROLE ack ID
//	UNIX-MILLISECONDS ROLE error TEXT
//	UNIX-MILLISECONDS ROLE wait
package apps
