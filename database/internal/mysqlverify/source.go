// Package mysqlverify reads a MariaDB or MySQL server for package verify: its definitions, the
// checksums of its rows, and its position. It has connections of its own, and its reads give way to
// every session that waits for a lock. It compares nothing.
package mysqlverify

import (
	"context"
	"database/sql"
	"strings"
)

// Options say how the server is reached.
type Options struct {
	MariaDB bool
	// Connect logs in as an administrator. The session must use utf8mb4 and an empty sql_mode, commit
	// each statement, and wait for a lock only briefly.
	Connect func(context.Context) (Link, error)
	// ErrorNumber returns the number of an error that the server has sent, and 0 for any other.
	ErrorNumber func(error) uint16
}

// Link is one connection.
type Link struct {
	Conn  *sql.Conn
	ID    string      // of its session
	Alive func() bool // reports whether the server has kept it open
	Close func()
}

// Source implements [verify.Source]. It connects when it is first used.
type Source struct{ pool *pool }

// New returns a source, which the caller must close.
func New(o Options) *Source { return &Source{newPool(o)} }

// Close ends all reads, and closes the connections.
func (s *Source) Close() { s.pool.close() }

// withSession runs a function with one of the pool's sessions.
func withSession[T any](ctx context.Context, s *Source, do func(*session) (T, error)) (T, error) {
	c, err := s.pool.take(ctx)
	if err != nil {
		var none T
		return none, err
	}
	defer s.pool.giveBack(c)
	return do(c)
}

// systemSchemas belong to the server or to solevip.
var systemSchemas = []string{"mysql", "sys", "information_schema", "performance_schema", "solevip"}

// isInternalName matches MariaDB's names for the intermediate tables of ALTER TABLE, and for the
// files and directories that it didn't make.
func isInternalName(name string) bool {
	return strings.HasPrefix(name, "#sql") || strings.HasPrefix(name, "#mysql50#")
}
