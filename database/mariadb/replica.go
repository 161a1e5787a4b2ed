package mariadb

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// replica is what the server says about its source; nil without one.
type replica map[string]string

func (r replica) source() netip.AddrPort {
	return mysqlbase.Source(r["master_host"], r["master_port"])
}

// left reports whether something was received and isn't applied.
func (r replica) left(applied string) bool {
	received, err1 := parsePosition(r["gtid_io_pos"])
	done, err2 := parsePosition(applied)
	return err1 != nil || err2 != nil || !done.reaches(received)
}

// receives reports whether the receiver runs, connected or not.
func (r replica) receives() bool { return r != nil && r["slave_io_running"] != "No" }

func (r replica) applies() bool { return r["slave_sql_running"] == "Yes" }

// paused reports whether somebody stopped the applier alone. It can go on with all that was received.
func (r replica) paused() bool { return r.receives() && !r.applies() && r["last_sql_errno"] == "0" }

// limited reports whether the applier was started with UNTIL, and will stop by itself.
func (r replica) limited() bool { return r.applies() && r["until_condition"] != "None" }

// filters are the settings by which this server leaves out writes when it replicates, with their values.
func (f facts) filters() []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(f.set)) {
		value := f.set[name]
		switch {
		case name == "replicate_annotate_row_events" || name == "replicate_events_marked_for_skip" && value == "REPLICATE":
		case strings.HasPrefix(name, "replicate_") && value != "":
			out = append(out, name+" is "+value)
		}
	}
	return out
}

// takesEverything fails for a server with a filter.
func (f facts) takesEverything() error {
	if filters := f.filters(); len(filters) > 0 {
		return fmt.Errorf("as a replica this server would skip writes (%s); remove the filter from the server's option file, and restart the server", strings.Join(filters, ", "))
	}
	return nil
}

// replicaProblems finds what would make a take-over fail, or lose writes.
func (s *Server) replicaProblems(f facts) []database.Problem {
	r := f.replica
	if r == nil {
		return f.writerProblems()
	}
	out := mysqlbase.ReplicaProblems(r, "SLAVE")
	if r["last_sql_error"] != "" { // that problem comes first
		out[0].Mendable = s.mayStepOver(f)
	}
	add := func(is bool, p database.Problem) {
		if is {
			out = append(out, p)
		}
	}
	const rebuild = ", then solevip db rebuild"
	marked := f.set["replicate_events_marked_for_skip"]
	add(marked != "" && marked != "REPLICATE", database.Problem{
		Code:   problem.WritesLeftOut,
		Text:   "the replica filters out writes: replicate_events_marked_for_skip is " + marked,
		Remedy: "remove replicate_events_marked_for_skip from the server's option file" + rebuild, Breaks: true, Gap: true})
	add(r["skip_counter"] != "0", database.Problem{
		Code: problem.WritesLeftOut,
		Text: "the replica skips writes: sql_slave_skip_counter is " + r["skip_counter"], Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true, Gap: true})
	add(f.count("slave_skipped_errors") > 0 && f.set["slave_skip_errors"] != "OFF", database.Problem{
		Code: problem.WritesLeftOut,
		Text: "the replica has skipped transactions that failed to apply", Remedy: "remove slave_skip_errors from the server's option file" + rebuild, Breaks: true, Gap: true})
	add(r["using_gtid"] == "No", database.Problem{
		Code: problem.ReplicationByHand,
		Text: "the replica doesn't use GTIDs, so its position can't be compared with the primary's", Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true})
	add(r["sql_delay"] != "0", database.Problem{
		Code:   problem.Behind,
		Text:   "the replica is delayed by " + r["sql_delay"] + " s (MASTER_DELAY), and a failover would take at least that long",
		Remedy: "on the delayed replica: STOP SLAVE; CHANGE MASTER TO MASTER_DELAY = 0; START SLAVE", Breaks: true})
	add(r.limited(), database.Problem{
		Code: problem.NotApplying,
		Text: "the replica was started with UNTIL, so its SQL thread will stop at that position", Remedy: "STOP SLAVE; START SLAVE", Breaks: true, Mendable: r.receives()})
	add(r.paused(), database.Problem{ // a take-over starts it
		Code: problem.NotApplying,
		Text: "the replication SQL thread was stopped", Remedy: "START SLAVE SQL_THREAD", Mendable: true})
	add(!r.receives() && !r.applies() && r.left(f.set["gtid_slave_pos"]), database.Problem{
		Code: problem.NotApplying,
		Text: "replication was stopped before the relay log was applied; MariaDB discards the rest when replication restarts", Remedy: "START SLAVE", Breaks: true})
	add(f.waitsAsReplica(), database.Problem{
		Code: problem.NotApplying,
		Text: "the replica's SQL thread is blocked: it waits for a semi-sync acknowledgement, as only a primary should", Remedy: "SET GLOBAL rpl_semi_sync_master_enabled = OFF", Breaks: true, Mendable: true})
	for _, other := range f.others {
		add(other.receives() || other.applies(), database.Problem{
			Code:   problem.OtherSource,
			Text:   "the replica also replicates from " + other["master_host"] + ", which creates errant transactions",
			Remedy: fmt.Sprintf("STOP SLAVE %[1]s; RESET SLAVE %[1]s ALL", mysqlbase.Quote(other["connection_name"])), Breaks: true})
	}
	return out
}

// waitsAsReplica leaves out a replica that is being opened: its receiver is stopped.
func (f facts) waitsAsReplica() bool {
	return f.replica.receives() && !f.open() && f.set["rpl_semi_sync_master_enabled"] == "ON"
}

// writerProblems do no harm before the group moves.
func (f facts) writerProblems() []database.Problem {
	var out []database.Problem
	if filters := f.filters(); len(filters) > 0 {
		out = append(out, database.Problem{
			Code:   problem.UnsafeSetting,
			Text:   "the primary can't become a replica later, because it has replication filters: " + strings.Join(filters, ", "),
			Remedy: "remove the filter from the server's option file, and restart the server", Warns: true,
		})
	}
	for _, other := range f.others {
		out = append(out, database.Problem{Code: problem.OtherSource, Text: "the primary replicates from " + other["master_host"] + "; the new primary won't do so after a failover or switchover"})
	}
	return out
}
