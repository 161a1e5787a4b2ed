package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/localwal"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// Commits reads the commits of a WAL tail from a running standby that has applied them.
type Commits struct {
	Data    datadir.Dir
	WAL     localwal.Log
	Server  pgsql.Endpoint // for a connection to each database that the commits wrote to
	Session pgsql.Querier  // in any database of that server
}

// Save saves the commits beside the data, and returns their directory. It has the rows, the records
// as pg_waldump lists them, and the WAL segments.
func (s Commits) Save(ctx context.Context, t *waldump.Tail) (string, error) {
	files := []File{
		{"rows.txt", t.To - t.First(), func(to io.Writer) error { return s.writeRows(ctx, t, to) }},
		{"records.txt", 3 * (t.To - t.First()), func(to io.Writer) error { return s.WAL.Dump(ctx, t.First(), to) }},
	}
	for _, path := range s.WAL.Files(t.First()) {
		files = append(files, CopyOf(s.Data, path, s.WAL.SegmentSize))
	}
	return Save(ctx, s.Data, fmt.Sprintf("%X-%X", uint64(t.From), uint64(t.To)), files)
}

func (s Commits) writeRows(ctx context.Context, t *waldump.Tail, to io.Writer) error {
	fmt.Fprintf(to, "# This server had committed %d errant transactions, from %s to %s on timeline %d.\n", len(t.Commits), t.From, t.To, s.WAL.History.At(t.To))
	fmt.Fprintln(to, "# A client whose wait was cancelled, as by a time-out, may take its transaction for committed.")
	fmt.Fprintln(to, "# Below are the rows that they wrote, as DATABASE.SCHEMA.TABLE (VALUES), and the places of those that they deleted.")
	fmt.Fprintln(to, "# DDL and prepared transactions are only in records.txt and in the WAL files.")
	if !t.Whole() {
		fmt.Fprintln(to, "# Some began before the first of these WAL files, and their earlier rows are missing here.")
	}
	for row, err := range s.Rows(ctx, t) {
		if err != nil {
			return err
		}
		fmt.Fprintln(to, row.Line)
	}
	return nil
}

// blocksAtOnce is how many blocks of a table one query reads.
const blocksAtOnce = 64

// plansWithOwnersCode is true of a table c whose indexes or statistics use a function or an
// operator that no superuser owns. The planner evaluates the constant parts of their expressions in
// any query.
const plansWithOwnersCode = `EXISTS (SELECT FROM pg_depend AS d JOIN pg_roles AS r ON NOT rolsuper AND r.oid = CASE d.refclassid
		WHEN 'pg_proc'::regclass THEN (SELECT proowner FROM pg_proc WHERE oid = d.refobjid)
		WHEN 'pg_operator'::regclass THEN (SELECT oprowner FROM pg_operator WHERE oid = d.refobjid) END
	WHERE d.classid = 'pg_class'::regclass AND d.objid IN (SELECT indexrelid FROM pg_index WHERE indrelid = c.oid)
		OR d.classid = 'pg_statistic_ext'::regclass AND d.objid IN (SELECT oid FROM pg_statistic_ext WHERE stxrelid = c.oid))`

// Row is a row that a tail wrote or deleted.
type Row struct {
	Table string // "" for a table that can't be read
	Line  string // the table, and the row's values; private, so never for a log or an error
}

// Rows yields a line for each row that a tail's commits wrote or deleted. A row that they changed
// again appears only as it is now. A table that the server refuses to read gets a line, too.
func (s Commits) Rows(ctx context.Context, t *waldump.Tail) iter.Seq2[Row, error] {
	writes := map[waldump.Table][]waldump.Write{}
	for _, tx := range t.Commits {
		for _, w := range tx.Writes {
			writes[w.Table] = append(writes[w.Table], w)
		}
	}
	tables := slices.SortedFunc(maps.Keys(writes), func(a, b waldump.Table) int {
		return cmp.Or(strings.Compare(a.Database, b.Database), strings.Compare(a.File, b.File))
	})
	return func(yield func(Row, error) bool) {
		for _, at := range tables {
			more := true
			err := s.rowsOf(ctx, at, writes[at], func(row Row) bool {
				more = yield(row, nil)
				return more
			})
			if _, refused := errors.AsType[*pgconn.PgError](err); refused {
				more = yield(Row{Line: "those of a table that can't be read: " + err.Error()}, nil)
			} else if err != nil {
				yield(Row{}, err)
				return
			}
			if !more {
				return
			}
		}
	}
}

func (s Commits) rowsOf(ctx context.Context, at waldump.Table, writes []waldump.Write, yield func(Row) bool) error {
	r, err := s.Session.Row(ctx, "SELECT datname FROM pg_database WHERE oid = "+at.Database)
	if err != nil || r == nil || at.IsCatalog() {
		return err // a system catalog has no rows of clients
	}
	c, err := s.Server.Connect(ctx, r["datname"])
	if err != nil {
		return err
	}
	defer c.Drop()
	space := at.Space
	if space == "1663" { // the default
		space = "0"
	}
	found, err := c.Row(ctx, fmt.Sprintf(`SELECT c.oid::regclass AS name, `+plansWithOwnersCode+` AS unsafe FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = relnamespace
		WHERE c.oid = pg_filenode_relation(%s, %s) AND relkind = 'r' AND nspname NOT LIKE 'pg\_%%'`, space, at.File))
	if err != nil || found == nil {
		return err
	}
	if err := c.Do(ctx, "SET enable_seqscan = off", "SET jit = off", "SET constraint_exclusion = off", "SET extra_float_digits = 3"); err != nil {
		return err
	}
	shown, err := inUTF8(ctx, c, "SELECT "+pgsql.Quote(found["name"])+" AS name")
	if err != nil {
		return err
	}
	label := r["datname"] + "." + shown[0]["name"]
	if found["unsafe"] == "t" {
		yield(Row{label, label + ": its rows are only in the WAL files, because a query would run a function of an index or of statistics as the superuser"})
		return nil
	}
	xidsByBlock := map[string][]string{}
	for _, w := range writes {
		if w.Deleted == "" {
			xidsByBlock[w.Block] = append(xidsByBlock[w.Block], w.XID)
		} else if !yield(Row{label, fmt.Sprintf("%s, deleted at ctid (%s,%s)", label, w.Block, w.Deleted)}) {
			return nil
		}
	}
	for blocks := range slices.Chunk(slices.Sorted(maps.Keys(xidsByBlock)), blocksAtOnce) {
		var xids []string
		for _, block := range blocks {
			xids = append(xids, xidsByBlock[block]...)
		}
		// A cast to text may be the owner's function; record_out is not.
		// No row takes less than 28 bytes of a block. A search by ctid avoids a full scan.
		rows, err := inUTF8(ctx, c, fmt.Sprintf(`SELECT textin(record_out(t.*)) AS text FROM ONLY %s AS t WHERE xmin::text = ANY('{%s}')
			AND ctid = ANY(ARRAY(SELECT format('(%%s,%%s)', b, i)::tid FROM unnest('{%s}'::bigint[]) AS b, generate_series(1, current_setting('block_size')::int / 28) AS i))`,
			found["name"], strings.Join(xids, ","), strings.Join(blocks, ",")))
		if err != nil {
			return err
		}
		for _, row := range rows {
			if !yield(Row{label, label + " " + row["text"]}) {
				return nil
			}
		}
	}
	return nil
}

// The codes of text that the server can't convert.
const errUntranslatable, errInvalidBytes = "22P05", "22021"

// inUTF8 returns a query's rows in UTF-8, or as they are stored if the server can't convert them.
func inUTF8(ctx context.Context, c *pgsql.Session, query string) ([]pgsql.Row, error) {
	all, err := c.All(ctx, "SET LOCAL client_encoding = 'UTF8'; "+query)
	if pgsql.HasCode(err, errUntranslatable) || pgsql.HasCode(err, errInvalidBytes) {
		return c.Rows(ctx, query)
	} else if err != nil {
		return nil, err
	}
	return all[len(all)-1], nil
}
