package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// eventsAtOnce limits one listing, during which the server may lock its log. The first
// listings are shorter, so that a caller with little time gets some events.
const eventsAtOnce = 1000

// ErrUnfinished says that the time for listing a log is up. The caller may continue later.
var ErrUnfinished = errors.New("the search of the encrypted binary log has not finished yet")

// LogEvents passes the rows of SHOW BINLOG EVENTS from an offset on to a function, until that returns
// false. Only the server can read an encrypted log.
func (c *Session) LogEvents(ctx context.Context, path string, from int64, next func(map[string]string) bool) error {
	return c.LogEventsUntil(ctx, path, from, time.Time{}, next)
}

// LogEventsUntil is [Session.LogEvents] with a time after which it fetches no further events. It
// passes on all that it has fetched, and then returns [ErrUnfinished].
func (c *Session) LogEventsUntil(ctx context.Context, path string, from int64, until time.Time,
	next func(map[string]string) bool) error {
	for at, limit := fmt.Sprint(from), eventsAtOnce/8; ; {
		events, err := c.Rows(ctx, fmt.Sprintf("SHOW BINLOG EVENTS IN %s FROM %s LIMIT %d",
			Quote(filepath.Base(path)), at, limit))
		// The next listing repeats the last event, because MariaDB 11.4 may not say where that ends.
		more := len(events) >= limit
		if more {
			if at = events[len(events)-1]["pos"]; at == events[0]["pos"] || limit < eventsAtOnce {
				limit *= 2 // all events of a compressed transaction have one position
			}
		}
		for _, e := range events {
			if more && e["pos"] == at {
				break
			} else if !next(e) {
				return nil
			}
		}
		if !more {
			return err
		} else if !until.IsZero() && time.Now().After(until) {
			return ErrUnfinished
		}
	}
}

// maintenance matches statements that change no data. ANALYZE UPDATE does, and so may a comment
// that the server executes.
var maintenance = regexp.MustCompile("(?is)^(use `[^`]*`; )?(\\s|/\\*[^!M*][^*]*\\*/)*((ANALYZE|OPTIMIZE)\\s+TABLES?|FLUSH)\\b|" + MemoryEmptied)

// IsHarmless classifies one event of SHOW BINLOG EVENTS. The primary's next heartbeat can overwrite
// a row that was updated, but not one that was inserted.
func IsHarmless(kind, info string) bool {
	switch kind {
	case "Query":
		return maintenance.MatchString(info) || strings.HasPrefix(info, HeartbeatWrite) ||
			info == "BEGIN" || info == "COMMIT"
	case "Table_map":
		_, table, _ := strings.Cut(info, "(")
		return table == HeartbeatTable+")"
	case "Gtid", "Annotate_rows", "Rows_query", "Update_rows", "Update_rows_v1", "Xid",
		"Rotate", "Stop", "Binlog_checkpoint", "Format_desc", "Previous_gtids":
		return true
	}
	return false
}

// EncryptedLog says how to read errant transactions, in the place of a file that would reveal them.
func EncryptedLog(program, option, file string) string {
	return fmt.Sprintf("not saved as SQL, because the binary log is encrypted; before a rebuild, read them there with "+
		"%s --read-from-remote-server --verbose %s %s", program, option, file)
}
