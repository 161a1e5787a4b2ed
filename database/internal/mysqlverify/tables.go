package mysqlverify

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

const (
	// tableEngine needs only a table's definition. For tableFacts the server opens the table.
	tableEngine = "table_name AS name, table_type AS type, engine AS engine"
	tableFacts  = tableEngine + ", UNIX_TIMESTAMP(create_time) AS defined, UNIX_TIMESTAMP(update_time) AS written"
)

// foreignEngines keep no rows in this server's files.
var foreignEngines = []string{
	"MEMORY", "BLACKHOLE", "FEDERATED", "MRG_MYISAM", "CONNECT", "SPIDER", "SPHINX", "OQGRAPH", "S3", "NDBCLUSTER",
}

// storesRows reports whether a table's rows must be equal on a replica. A sequence's row depends on
// each server's cache.
func storesRows(table row) bool {
	return table["type"] != "SEQUENCE" && !slices.Contains(foreignEngines, strings.ToUpper(table["engine"]))
}

func timesOf(table row) verify.Times {
	return verify.Times{Defined: table.number("defined"), Written: table.number("written")}
}

// findTables returns facts about the tables that exist, by name.
func (c *session) findTables(ctx context.Context, facts, schema string, names []string) (map[string]row, error) {
	rows, err := c.queryTables(ctx, "SELECT "+facts+" FROM information_schema.tables WHERE table_schema = "+
		quoteText(schema)+" AND "+isOneOf("table_name", names))
	tables := map[string]row{}
	for _, r := range rows {
		tables[r["name"]] = r
	}
	return tables, err
}

// typeComment is MariaDB's note on a column's storage format, which a local rebuild may change.
var typeComment = regexp.MustCompile(` ?/\*[^']*\*/$`)

// listColumns returns the columns of tables in their order, by table.
func (c *session) listColumns(ctx context.Context, schema string, names []string) (map[string][]row, error) {
	rows, err := c.queryTables(ctx, `SELECT table_name AS owner, ordinal_position AS place, column_name AS name,
		data_type AS type, column_type AS fulltype, is_nullable AS nullable, collation_name AS sorting,
		column_default AS preset, column_default IS NULL AS nopreset, extra AS extra, generation_expression AS formula
		FROM information_schema.columns WHERE table_schema = `+quoteText(schema)+" AND "+isOneOf("table_name", names))
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.number("place"), b.number("place")) })
	columns := map[string][]row{}
	for _, r := range rows {
		r["fulltype"] = typeComment.ReplaceAllString(r["fulltype"], "")
		if rest, old := strings.CutPrefix(r["sorting"], "utf8_"); old { // the name before MySQL 8.0.30
			r["sorting"] = "utf8mb3_" + rest
		}
		columns[r["owner"]] = append(columns[r["owner"]], r)
	}
	return columns, err
}

// comparedColumns leaves out the values that each server works out by itself.
func comparedColumns(columns []row) (compared []verify.Column) {
	for _, r := range columns {
		if strings.Contains(r["extra"], "VIRTUAL") || r["formula"] == "ROW START" || r["formula"] == "ROW END" {
			continue
		}
		compared = append(compared, verify.Column{
			Name: r["name"], Type: r["type"], Nullable: r["nullable"] == "YES", Collation: r["sorting"],
		})
	}
	return compared
}

func (c *session) describeTables(ctx context.Context, schema string, names []string) (descriptions, error) {
	tables, err := c.findTables(ctx, tableFacts, schema, names)
	if err != nil && !refusedWith(err, errNoSchema) {
		return nil, err
	}
	columns, err := c.listColumns(ctx, schema, names)
	if err != nil && !refusedWith(err, errNoSchema) {
		return nil, err
	}
	found := descriptions{}
	for _, name := range names {
		table := verify.Name{Kind: verify.KindTable, Schema: schema, Name: name}
		if found[name], err = c.describeTable(ctx, table, tables[name], columns[name]); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// describeTable checks what the catalog has shown, by opening the table afterwards. A DDL statement
// keeps its lock until it is logged, also on a name that has no table yet, or none any more.
func (c *session) describeTable(
	ctx context.Context, table verify.Name, facts row, columns []row,
) (verify.Description, error) {
	if facts["type"] == "VIEW" {
		return verify.Description{}, nil
	}
	if facts != nil && facts["engine"] == "" { // it can't be opened, perhaps because its rows are elsewhere
		again, err := c.findTables(ctx, tableEngine, table.Schema, []string{table.Name})
		if err != nil {
			return verify.Description{}, err
		}
		facts = again[table.Name]
	}
	err := c.openTable(ctx, table)
	if facts == nil && refusedWith(err, errNoTable, errNoSchema) {
		return verify.Description{}, nil
	}
	skip, err := skipFor(err)
	switch {
	case err != nil:
		return verify.Description{}, err
	case facts == nil && skip == verify.Unreadable: // the name is not valid
		return verify.Description{}, nil
	case facts == nil || skip == verify.Locked || skip == "" && len(columns) == 0:
		return verify.Description{Skip: verify.Locked}, nil
	case !storesRows(facts):
		skip = verify.NotStored
	}
	definition := []string{strconv.FormatBool(storesRows(facts))}
	outline := slices.Clone(definition)
	for _, r := range columns {
		definition = append(definition, r.format())
		outline = append(outline, r.only("name", "type", "nullable", "sorting").format())
	}
	return verify.Description{
		Exists: true, Skip: skip, Definition: hashTexts(definition), Outline: hashTexts(outline),
		Columns: comparedColumns(columns), Times: timesOf(facts),
	}, nil
}

// openTable takes a reader's lock on a table for a moment. MySQL's least lock_wait_timeout is a
// second, which is too long for a batch of locked tables.
func (c *session) openTable(ctx context.Context, table verify.Name) error {
	name, err := quoteTable(table)
	if err != nil {
		return err
	}
	hint := "/*+ MAX_EXECUTION_TIME(250) */ "
	if c.pool.MariaDB {
		hint = ""
	}
	_, err = c.queryTables(ctx, "SELECT "+hint+tag+" 1 FROM "+name+" LIMIT 0")
	return err
}
