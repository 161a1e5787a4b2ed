package mysqlbase

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqljobs"
)

// Jobs does the work of [database.Probe.Jobs].
func (m Mover) Jobs(ctx context.Context, finder *mysqljobs.Finder) ([]dbstate.Job, error) {
	c, err := m.Host.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var clients []thread
	return finder.Find(ctx, mysqljobs.Server{
		Rows: c.Rows, Process: fmt.Sprint(m.Host.Find()),
		Clients: func(ctx context.Context) (out []mysqljobs.Client, err error) {
			rows, err := c.Rows(ctx, "SHOW FULL PROCESSLIST")
			_, clients = m.Host.parseThreads(rows, nil)
			databases := map[string]string{}
			for _, r := range rows {
				databases[r["id"]] = r["db"]
			}
			for _, t := range clients {
				out = append(out, mysqljobs.Client{
					ID: t.id, Account: t.user, Database: databases[t.id], Name: t.String(),
					Command: t.command, Statement: t.statement, Since: t.busy,
				})
			}
			return out, err
		},
		BackupLock: func(ctx context.Context) (string, bool, error) {
			holders, held, err := c.holders(ctx, m.Backup, clients)
			if len(holders) != 1 { // a guess may name a bystander
				return "", held, err
			}
			return holders[0].String(), held, err
		},
	})
}
