package signals

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
)

// proofTime limits the search for a proof, which may wait for a table's lock.
const proofTime = 250 * time.Millisecond

// proveBypass looks for a statement that has affected rows while its session's log was off. The rows
// of a temporary table are in no log anyway, so a table of that name must have been written since.
// A failure only leaves the bypass unproved.
func (r *reading) proveBypass(ctx context.Context, sessions map[string]*session, active []string) {
	ctx, cancel := context.WithTimeout(ctx, proofTime)
	defer cancel()
	tried := map[[2]string]bool{}
	for _, id := range active {
		s := r.next.Suspects[id]
		if s.Unlogged < 0 || !s.IsOff && sessions[id].counters.Rows == 0 {
			continue
		}
		for _, st := range slices.Backward(sessions[id].statements) {
			table, isKnown := writtenTable(st, s.IsOff)
			if !isKnown || st.number <= s.Unlogged || tried[table] {
				continue
			}
			if tried[table] = true; r.wasWrittenSince(ctx, table, s.Since) {
				r.out.Proved = true
				return
			}
		}
	}
}

const (
	identifier = "`((?:[^`]|``)+)` "
	tableName  = "(?:" + identifier + `\. )?` + identifier
)

var (
	addsOrDeletes = regexp.MustCompile(`^(?:INSERT (?:IGNORE )?(?:INTO )?|LOAD DATA .*? INTO TABLE )` + tableName +
		`|^DELETE FROM ` + tableName + `(?:WHERE|ORDER|LIMIT|$)`)
	overwrites = regexp.MustCompile(`^REPLACE (?:INTO )?` + tableName + `|^UPDATE ` + tableName + `SET `)
)

// writtenTable returns the schema and the name of the one table whose rows a statement has affected.
// A row that is overwritten with its own values may count as affected, and is never logged. So that
// proves nothing unless the log is known to be off.
func writtenTable(st statement, isOff bool) (table [2]string, isKnown bool) {
	digest := strings.TrimSpace(st.digest) + " "
	parts := addsOrDeletes.FindStringSubmatch(digest)
	if parts == nil && isOff {
		parts = overwrites.FindStringSubmatch(digest)
	}
	if parts == nil || !st.hasRows || !isOff && strings.Contains(digest, " ON DUPLICATE ") {
		return table, false
	}
	unquote := strings.NewReplacer("``", "`").Replace
	table = [2]string{cmp.Or(unquote(parts[1]+parts[3]), st.schema), unquote(parts[2] + parts[4])}
	return table, table[0] != "mysql" // some of its tables are each server's own
}

func (r *reading) wasWrittenSince(ctx context.Context, table [2]string, since int64) bool {
	if !r.w.IsMariaDB && r.Exec(ctx, "SET SESSION information_schema_stats_expiry = 0") != nil {
		return false
	}
	rows, err := r.Rows(ctx, `SELECT 1 FROM information_schema.tables WHERE table_schema = ? AND table_name = ?
		AND engine = 'InnoDB' AND UNIX_TIMESTAMP(update_time) >= ?`, table[0], table[1], since/1000)
	return err == nil && len(rows) > 0
}
