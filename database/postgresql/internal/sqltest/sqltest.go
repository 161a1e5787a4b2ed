// Package sqltest stands in for a PostgreSQL session in tests. It returns prepared results, and
// understands no SQL.
package sqltest

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// Session is a [pgsql.Querier]. Each key is a piece of text that identifies one query, and its
// value is that query's results. Any other query has no rows, and every statement succeeds.
type Session map[string][][]pgsql.Row

// All implements [pgsql.Querier].
func (s Session) All(_ context.Context, queries string) ([][]pgsql.Row, error) {
	for piece, results := range s {
		if strings.Contains(queries, piece) {
			return results, nil
		}
	}
	return [][]pgsql.Row{nil}, nil
}

// Rows implements [pgsql.Querier].
func (s Session) Rows(ctx context.Context, query string) ([]pgsql.Row, error) {
	all, err := s.All(ctx, query)
	return all[0], err
}

// Row implements [pgsql.Querier].
func (s Session) Row(ctx context.Context, query string) (pgsql.Row, error) {
	rows, err := s.Rows(ctx, query)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// Do implements [pgsql.Querier].
func (Session) Do(context.Context, ...string) error { return nil }

// Reload implements [pgsql.Querier].
func (Session) Reload(context.Context, ...string) error { return nil }
