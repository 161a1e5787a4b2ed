package mysqlbase

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
)

// smallBacklog is about 10,000 small transactions, which a replica that syncs each commit applies
// within half a minute.
const smallBacklog = 4 << 20

// slowDDL matches statements whose size in the log says nothing about how long they take.
var slowDDL = regexp.MustCompile(`(?is)^(\s|/\*.*?\*/)*(ALTER|OPTIMIZE|REPAIR|CREATE\s+(\w+\s+)?INDEX)\b`)

// Replay says what a promotion would find on a replica, from its status and its process list.
// Paused says that the SQL thread was stopped without an error, and can be started again.
func Replay(status map[string]string, threads []map[string]string, paused bool) (r database.Replay) {
	runsDDL := func(t map[string]string) bool { return t["user"] == "system user" && slowDDL.MatchString(t["info"]) }
	if status == nil || slices.ContainsFunc(threads, runsDDL) {
		return r
	}
	if r.Blocked = BlockedApplier(threads); paused {
		r.Blocked = "the replication SQL thread was stopped"
	}
	bytes, known := unappliedBytes(status)
	r.SmallBacklog = known && bytes <= smallBacklog
	return r
}

// unappliedBytes is an upper bound on the part of the relay log that is not applied yet.
func unappliedBytes(status map[string]string) (bytes int64, known bool) {
	field := func(prefix, suffix string) string {
		return cmp.Or(status[prefix+"source"+suffix], status[prefix+"master"+suffix])
	}
	end, at := field("read_", "_log_pos"), field("exec_", "_log_pos")
	if field("", "_log_file") != field("relay_", "_log_file") {
		end, at = status["relay_log_space"], status["relay_log_pos"]
	}
	received, err1 := strconv.ParseInt(end, 10, 64)
	applied, err2 := strconv.ParseInt(at, 10, 64)
	return received - applied, err1 == nil && err2 == nil
}
