package postgresql

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// listeningQuery has the value in force first, and then the files' values in the order of reading.
const listeningQuery = `SELECT 0 AS seqno, '' AS sourcefile, current_setting('listen_addresses') AS setting
	UNION ALL SELECT seqno, sourcefile, setting FROM pg_file_settings WHERE lower(name) = 'listen_addresses' ORDER BY 1`

// Listening reads the setting. Solevip's value is that of ALTER SYSTEM.
func (in *installer) Listening(ctx context.Context) (database.Listening, error) {
	_, noDropIn := os.Lstat(unit.Named(in.pg.o.Unit).DropIn())
	l := database.Listening{Name: "listen_addresses", Shared: in.pg.o.Control != "" || noDropIn != nil}
	rows, err := in.conns.rowsIn(ctx, "postgres", listeningQuery)
	for _, r := range rows {
		switch list := pgsql.SplitList(r["setting"]); {
		case r["seqno"] == "0":
			if l.Running = list; strings.TrimSpace(r["setting"]) == "" {
				l.Disabled = l.Name
			}
		case strings.HasSuffix(r["sourcefile"], "/"+datadir.SettingsFile):
			l.Written = list
		default:
			l.Own = list
		}
	}
	return l, err
}

// PlanListening writes a list.
func (in *installer) PlanListening(ctx context.Context, addresses []string) ([]database.Step, error) {
	l, err := in.Listening(ctx)
	if err != nil || l.Written == nil || slices.Equal(l.Written, addresses) {
		return nil, err
	}
	statement := "ALTER SYSTEM SET listen_addresses = " + pgsql.Quote(strings.Join(addresses, ","))
	do := func(c *session, ctx context.Context) error { return c.Do(ctx, statement) }
	return []database.Step{{Text: statement, Do: in.conns.with(do)}}, nil
}
