package postgresql

import (
	"context"
	"time"
)

// countUserObjects counts what users made: other databases, and objects in this one. The server gives
// those the numbers from 16384 on.
const countUserObjects = `SELECT (SELECT count(*) FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1'))
	+ (SELECT count(*) FROM pg_class WHERE oid >= 16384 AND relnamespace::regnamespace::text NOT IN ('solevip', 'pg_toast'))
	+ (SELECT count(*) FROM pg_proc WHERE oid >= 16384)
	+ (SELECT count(*) FROM pg_largeobject_metadata) AS n`

// isEmpty reports whether the server says that it has no data of users.
func (s *Server) isEmpty(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, name := range []string{"postgres", "template1"} {
		if rows, err := s.rowsIn(ctx, name, countUserObjects); err != nil || len(rows) != 1 || rows[0]["n"] != "0" {
			return false
		}
	}
	return true
}
