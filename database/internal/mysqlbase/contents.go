package mysqlbase

import (
	"context"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/confine"
)

// listSchemas returns the databases of users. It opens no table.
func (h *Host) listSchemas(ctx context.Context) (all []database.Content, err error) {
	rows, err := h.rows(ctx, "SELECT schema_name AS name FROM information_schema.schemata WHERE schema_name NOT IN "+
		ownSchemas+" AND schema_name NOT LIKE '#mysql50#%' ORDER BY name")
	for _, r := range rows {
		all = append(all, database.Content{Name: r["name"]})
	}
	return all, err
}

// manyTables is how many tables the server is asked to open for their sizes. More would take
// seconds, and push the application's tables out of the server's caches.
const manyTables = 500

// Contents does the work of [database.Driver.Contents]. With many tables, a size is that of the files.
func (h *Host) Contents(ctx context.Context) ([]database.Content, error) {
	all, err := h.listSchemas(ctx)
	if err != nil {
		return nil, err
	}
	sizes, sized := map[string]uint64{}, []string{"''"}
	for _, schema := range all {
		if bytes, many := h.sizeFiles(schema.Name); many {
			sizes[schema.Name], sized = bytes, append(sized, Quote(schema.Name))
		}
	}
	rows, err := h.rows(ctx, `SELECT table_schema AS name, CAST(SUM(data_length + index_length) AS UNSIGNED) AS bytes
		FROM information_schema.tables WHERE table_schema NOT IN `+ownSchemas+`
		AND table_schema NOT IN (`+strings.Join(sized, ", ")+`) GROUP BY name`)
	for _, r := range rows {
		sizes[r["name"]], _ = strconv.ParseUint(r["bytes"], 10, 64)
	}
	for i := range all {
		all[i].Bytes = sizes[all[i].Name]
	}
	return all, err
}

// sizeFiles adds up the files of a database, if that has many tables. The server encodes an unusual
// name, whose directory is then not found.
func (h *Host) sizeFiles(schema string) (bytes uint64, many bool) {
	err := confine.To(h.o.Data).Do(func() error {
		files, err := fs.ReadDir(os.DirFS(h.o.Data), schema)
		tables := 0
		for _, file := range files {
			if strings.HasSuffix(file.Name(), ".ibd") {
				tables++
			}
		}
		if many = tables > manyTables; !many {
			return err
		}
		for _, file := range files {
			if info, err := file.Info(); err == nil { // or the table was dropped meanwhile
				bytes += uint64(info.Size())
			}
		}
		return err
	})
	return bytes, many && err == nil
}
