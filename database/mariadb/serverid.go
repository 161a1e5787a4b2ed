package mariadb

import (
	"context"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// A connection logs its writes under the server_id that the server had when it was opened. After a
// change, such writes count as another server's, and mariadb-backup leaves them out of a copy's position.

// serverID is the id that a setup gives the server. A writer that has a binary log keeps even the
// default, because it may need no restart, and then its clients stay connected.
func serverID(p Plan, f facts, file settingsText) uint32 {
	keeps := p.Data && f.set["log_bin"] == "ON" || !p.Replaced && file.values["server_id"] == "1"
	if keeps && p.ID == 0 && f.set["server_id"] == "1" {
		return 1
	}
	return mysqlbase.ServerID(p, f.set["server_id"])
}

// forWriting takes a kept connection, and makes it write under the server's present id.
func (s *Server) forWriting(ctx context.Context, take func(context.Context) (*mysqlbase.Session, error)) (*session, error) {
	c, err := s.wrap(take(ctx))
	if err != nil {
		return nil, err
	}
	row, err := c.Row(ctx, "SELECT @@session.server_id = @@global.server_id AS same")
	if err == nil && row["same"] != "1" {
		err = c.Exec(ctx, "SET SESSION server_id = @@global.server_id")
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}
