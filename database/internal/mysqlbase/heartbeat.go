package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/solevip/solevip/database/dbstate"
)

const (
	// HeartbeatTable has one row. The column "written" makes each write a change, also where a
	// number is repeated: a log of rows leaves out a write that changes nothing.
	HeartbeatTable  = "solevip.heartbeat"
	createHeartbeat = "CREATE TABLE IF NOT EXISTS " + HeartbeatTable + ` (id TINYINT UNSIGNED PRIMARY KEY,
		data VARCHAR(32) CHARACTER SET ascii NOT NULL, number BIGINT UNSIGNED NOT NULL, written DATETIME(6) NOT NULL) ENGINE = InnoDB`

	// HeartbeatWrite begins the statement that writes the row, as a log of statements shows it.
	HeartbeatWrite = "INSERT INTO " + HeartbeatTable + " "
	// HeartbeatCommit is how the list of processes shows a heartbeat that waits, also one that an
	// earlier daemon began.
	HeartbeatCommit = "COMMIT /* solevip heartbeat */ AND NO CHAIN NO RELEASE"

	// Writable is an SQL condition that holds while read_only is off. It compares text, because from
	// MariaDB 12 on the value is a word, and every word equals the number 0 (MDEV-36425).
	Writable = "CONCAT(@@global.read_only) IN ('0', 'OFF')"
)

// ErrReadOnly says that no heartbeat was written, because the server accepts no writes.
var ErrReadOnly = errors.New("the database server is read-only")

// WriteHeartbeat commits the heartbeat row, and creates its table where that is missing. It keeps the
// server's binlog_format, because readers of the log may understand no other. The caller finds out
// whether the commit was logged and confirmed.
func (h *Host) WriteHeartbeat(ctx context.Context, c *Session, heartbeat dbstate.Heartbeat) (err error) {
	h.stalls.begin(c.link.id)
	defer func() { h.stalls.end(err) }()
	err = c.writeHeartbeat(ctx, heartbeat)
	if !Missing(err) {
		return err
	}
	if err := c.Do(ctx, createSchema, createHeartbeat); err != nil {
		return err
	}
	return c.writeHeartbeat(ctx, heartbeat)
}

func (c *Session) writeHeartbeat(ctx context.Context, h dbstate.Heartbeat) error {
	// With binlog_format = STATEMENT, InnoDB refuses writes at a lower level.
	if err := c.Exec(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"); err != nil {
		return err
	}
	if err := c.checkWritable(ctx); err != nil {
		return err
	}
	endCount := c.host.watcher.CountOwnWrite()
	err := c.begin(ctx)
	if err == nil {
		err = c.Exec(ctx, HeartbeatWrite+"VALUES (1, ?, ?, UTC_TIMESTAMP(6)) ON DUPLICATE KEY UPDATE data = ?, number = ?, written = UTC_TIMESTAMP(6)",
			h.Data, h.Number, h.Data, h.Number)
	}
	if err == nil {
		err = c.checkWritable(ctx) // the write may have waited for a lock while the server was closed
	}
	if endCount(err == nil); err == nil {
		err = c.Exec(ctx, HeartbeatCommit)
	}
	c.began = err != nil && c.Exec(ctx, "ROLLBACK AND NO CHAIN NO RELEASE") != nil
	return err
}

// checkWritable fails on a read-only server, which would still accept an administrator's writes.
func (c *Session) checkWritable(ctx context.Context) error {
	row, err := c.Row(ctx, "SELECT "+Writable+" AS writable")
	if err == nil && row["writable"] != "1" {
		return ErrReadOnly
	}
	return err
}

// LastHeartbeat does the work of [database.Driver.LastHeartbeat].
func (h *Host) LastHeartbeat(ctx context.Context) (dbstate.Heartbeat, error) {
	c, err := h.Watch(ctx)
	if err != nil {
		return dbstate.Heartbeat{}, err
	}
	defer c.Close()
	row, err := c.Row(ctx, "SELECT data, number FROM "+HeartbeatTable+" WHERE id = 1")
	if Is(err, ErrLockWait) {
		h.stalls.end(err)
	}
	if Missing(err) {
		return dbstate.Heartbeat{}, nil
	} else if row == nil {
		return dbstate.Heartbeat{}, err
	}
	number, err := strconv.ParseUint(row["number"], 10, 64)
	if err != nil {
		return dbstate.Heartbeat{}, fmt.Errorf("number of the heartbeat: %w", err)
	}
	return dbstate.Heartbeat{Data: row["data"], Number: number}, nil
}

// Missing reports whether a statement failed because its table or its schema doesn't exist.
func Missing(err error) bool { return Is(err, errNoTable) || Is(err, errNoSchema) }
