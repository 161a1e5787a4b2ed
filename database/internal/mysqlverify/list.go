package mysqlverify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// MariaDB's further kinds of routines.
const (
	kindPackage     verify.Kind = "package"
	kindPackageBody verify.Kind = "package-body"
)

func routineKind(routineType string) verify.Kind {
	return verify.Kind(strings.ReplaceAll(strings.ToLower(routineType), " ", "-"))
}

// List implements [verify.Source].
func (s *Source) List(ctx context.Context) (verify.Catalog, error) {
	return withSession(ctx, s, func(c *session) (verify.Catalog, error) {
		catalog, err := c.list(ctx)
		if err != nil {
			return verify.Catalog{}, fmt.Errorf("list of the server's objects: %w", err)
		}
		return catalog, nil
	})
}

func (c *session) list(ctx context.Context) (catalog verify.Catalog, err error) {
	server, err := c.queryRow(ctx, "SELECT VERSION() AS version, @@hostname AS host")
	if err != nil {
		return catalog, err
	}
	// Even a patch release may add privileges to accounts, or print a definition in another way.
	catalog.Series, _, _ = strings.Cut(server["version"], "-")
	schemas, err := c.query(ctx, "SELECT schema_name AS name FROM information_schema.schemata")
	if err != nil {
		return catalog, err
	}
	engines, err := c.query(ctx, "SELECT engine FROM information_schema.engines WHERE transactions = 'YES'")
	if err != nil {
		return catalog, err
	}
	for _, schema := range schemas {
		if !isUsersSchema(schema["name"]) {
			continue
		}
		objects, err := c.listSchema(ctx, schema["name"], engines)
		if err != nil {
			return catalog, err
		}
		// MariaDB takes every directory among its data for a schema.
		catalog.Objects = append(catalog.Objects, verify.Object{
			Name:  verify.Name{Kind: verify.KindSchema, Name: schema["name"]},
			Local: c.pool.MariaDB && len(objects) == 0,
		})
		catalog.Objects = append(catalog.Objects, objects...)
	}
	accounts, err := c.listAccounts(ctx, server["host"])
	catalog.Objects = append(catalog.Objects, accounts...)
	return catalog, err
}

func (c *session) listSchema(ctx context.Context, schema string, transactional []row) ([]verify.Object, error) {
	objects, err := c.listTables(ctx, schema, transactional)
	if err != nil {
		return nil, err
	}
	for kind, query := range map[verify.Kind]string{
		verify.KindProcedure: `routine_type AS kind, routine_name AS name
			FROM information_schema.routines WHERE routine_schema = `,
		verify.KindTrigger: `'trigger' AS kind, trigger_name AS name
			FROM information_schema.triggers WHERE event_object_schema = `,
		// A server that starts deletes an expired event without logging that.
		verify.KindEvent: `'event' AS kind, event_name AS name,
			on_completion = 'NOT PRESERVE' AND (execute_at IS NOT NULL OR ends IS NOT NULL) AS expires
			FROM information_schema.events WHERE event_schema = `,
	} {
		rows, err := c.queryKind(ctx, kind, "SELECT "+query+quoteText(schema))
		if err != nil && !refusedWith(err, errNoSchema) {
			return nil, err
		}
		for _, r := range rows {
			name := verify.Name{Kind: routineKind(r["kind"]), Schema: schema, Name: r["name"]}
			objects = append(objects, verify.Object{Name: name, Local: r["expires"] == "1"})
		}
	}
	return objects, nil
}

func (c *session) listTables(ctx context.Context, schema string, transactional []row) ([]verify.Object, error) {
	rows, err := c.queryTables(ctx, "SELECT "+tableFacts+", table_rows AS n, data_length AS bytes "+
		"FROM information_schema.tables WHERE table_schema = "+quoteText(schema))
	if err != nil && !refusedWith(err, errNoSchema) {
		return nil, err
	}
	var objects []verify.Object
	for _, r := range rows {
		o := verify.Object{Name: verify.Name{Kind: verify.KindTable, Schema: schema, Name: r["name"]}}
		switch {
		case isInternalName(r["name"]):
			continue
		case r["type"] == "VIEW":
			o.Name.Kind = verify.KindView
		case storesRows(r):
			o.Rows, o.Bytes, o.Times = r.number("n"), r.number("bytes"), timesOf(r)
			// A table that is locked shows no engine.
			o.Fragile = r["engine"] != "" &&
				!slices.ContainsFunc(transactional, func(e row) bool { return e["engine"] == r["engine"] })
		}
		objects = append(objects, o)
	}
	return objects, nil
}
