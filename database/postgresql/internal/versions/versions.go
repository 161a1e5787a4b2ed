// Package versions reads what can differ between physical copies of a PostgreSQL server, because it
// comes from the machine: the collations that are in use, and the extensions' files. It compares nothing.
package versions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Source implements [verify.Source]. It keeps no connection, because one would block DROP DATABASE.
type Source struct {
	Server pgsql.Endpoint
	// Heartbeat is the name of the heartbeat's sequence.
	Heartbeat string
}

// query logs in to a database for one query.
func (s Source) query(ctx context.Context, database, query string) ([]pgsql.Row, error) {
	c, err := s.Server.Dial(ctx, database, kept.Ordinary)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	defer c.Drop()
	return c.Rows(ctx, query)
}

// server is what the database postgres says about all.
type server struct {
	major     int
	databases []string
}

// readServer leaves out the templates, which can't be copied while somebody is connected.
func (s Source) readServer(ctx context.Context) (found server, err error) {
	rows, err := s.query(ctx, "postgres", `SELECT datname AS name, current_setting('server_version_num') AS version
		FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND (NOT datistemplate OR datname = 'postgres')`)
	for _, r := range rows {
		version, _ := strconv.Atoi(r["version"]) // it is a number
		found = server{version / 10000, append(found.databases, r["name"])}
	}
	return found, err
}

// ReadDefaults returns the name and the version of each database whose own collation has a version.
func ReadDefaults(ctx context.Context, c pgsql.Querier, major int) ([]pgsql.Row, error) {
	return c.Rows(ctx, "SELECT * FROM (SELECT datname AS name, "+defaultVersion(major)+
		" AS version FROM pg_database WHERE datallowconn) AS d WHERE version <> '' ORDER BY name")
}

// defaultVersion is an expression for the version of the database's own collation.
func defaultVersion(major int) string {
	if major >= 15 {
		return "pg_database_collation_actual_version(oid)"
	}
	return `(SELECT max(pg_collation_actual_version(c.oid)) FROM pg_collation c WHERE collprovider = 'c'
		AND lower(replace(collcollate, '-', '')) = lower(replace(datcollate, '-', '')))`
}

// usedVersions needs no lock on a user's table.
const usedVersions = `SELECT 'collation' AS kind, 'default' AS name, %s AS version
		FROM pg_database WHERE datname = current_database()
	UNION ALL SELECT 'collation', oid::regcollation::text, pg_collation_actual_version(oid) FROM pg_collation
		WHERE oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass AND deptype <> 'p')
		AND collprovider <> 'd'
	UNION ALL SELECT 'extension', extname, coalesce(default_version, 'not installed')
		FROM pg_extension LEFT JOIN pg_available_extensions ON name = extname`

const errNoDatabase = "3D000"

// lacksLocale reports whether a login failed because the machine lacks the database's locale. That
// error has no code of its own, and its text may be translated.
func lacksLocale(err error) bool {
	e, refused := errors.AsType[*pgconn.PgError](err)
	return refused && e.Routine == "CheckMyDatabase" && e.Code == "XX000" && e.Hint != ""
}

// readDatabase describes a database's objects.
func (s Source) readDatabase(ctx context.Context, major int, name string) (map[verify.Name]verify.Description, error) {
	own := verify.Name{Kind: verify.KindCollation, Schema: printable(name), Name: "default"}
	rows, err := s.query(ctx, name, fmt.Sprintf(usedVersions, defaultVersion(major)))
	switch {
	case pgsql.HasCode(err, errNoDatabase):
		return nil, nil
	case lacksLocale(err):
		return map[verify.Name]verify.Description{own: describe("locale not installed")}, nil
	case kept.Rejection(err) != nil:
		return map[verify.Name]verify.Description{own: {Exists: true, Skip: verify.Locked}}, nil
	}
	found := map[verify.Name]verify.Description{}
	for _, r := range rows {
		found[verify.Name{Kind: verify.Kind(r["kind"]), Schema: own.Schema, Name: printable(r["name"])}] =
			describe(cmp.Or(r["version"], "no version"))
	}
	return found, err
}

// printable is needed because names may be in any encoding, and travel as JSON.
func printable(name string) string {
	return strings.ToValidUTF8(name, "?")
}

func describe(version string) verify.Description {
	hash := fnv.New64a()
	hash.Write([]byte(version))
	return verify.Description{Exists: true, Definition: hash.Sum64(), Outline: hash.Sum64(), Detail: printable(version)}
}

// List implements [verify.Source].
func (s Source) List(ctx context.Context) (verify.Catalog, error) {
	server, err := s.readServer(ctx)
	if err != nil {
		return verify.Catalog{}, err
	}
	catalog := verify.Catalog{Series: strconv.Itoa(server.major), Physical: true}
	for _, database := range server.databases {
		found, err := s.readDatabase(ctx, server.major, database)
		if err != nil {
			return verify.Catalog{}, err
		}
		for name := range found {
			catalog.Objects = append(catalog.Objects, verify.Object{Name: name, Local: true})
		}
	}
	return catalog, nil
}

// Describe implements [verify.Source]. No name of the request enters a statement.
func (s Source) Describe(ctx context.Context, names []verify.Name) ([]verify.Description, error) {
	server, err := s.readServer(ctx)
	if err != nil {
		return nil, err
	}
	found := map[verify.Name]verify.Description{}
	for _, database := range server.databases {
		if !slices.ContainsFunc(names, func(n verify.Name) bool { return n.Schema == printable(database) }) {
			continue
		}
		described, err := s.readDatabase(ctx, server.major, database)
		if err != nil {
			return nil, err
		}
		maps.Copy(found, described)
	}
	all := make([]verify.Description, len(names))
	for i, name := range names {
		own := verify.Name{Kind: verify.KindCollation, Schema: name.Schema, Name: "default"}
		if all[i] = found[name]; found[own].Skip != "" {
			all[i] = found[own]
		}
	}
	return all, nil
}

// Split implements [verify.Source]. No table is listed, so none is read.
func (Source) Split(context.Context, verify.SplitRequest) (verify.Split, error) {
	return verify.Split{Skip: verify.NotStored}, nil
}

// Sum implements [verify.Source].
func (Source) Sum(_ context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	return slices.Repeat([]verify.Sums{{Skip: verify.NotStored}}, len(pieces)), nil
}

// Locate implements [verify.Source].
func (Source) Locate(context.Context, verify.Piece) (verify.Range, error) { return verify.Range{}, nil }

const position = "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END"

// Mark implements [verify.Source]. A standby gets only flushed WAL. An asynchronous commit is visible
// before that, but the next heartbeat flushes it.
func (s Source) Mark(ctx context.Context) (m verify.Mark, err error) {
	rows, err := s.query(ctx, "postgres", "SELECT CASE WHEN NOT pg_is_in_recovery() THEN "+
		"pg_sequence_last_value(to_regclass("+pgsql.Quote(s.Heartbeat)+")) END AS heartbeat, "+position+" AS at")
	for _, r := range rows {
		m.Position = r["at"]
		m.Heartbeat, _ = strconv.ParseUint(r["heartbeat"], 10, 64) // NULL is 0
	}
	return m, err
}

const (
	awaitTime  = time.Second
	awaitPause = 10 * time.Millisecond
)

// Await implements [verify.Source].
func (s Source) Await(ctx context.Context, mark string) (bool, error) {
	at, err := wal.ParseLSN(mark)
	if err != nil {
		return false, err
	}
	c, err := s.Server.Dial(ctx, "postgres", kept.Ordinary)
	if err != nil {
		return false, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	defer c.Drop()
	for end := time.Now().Add(awaitTime); ; sleep.For(ctx, awaitPause) {
		r, err := c.Row(ctx, "SELECT "+position+" >= "+pgsql.Quote(at.String())+" AS applied")
		if err != nil || r["applied"] == "t" || time.Now().After(end) {
			return r["applied"] == "t", err
		}
	}
}
