package mysqlverify

import (
	"context"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// catalogView says where information_schema describes a kind of object. Its columns leave out all
// that a replica sets by itself, such as times, and all that a promotion changes.
type catalogView struct {
	table, schema, name, columns string
	outline                      []string // the columns that no version prints differently
}

var routines = catalogView{"routines", "routine_schema", "routine_name",
	`routine_type AS type, routine_definition AS body, dtd_identifier AS result, is_deterministic AS fixed,
	sql_data_access AS access, security_type AS security, definer AS definer, sql_mode AS mode`,
	[]string{"body", "security", "definer"}}

var catalogViews = map[verify.Kind]catalogView{
	verify.KindSchema: {"schemata", "", "schema_name", "default_collation_name AS sorting", nil},
	verify.KindView: {"views", "table_schema", "table_name",
		"view_definition AS body, check_option AS checks, security_type AS security, definer AS definer",
		[]string{"checks", "security", "definer"}},
	verify.KindTrigger: {"triggers", "event_object_schema", "trigger_name",
		`event_object_table AS owner, event_manipulation AS cause, action_timing AS timing, action_order AS place,
		action_statement AS body, definer AS definer, sql_mode AS mode`,
		[]string{"owner", "cause", "timing", "body", "definer"}},
	// An event's times depend on each machine's time zone.
	verify.KindEvent: {"events", "event_schema", "event_name",
		`event_definition AS body, event_type AS type, interval_value AS amount, interval_field AS unit,
		on_completion AS completion`,
		[]string{"body", "type"}},
	verify.KindProcedure: routines, verify.KindFunction: routines, kindPackage: routines, kindPackageBody: routines,
}

// describePrograms describes schemas, views, routines, triggers or events.
func (c *session) describePrograms(
	ctx context.Context, kind verify.Kind, schema string, names []string,
) (descriptions, error) {
	view, known := catalogViews[kind]
	if !known {
		return nil, nil
	}
	query := "SELECT " + view.name + " AS name, " + view.columns + " FROM information_schema." + view.table +
		" WHERE " + isOneOf(view.name, names)
	if view.schema != "" {
		query += " AND " + view.schema + " = " + quoteText(schema)
	}
	rows, err := c.queryKind(ctx, kind, query)
	if err != nil && !refusedWith(err, errNoSchema) {
		return nil, err
	}
	locked, err := c.skippedLockedTable(ctx)
	if err == nil && view.table == routines.table {
		rows = slices.DeleteFunc(rows, func(r row) bool { return routineKind(r["type"]) != kind })
		err = c.addParameters(ctx, schema, names, rows)
	}
	if err != nil {
		return nil, err
	}
	found := descriptions{}
	for _, r := range rows {
		r["body"], r["mode"] = strings.TrimSpace(r["body"]), replicatedMode(r["mode"])
		found[r["name"]] = verify.Description{
			Exists:     true,
			Definition: hashTexts([]string{r.format()}), Outline: hashTexts([]string{r.only(view.outline...).format()}),
		}
	}
	if !locked && slices.ContainsFunc(names, func(name string) bool { return !found[name].Exists }) {
		locked, err = c.isBeingDropped(ctx, kind)
	}
	if locked {
		found.lockMissing(names)
	}
	return found, err
}

// queryKind runs a query about a kind of object. MariaDB keeps views and triggers beside the tables.
func (c *session) queryKind(ctx context.Context, kind verify.Kind, query string) ([]row, error) {
	if kind == verify.KindView || kind == verify.KindTrigger {
		return c.queryTables(ctx, query)
	}
	return c.query(ctx, query)
}

// replicatedMode removes the one part of sql_mode that an applier doesn't take from the log.
func replicatedMode(mode string) string {
	isLocal := func(part string) bool { return part == "NO_DIR_IN_CREATE" }
	return strings.Join(slices.DeleteFunc(strings.Split(mode, ","), isLocal), ",")
}

// addParameters adds a column for each parameter to the rows of routines.
func (c *session) addParameters(ctx context.Context, schema string, names []string, routines []row) error {
	parameters, err := c.query(ctx, `SELECT specific_name AS owner, routine_type AS type,
		ordinal_position AS place, parameter_mode AS mode, parameter_name AS name, dtd_identifier AS fulltype
		FROM information_schema.parameters WHERE specific_schema = `+quoteText(schema)+
		" AND "+isOneOf("specific_name", names))
	for _, p := range parameters {
		for _, r := range routines {
			if r["name"] == p["owner"] && r["type"] == p["type"] {
				r["parameter "+p["place"]] = p.format()
			}
		}
	}
	return err
}
