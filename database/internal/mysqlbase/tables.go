package mysqlbase

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
)

const (
	// countTables reads only names, so it opens no table. MariaDB lists foreign directories and the
	// intermediate tables of ALTER TABLE with a leading #.
	countTables   = "SELECT COUNT(*) AS n FROM information_schema.tables WHERE table_schema NOT IN " + ownSchemas + " AND table_schema NOT LIKE '#%' AND table_name NOT LIKE '#%'"
	countDDL      = "SHOW GLOBAL STATUS WHERE variable_name REGEXP '^Com_(create|alter|rename|drop)_(table|view|sequence|db)$'"
	heartbeatOnly = "SELECT number AS n FROM " + HeartbeatTable
)

var mayBeDDL = regexp.MustCompile(`(?is)^\s*((/\*|--|#|SET\s).*)?(CREATE|ALTER|RENAME|DROP|EXECUTE)\b`)

// tableCount is the result of the counts since the last DDL statement.
type tableCount struct {
	dbstate.Tables
	process local.Process
	ddl     map[string]string // the server's counters of such statements
	busy    []string          // the sessions that may still be in the last DDL statement
}

// Tables returns [dbstate.State.Tables], and counts again when that is due. Many tables are counted
// less often.
func (h *Host) Tables(lane *runner.Lane, process local.Process) dbstate.Tables {
	every := time.Second/2 + time.Duration(h.tables.Last().Count)*5*time.Millisecond
	t := InBackground(h.o.Log, lane, &h.tables, "count-tables", every, h.countTables)
	if t.process != process {
		return dbstate.Tables{}
	}
	return t.Tables
}

// countTables extends the last result unless a DDL statement has begun since. Equal counts alone
// would miss a table that was dropped and created again in between.
func (h *Host) countTables(ctx context.Context) (tableCount, error) {
	t := h.tables.Last()
	c, err := h.Watch(ctx)
	if err != nil {
		return t, err
	}
	defer c.Close()
	if process := h.Find(); process != t.process {
		t = tableCount{process: process}
	}
	before, err1 := c.number(ctx, heartbeatOnly)
	count, err2 := c.number(ctx, countTables)
	ddl, err3 := c.Pairs(ctx, countDDL)
	t.To = max(t.To, before)
	same, wasBusy := int(count) == t.Count && maps.Equal(ddl, t.ddl), t.busy
	if err := cmp.Or(err1, err2, err3); err != nil || t.From != 0 && same {
		return t, err
	}
	threads, err1 := c.Rows(ctx, "SHOW FULL PROCESSLIST")
	after, err2 := c.number(ctx, heartbeatOnly)
	t.Count, t.From, t.ddl, t.busy = int(count), after+1, ddl, nil
	for _, thread := range threads {
		// MariaDB lists a table before CREATE TABLE ... SELECT is logged, and may show a stored function's
		// statement meanwhile. A function can't commit. A dump can bring an old heartbeat back.
		works := thread["info"] != "" && thread["user"] != "system user" && !h.Owns(thread["id"], t.process) && !AwaitsAck(thread) && thread["state"] != "Commit"
		hidden := works && h.kind.Name == "MariaDB" && (!same || slices.Contains(wasBusy, thread["id"]))
		if hidden || mayBeDDL.MatchString(thread["info"]) || after < max(t.To, 1) {
			t.From, t.busy = 0, append(t.busy, thread["id"])
		}
	}
	return t, cmp.Or(err1, err2)
}

func (c *Session) number(ctx context.Context, query string) (uint64, error) {
	row, err := c.Row(ctx, query)
	if err != nil && !Missing(err) { // there is no heartbeat before db init
		return 0, err
	}
	return strconv.ParseUint(cmp.Or(row["n"], "0"), 10, 64)
}

// SurveyEvery is how often tables and accounts are checked, given the last findings. A problem that
// was fixed must soon leave the status, but the check may have to open every table.
func (h *Host) SurveyEvery(found []dbstate.Problem) time.Duration {
	if len(found) == 0 {
		return 10 * time.Minute
	}
	return min(5*time.Second+time.Duration(h.tables.Last().Count)*50*time.Millisecond, 10*time.Minute)
}
