package postgresql

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/problem"
)

// Contents implements [database.Inspector]. People keep tables in the database postgres, so it counts.
func (s *Server) Contents(ctx context.Context) ([]database.Content, error) {
	rows, err := s.rowsIn(ctx, "postgres", "SELECT datname AS name, pg_database_size(oid) AS bytes FROM pg_database WHERE NOT datistemplate ORDER BY 1")
	var out []database.Content
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		out = append(out, database.Content{Name: r["name"], Bytes: bytes})
	}
	return out, err
}

// Received implements [database.Inspector].
func (s *Server) Received() uint64 { return s.exchange().Received() }

// Cautions implements [database.Inspector].
func (s *Server) Cautions(ctx context.Context, p database.Plan) ([]database.Problem, error) {
	out := s.missingPrograms()
	if !p.Data {
		return out, nil
	}
	spaces, err := s.rowsIn(ctx, "postgres", "SELECT spcname FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global') ORDER BY 1")
	if err != nil {
		return out, err
	}
	for _, r := range spaces {
		out = append(out, database.Problem{
			Code:   problem.CannotCopy,
			Text:   "no other node can get a copy while this server has the tablespace " + r["spcname"],
			Remedy: "move its tables to pg_default, and drop it",
		})
	}
	names, first, err := s.unlogged(ctx)
	if len(names) > 5 {
		names = append(names[:5], fmt.Sprintf("and %d more", len(names)-5))
	}
	if len(names) > 0 {
		out = append(out, database.Problem{
			Code:   problem.UnsafeTables,
			Text:   "under solevip, unlogged tables lose their rows at each restart and each switchover: " + strings.Join(names, ", "),
			Remedy: "to keep the rows: ALTER TABLE " + first + " SET LOGGED",
		})
	}
	return out, err
}

// unlogged names the unlogged tables with their databases, and the first one as SQL has it.
func (s *Server) unlogged(ctx context.Context) (names []string, first string, err error) {
	all, err := s.rowsIn(ctx, "postgres", "SELECT datname AS name FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1")
	if err != nil {
		return nil, "", err
	}
	for _, db := range all {
		tables, err := s.rowsIn(ctx, db["name"], "SELECT oid::regclass AS name FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY relname")
		if err != nil {
			return names, first, fmt.Errorf("unlogged tables of %s: %w", db["name"], err)
		}
		for _, t := range tables {
			if names = append(names, t["name"]+" in "+db["name"]); first == "" {
				first = t["name"]
			}
		}
	}
	return names, first, nil
}

func (s *Server) rowsIn(ctx context.Context, db, query string) ([]row, error) {
	c, err := s.connect(ctx, db)
	if err != nil {
		return nil, err
	}
	defer c.drop()
	return c.rows(ctx, query)
}

func (s *Server) missingPrograms() []database.Problem { return setup.Missing(s.needed()) }

// needed are the programs that solevip runs beside the server.
func (s *Server) needed() []setup.Program {
	dir := s.programs()
	return []setup.Program{
		{Path: filepath.Join(dir, "pg_waldump"), Packages: "postgresql-contrib (postgresql-VERSION on Debian)", Without: "a writer that crashed can't follow the new one"},
		{Path: filepath.Join(dir, "pg_rewind"), Packages: "postgresql-server (postgresql-VERSION on Debian)", Without: "a writer that crashed needs a new copy"},
		{Path: filepath.Join(dir, "pg_basebackup"), Packages: "postgresql-server (postgresql-client-VERSION on Debian)", Without: "no copy can be sent"},
		{Path: "tar", Packages: "tar", Without: "no copy can be received", Receives: true},
	}
}
