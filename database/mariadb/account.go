package mariadb

import (
	"context"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// privileges are what the account may do: read the binary log, and ask how replication stands.
const privileges = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR"

// createAccount makes the schema and the account, with a password of its own, unless they are
// there.
func (c *session) createAccount(ctx context.Context) error {
	password, err := c.CreateSchema(ctx)
	if err != nil {
		return err
	}
	who := mysqlbase.Quote(mysqlbase.Account) + "@'%'"
	return c.Do(ctx, "CREATE OR REPLACE USER "+who+" IDENTIFIED BY "+mysqlbase.Quote(password), "GRANT "+privileges+" ON *.* TO "+who)
}
