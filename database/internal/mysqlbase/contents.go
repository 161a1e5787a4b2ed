package mysqlbase

import (
	"context"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

const ownSchemas = "('mysql', 'sys', 'information_schema', 'performance_schema', 'solevip')"

// Contents does the work of [database.Inspector.Contents].
func (h *Host) Contents(ctx context.Context) ([]database.Content, error) {
	rows, err := h.rows(ctx, `SELECT name, CAST(SUM(bytes) AS UNSIGNED) AS bytes FROM (
		SELECT schema_name AS name, 0 AS bytes FROM information_schema.schemata
		UNION ALL SELECT table_schema, COALESCE(data_length + index_length, 0) FROM information_schema.tables WHERE table_schema NOT IN `+ownSchemas+`
		) AS sizes WHERE name NOT IN `+ownSchemas+` AND name NOT LIKE '#mysql50#%' GROUP BY name ORDER BY name`)
	var out []database.Content
	for _, r := range rows {
		bytes, _ := strconv.ParseUint(r["bytes"], 10, 64)
		out = append(out, database.Content{Name: r["name"], Bytes: bytes})
	}
	return out, err
}

// MemoryTables names the tables whose rows no restart keeps, on the server that has the data.
func (h *Host) MemoryTables(ctx context.Context, p database.Plan) ([]database.Problem, error) {
	if !p.Data {
		return nil, nil
	}
	rows, err := h.rows(ctx, `SELECT CONCAT(table_schema, '.', table_name) AS name FROM information_schema.tables
		WHERE engine = 'MEMORY' AND table_schema NOT IN `+ownSchemas+` ORDER BY 1 LIMIT 6`)
	if len(rows) == 0 {
		return nil, err
	}
	var names []string
	for _, r := range rows {
		names = append(names, r["name"])
	}
	return []database.Problem{{
		Code:   problem.UnsafeTables,
		Text:   "MEMORY tables lose their rows at each restart, and are empty after a rebuild: " + Few(names),
		Remedy: "to keep the rows: ALTER TABLE " + names[0] + " ENGINE = InnoDB",
	}}, nil
}

func (h *Host) rows(ctx context.Context, query string) ([]map[string]string, error) {
	c, err := h.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Rows(ctx, query)
}
