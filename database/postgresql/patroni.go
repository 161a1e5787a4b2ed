package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
)

// refusePatroni fails while Patroni is connected, even paused. It also fails for a server that Patroni
// started: that runs outside its unit, and its command line overrides ALTER SYSTEM.
func (c *session) refusePatroni(ctx context.Context) error {
	r, err := c.Row(ctx, `SELECT source, EXISTS (SELECT FROM pg_stat_activity WHERE application_name IN ('Patroni', 'Patroni heartbeat', 'Patroni restapi')) AS connected
		FROM pg_settings WHERE name = 'cluster_name'`)
	_, absent := os.Lstat(c.pg.data().Path("patroni.dynamic.json"))
	switch {
	case r["connected"] == "t":
		return errors.New("this server is managed by Patroni; run patronictl pause --wait, then stop and disable Patroni on every node (see docs/migrating.md)")
	case r["source"] == "command line" && absent == nil && c.pg.o.Control == "":
		return fmt.Errorf("this server was started by Patroni; disable Patroni on every node, stop the server, and run systemctl start %s (see docs/migrating.md)", c.pg.o.Unit)
	}
	return err
}
