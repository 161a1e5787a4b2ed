package mysql

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// readAnyLog is like [dataDir.readLog], but has the server list an encrypted log, on a
// connection that it takes. Only that has a time limit.
func (d dataDir) readAnyLog(ctx context.Context, take func(context.Context) (*mysqlbase.Session, error),
	path string, offset int64, until time.Time, next func(event) bool) error {
	if !logfile.IsEncrypted(d.o.Data, path) {
		return d.readLog(path, offset, next)
	}
	c, err := take(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	var previous string
	return c.LogEventsUntil(ctx, path, offset, until, func(row map[string]string) bool {
		inner := row["pos"] == previous // of a compressed transaction
		previous = row["pos"]
		return inner || next(listedEvent(row))
	})
}

// listedEvent reads a row of SHOW BINLOG EVENTS. Only statements and GTIDs get their own kind.
func listedEvent(row map[string]string) event {
	number := func(column string) uint32 {
		n, _ := strconv.ParseUint(row[column], 10, 64)
		return uint32(n)
	}
	kind, info := row["event_type"], row["info"]
	e := event{kind: commentEvent, size: int64(number("end_log_pos") - number("pos")), server: number("server_id"),
		harmless: mysqlbase.IsHarmless(kind, info)}
	switch {
	case kind == "Query" && info == "BEGIN":
		e.kind = beginEvent
	case kind == "Query":
		e.kind = queryEvent
	case strings.Contains(kind, "Gtid"):
		_, quoted, _ := strings.Cut(info, "'") // SET @@SESSION.GTID_NEXT= 'UUID:NUMBER'
		e.kind = anonymousEvent
		if set, _ := parseSet(strings.TrimSuffix(quoted, "'")); len(set) == 1 {
			e.kind, e.uuid, e.number = gtidEvent, set[0].uuid, set[0].first
		}
	}
	return e
}
