package mariadb

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// errSourceLog is the receiver's error number when the source can't send its log from the position.
const errSourceLog = "1236"

// positionRefused is that error, with the server's message.
type positionRefused struct{ message string }

func (e positionRefused) Error() string {
	return fmt.Sprintf("the primary's binary logs don't have the transactions that this replica needs; "+
		"rebuild the replica: solevip db rebuild (the server reports: %s)", e.message)
}

// The error has many causes, such as a damaged log, which only the server's message tells apart.

// purged reports that the primary's oldest log begins after the position.
func (e positionRefused) purged() bool {
	return strings.Contains(e.message, "Could not find GTID state requested by slave in any binlog files")
}

// diverged reports that the primary's log passes the position without having it.
func (e positionRefused) diverged() bool {
	return strings.Contains(e.message, "is missing the GTID") || strings.Contains(e.message, "has diverged")
}

// explainRefusal finds out whether a replica that the primary has refused lacks a log, or has errant
// transactions. It returns any other error as it is.
func (re *replication) explainRefusal(ctx context.Context, c *session, primary dbstate.Peer, err error) error {
	refused, is := errors.AsType[positionRefused](err)
	if !is {
		return err
	}
	there, failed := re.db.logIn(ctx, c, primary)
	if failed != nil {
		return err
	}
	defer there.Close()
	_, _, failed = re.compare(ctx, c, there)
	if errant, is := errors.AsType[*database.Errant](failed); is {
		return errant
	}
	switch {
	case failed != nil:
	case refused.purged():
		return dbstate.LogMissing(refused.Error())
	case refused.diverged(): // later transactions of the same server hide the errant ones from the comparison
		if last, failed := c.gtids(ctx, "@@global.gtid_slave_pos"); failed == nil {
			return &database.Errant{Positions: last.String(), Detail: "the primary's log doesn't have this replica's last transaction"}
		}
	}
	return err
}
