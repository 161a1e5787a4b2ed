package mysqlbase

import (
	"cmp"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/private"
)

// smallBacklog is about 10,000 small transactions, which a replica that syncs each commit applies
// within half a minute.
const smallBacklog = 4 << 20

// slowDDL matches statements whose size in the log says nothing about how long they take.
var slowDDL = regexp.MustCompile(`(?is)^(\s|/\*.*?\*/)*(ALTER|OPTIMIZE|REPAIR|CREATE\s+(\w+\s+)?INDEX)\b`)

// conflictErrors are a missing row, a duplicate key, a missing parent row, table and schema.
var conflictErrors = []string{errRowMissing, "1062", "1452", "1146", "1049"}

// Replay says what a promotion would find on a replica, from its status and its process list.
// Paused says that the SQL thread was stopped without an error, and can be started again.
func Replay(status map[string]string, threads []map[string]string, paused bool) (r dbstate.Replay) {
	runsDDL := func(t map[string]string) bool { return t["user"] == "system user" && slowDDL.MatchString(t["info"]) }
	if status == nil || slices.ContainsFunc(threads, runsDDL) {
		return r
	}
	if r.Blocked = BlockedApplier(threads); paused {
		r.Blocked, r.Paused = "the replication SQL thread was stopped", true
	}
	r.Conflict = slices.Contains(conflictErrors, status["last_sql_errno"])
	bytes, known := unappliedBytes(status)
	r.SmallBacklog = known && bytes <= smallBacklog
	return r
}

// unappliedBytes is an upper bound on the part of the relay log that is not applied yet.
func unappliedBytes(status map[string]string) (bytes int64, known bool) {
	end, at := column(status, "read_source_log_pos"), column(status, "exec_source_log_pos")
	if column(status, "source_log_file") != column(status, "relay_source_log_file") {
		end, at = status["relay_log_space"], status["relay_log_pos"]
	}
	received, err1 := strconv.ParseInt(end, 10, 64)
	applied, err2 := strconv.ParseInt(at, 10, 64)
	return received - applied, err1 == nil && err2 == nil
}

// column reads a replica's status by MySQL's name. MariaDB has "master" for "source".
func column(status map[string]string, name string) string {
	return cmp.Or(status[name], status[strings.Replace(name, "source", "master", 1)])
}

// Source is the address in a replica's status. It is invalid where that is a name.
func Source(status map[string]string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(net.JoinHostPort(column(status, "source_host"), column(status, "source_port")))
	return at
}

// An applier's error quotes the statement or the value that it failed on. So no row of a [Session]
// has such a message in its column: see [withholdErrors].

// applierErrors are the columns with such a message, each with the column of its number.
var applierErrors = map[string]string{"last_sql_error": "last_sql_errno", "last_error": "last_errno", "last_error_message": "last_error_number"}

// original is the key of the server's own message in a row.
const original = "original message"

// errorNames are the usual reasons for which an applier stops.
var errorNames = map[string]string{
	"1007": "Database exists", "1008": "No such database", "1021": "Disk full", "1032": "Can't find record", "1049": "Unknown database",
	"1050": "Table exists", "1051": "Unknown table", "1054": "Unknown column", "1060": "Duplicate column name", "1061": "Duplicate key name",
	"1062": "Duplicate entry", "1114": "Table is full", "1146": "No such table", "1205": "Lock wait timeout", "1213": "Deadlock",
	"1396": "Operation on an account failed", "1451": "Foreign key constraint fails", "1452": "Foreign key constraint fails",
	"1594": "Relay log read failure", "1677": "Column types differ", "1950": "GTID out of order", "13121": "Relay log read failure", "13146": "Column types differ",
}

// failedTable finds the table in the server's words at the start of a message. Further on, the same
// words could be part of a quoted value.
var failedTable = regexp.MustCompile(`^(?:Worker \d+ failed executing transaction '[\w:-]*' at \w+ log [^ ]*, end_log_pos \d+; )?` +
	`(?:Could not execute \w+ event on table ([^;']+);|Error executing row event: 'Table '([^']+)'|Column \d+ of table '([^']+)')`)

// failedStatement finds the statement in a message of a server that logs statements.
var failedStatement = regexp.MustCompile(`(?s)Error '.*?' on query\. Default database: '[^']*'\. Query: '(.*)`)

// changedTable matches the beginning of a statement up to its table's name.
var changedTable = regexp.MustCompile("(?i)^\\s*(?:(?:INSERT|REPLACE)(?:\\s+IGNORE)?\\s+INTO|UPDATE|DELETE\\s+FROM|(?:CREATE|ALTER|DROP|TRUNCATE)\\s+TABLE(?:\\s+IF(?:\\s+NOT)?\\s+EXISTS)?)\\s+([\\w$.`\\x{80}-\\x{FFFC}]+)")

// TableOf is the table that a statement of the usual form changes, or "".
func TableOf(statement string) string {
	if name := changedTable.FindStringSubmatch(statement); name != nil {
		return strings.ReplaceAll(name[1], "`", "")
	}
	return ""
}

// tableIn is the table that an applier's message is about, or "".
func tableIn(message string) string {
	if table := failedTable.FindStringSubmatch(message); table != nil {
		return cmp.Or(table[1:]...)
	}
	if statement := failedStatement.FindStringSubmatch(message); statement != nil {
		return TableOf(statement[1])
	}
	return ""
}

// withholdErrors replaces an applier's message in a row by its number, its name and the table.
func withholdErrors(row map[string]string) {
	for column, numberColumn := range applierErrors {
		message, number := row[column], row[numberColumn]
		if message == "" {
			continue
		}
		text := "error " + cmp.Or(number, "in the replication SQL thread")
		if name, known := errorNames[number]; known {
			text += " (" + name + ")"
		}
		if table := tableIn(message); table != "" {
			text += " on table " + table
		}
		row[column], row[original] = text, message
	}
}

// ApplierMessage is the server's own message for the applier's error in a row.
func ApplierMessage(row map[string]string) private.Text { return private.New(row[original]) }

// TakeApplierError gives a replica's status the error in another row, such as a worker's.
func TakeApplierError(status, from map[string]string) {
	status["last_sql_error"], status[original] = cmp.Or(from["last_error_message"], from["last_sql_error"]), from[original]
}
