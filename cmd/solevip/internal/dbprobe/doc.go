// Package dbprobe measures a database's failover as a client sees it. It writes numbered rows to a
// new table, times the pauses, and finally checks that every acknowledged row exists.
//
// It uses only SQL, so it needs no configuration or daemon, and works with any failover manager.
package dbprobe
