package mysqlverify

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// key identifies the rows of a table. It is zero for a table without one.
type key struct {
	columns []verify.Column
	bounded []verify.Column // the leading columns by which the table can be divided
}

// findKey returns the primary key, or else the first unique key without NULL, which InnoDB uses in
// its place. The server lists them in that order.
func (c *session) findKey(ctx context.Context, table verify.Name) (key, error) {
	name, err := quoteTable(table)
	if err != nil {
		return key{}, err
	}
	parts, err := c.query(ctx, "SHOW "+tag+" KEYS FROM "+name)
	if err != nil {
		return key{}, err
	}
	var ineligible []string
	for _, p := range parts {
		if p["non_unique"] != "0" || p["null"] == "YES" || p["index_type"] != "BTREE" || p["column_name"] == "" ||
			p["visible"] == "NO" || p["ignored"] == "YES" {
			ineligible = append(ineligible, p["key_name"])
		}
	}
	parts = slices.DeleteFunc(parts, func(p row) bool { return slices.Contains(ineligible, p["key_name"]) })
	if len(parts) == 0 {
		return key{}, nil
	}
	columns, err := c.listColumns(ctx, table.Schema, []string{table.Name})
	if err != nil {
		return key{}, err
	}
	if len(columns[table.Name]) == 0 { // it was locked or dropped meanwhile
		return key{}, refusal{errLockWait}
	}
	return keyOf(parts, comparedColumns(columns[table.Name])), nil
}

// keyOf returns the first key in the result of SHOW KEYS.
func keyOf(parts []row, columns []verify.Column) (k key) {
	sorted := true // the index has the rows in the order of its columns so far
	for _, p := range parts {
		i := slices.IndexFunc(columns, func(c verify.Column) bool { return c.Name == p["column_name"] })
		if i < 0 || p["key_name"] != parts[0]["key_name"] {
			break
		}
		k.columns = append(k.columns, columns[i])
		sorted = sorted && canBound(columns[i]) && p["sub_part"] == "" && p["collation"] == parts[0]["collation"]
		if sorted {
			k.bounded = append(k.bounded, columns[i])
		}
	}
	return k
}

// selectKey returns a statement for one key of a table. Its columns are named by their index.
func selectKey(columns []verify.Column, value func(verify.Column) string, from, order string, offset int64) string {
	values := make([]string, len(columns))
	for i, c := range columns {
		values[i] = fmt.Sprintf("%s AS `solevip %d`", value(c), i)
	}
	by := join(columns, func(c verify.Column) string { return quoteName(c.Name) + " " + order })
	return fmt.Sprintf("SELECT %s %s%s ORDER BY %s LIMIT %d, 1", tag, strings.Join(values, ", "), from, by, offset)
}

func (r row) keyPart(i int) string { return r["solevip "+strconv.Itoa(i)] }

// Locate implements [verify.Source]. The range is also zero if the table can't be read at the moment.
func (s *Source) Locate(ctx context.Context, p verify.Piece) (verify.Range, error) {
	return withSession(ctx, s, func(c *session) (verify.Range, error) {
		found, err := c.locate(ctx, p)
		if _, err := skipFor(err); err != nil {
			return verify.Range{}, fmt.Errorf("keys of %s: %w", p.Span.Table, err)
		}
		return found, nil
	})
}

func (c *session) locate(ctx context.Context, p verify.Piece) (verify.Range, error) {
	from, err := fromPiece(p)
	if err != nil {
		return verify.Range{}, err
	}
	k, err := c.findKey(ctx, p.Span.Table)
	if err != nil || len(k.columns) == 0 {
		return verify.Range{}, err
	}
	var ends []string
	for _, order := range []string{"ASC", "DESC"} {
		rows, err := c.scan(ctx, selectKey(k.columns, readableValue, from, order, 0))
		if err != nil || len(rows) == 0 {
			return verify.Range{}, err
		}
		ends = append(ends, formatKey(k.columns, rows[0]))
	}
	names := join(k.columns, func(c verify.Column) string { return c.Name })
	return verify.Range{Key: names, First: ends[0], Last: ends[1]}, nil
}

// readableValue is a column for people. A key on a prefix may have very long values.
func readableValue(c verify.Column) string {
	switch familyOf(c) {
	case bits:
		return quoteName(c.Name) + " + 0"
	case other:
		return "LEFT(" + quoteName(c.Name) + ", 255)"
	}
	return quoteName(c.Name)
}

// formatKey escapes control characters, because a terminal will show the key.
func formatKey(columns []verify.Column, r row) string {
	values := make([]string, len(columns))
	for i, c := range columns {
		switch value, f := r.keyPart(i), familyOf(c); {
		case c.Collation != "":
			values[i] = strconv.Quote(value)
		case f == octets || f == other:
			values[i] = "0x" + hex.EncodeToString([]byte(value))
		default:
			values[i] = value
		}
	}
	return strings.Join(values, ", ")
}
