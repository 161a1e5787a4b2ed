package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/postgresql/internal/waldump"
)

// blocksAtOnce is how many of a table's blocks one question reads.
const blocksAtOnce = 64

// plansWithOwnersCode is true of a table c with an index or statistics whose expressions use a function
// or an operator that no superuser owns. The planner evaluates their constant parts in any query.
const plansWithOwnersCode = `EXISTS (SELECT FROM pg_depend AS d JOIN pg_roles AS r ON NOT rolsuper AND r.oid = CASE d.refclassid
		WHEN 'pg_proc'::regclass THEN (SELECT proowner FROM pg_proc WHERE oid = d.refobjid)
		WHEN 'pg_operator'::regclass THEN (SELECT oprowner FROM pg_operator WHERE oid = d.refobjid) END
	WHERE d.classid = 'pg_class'::regclass AND d.objid IN (SELECT indexrelid FROM pg_index WHERE indrelid = c.oid)
		OR d.classid = 'pg_statistic_ext'::regclass AND d.objid IN (SELECT oid FROM pg_statistic_ext WHERE stxrelid = c.oid))`

// tailRow is a row that a tail wrote or deleted.
type tailRow struct {
	table string // "" for a table that can't be read
	line  string // the table, and the row's values
}

// rows yields a line for each row that a tail's commits wrote or deleted. A row that they changed
// again appears only as it is now. A table that the server refuses to read gets a line, too.
func (l logs) rows(ctx context.Context, t *waldump.Tail) iter.Seq2[tailRow, error] {
	writes := map[waldump.Table][]waldump.Write{}
	for _, tx := range t.Commits {
		for _, w := range tx.Writes {
			writes[w.Table] = append(writes[w.Table], w)
		}
	}
	tables := slices.SortedFunc(maps.Keys(writes), func(a, b waldump.Table) int {
		return cmp.Or(strings.Compare(a.Database, b.Database), strings.Compare(a.File, b.File))
	})
	return func(yield func(tailRow, error) bool) {
		for _, at := range tables {
			more := true
			err := l.rowsOf(ctx, at, writes[at], func(row tailRow) bool {
				more = yield(row, nil)
				return more
			})
			if _, refused := errors.AsType[*pgconn.PgError](err); refused {
				more = yield(tailRow{line: "those of a table that can't be read: " + err.Error()}, nil)
			} else if err != nil {
				yield(tailRow{}, err)
				return
			}
			if !more {
				return
			}
		}
	}
}

func (l logs) rowsOf(ctx context.Context, at waldump.Table, writes []waldump.Write, yield func(tailRow) bool) error {
	r, err := l.here.Row(ctx, "SELECT datname FROM pg_database WHERE oid = "+at.Database)
	if err != nil || r == nil || at.IsCatalog() {
		return err // one of the server's own
	}
	c, err := l.s.connect(ctx, r["datname"])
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
	label := r["datname"] + "." + found["name"]
	if found["unsafe"] == "t" {
		yield(tailRow{label, label + ": its rows are only in the log's files, because a query would run a function of an index or of statistics as the superuser"})
		return nil
	}
	writers := map[string][]string{} // by block
	for _, w := range writes {
		if w.Deleted == "" {
			writers[w.Block] = append(writers[w.Block], w.XID)
		} else if !yield(tailRow{label, fmt.Sprintf("%s, deleted at ctid (%s,%s)", label, w.Block, w.Deleted)}) {
			return nil
		}
	}
	for blocks := range slices.Chunk(slices.Sorted(maps.Keys(writers)), blocksAtOnce) {
		var xids []string
		for _, block := range blocks {
			xids = append(xids, writers[block]...)
		}
		// A cast to text may be the owner's function; record_out is not.
		// No row takes less than 28 bytes of a block. To ask by ctid spares a scan of the whole table.
		rows, err := c.Rows(ctx, fmt.Sprintf(`SELECT textin(record_out(t.*)) AS text FROM ONLY %s AS t WHERE xmin::text = ANY('{%s}')
			AND ctid = ANY(ARRAY(SELECT format('(%%s,%%s)', b, i)::tid FROM unnest('{%s}'::bigint[]) AS b, generate_series(1, current_setting('block_size')::int / 28) AS i))`,
			found["name"], strings.Join(xids, ","), strings.Join(blocks, ",")))
		if err != nil {
			return err
		}
		for _, row := range rows {
			if !yield(tailRow{label, label + " " + row["text"]}) {
				return nil
			}
		}
	}
	return nil
}
