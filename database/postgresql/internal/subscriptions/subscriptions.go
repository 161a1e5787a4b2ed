// Package subscriptions makes the logical replication into a primary commit synchronously.
//
// A subscription has a synchronous_commit of its own, which is off by default and overrides every
// other. Its worker then confirms rows that the standby lacks, and the publisher never sends them
// again. The package doesn't concern the server's own publications and slots.
package subscriptions

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// DROP SUBSCRIPTION can keep the whole catalog locked while it waits for the publisher.
const dontWait = "SET LOCAL lock_timeout = '20ms'; "

// The catalog is shared, so it has the subscriptions of all databases.
var fromAsynchronous = "FROM pg_subscription WHERE lower(subsynccommit) NOT IN ('" +
	strings.Join(replstate.SyncLevels, "', '") + "')"

// ListAsynchronous returns the names of the subscriptions that don't wait for the standby, whether
// or not they are enabled. It fails while the catalog is locked.
func ListAsynchronous(ctx context.Context, c pgsql.Querier) ([]string, error) {
	return queryNames(ctx, c, dontWait+"SELECT quote_ident(subname) AS name "+fromAsynchronous+" ORDER BY 1")
}

// MakeSynchronous changes those subscriptions, and returns their names. It skips one that an open
// transaction has changed. Each worker reads the new value before its next transaction. A table
// copy that is under way needs no restart: it is repeated after a failover, unless the standby has
// its commit.
//
// The commit doesn't wait for the standby, because the workers would not see it until then, and a
// silent standby is just when they must.
//
// ALTER SUBSCRIPTION would write the same column. But it needs a login to each subscription's
// database, which a full server or pg_hba.conf may refuse, and it waits for a REFRESH PUBLICATION.
func MakeSynchronous(ctx context.Context, c pgsql.Querier) ([]string, error) {
	return queryNames(ctx, c, dontWait+`SET LOCAL synchronous_commit = local;
		UPDATE pg_subscription SET subsynccommit = 'on'
		WHERE oid IN (SELECT oid `+fromAsynchronous+` FOR UPDATE SKIP LOCKED) RETURNING quote_ident(subname) AS name`)
}

// queryNames returns the column "name" of the last statement.
func queryNames(ctx context.Context, c pgsql.Querier, statements string) (names []string, err error) {
	all, err := c.All(ctx, statements)
	if err != nil {
		return nil, err
	}
	for _, r := range all[len(all)-1] {
		names = append(names, r["name"])
	}
	return names, nil
}
