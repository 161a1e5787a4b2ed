package mysqlbase

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
)

// meter follows the counters of semi-synchronous replication. The server doesn't say up to which
// position the partner has answered. But commits wait in the order of the log, so one that is
// acknowledged after a poll confirms all that waited, or were cut short, before it.
type meter struct {
	known     bool   // yes and no were read
	yes, no   uint64 // waits that ended with the partner's answer, and without
	confirmed uint64 // polls that found yes grown; the server's counters begin anew at a restart
	queued    []string
}

// Progress is that of a [database.Meter]. The names of the server's counters begin with prefix.
func (h *Host) Progress(ctx context.Context, prefix string) (database.Progress, error) {
	conn, err := h.take(ctx, h.lanes.meter, false)
	if err != nil {
		return database.Progress{}, err
	}
	defer conn.Close()
	// These counters are global in any scope, and GLOBAL would add up those of all sessions.
	rows, err := conn.Rows(ctx, "SHOW SESSION STATUS LIKE '"+prefix+"%'")
	if err != nil {
		return database.Progress{}, err
	}
	counters := map[string]string{}
	for _, r := range rows {
		counters[strings.TrimPrefix(r["variable_name"], prefix)] = r["value"]
	}
	p, stands := h.meter.count(counters)
	if !stands || p.Client {
		h.meter.queued = nil
		return p, nil
	}
	sessions, err := conn.Rows(ctx, "SHOW PROCESSLIST")
	process := h.Find()
	sessions = slices.DeleteFunc(sessions, func(s map[string]string) bool { return h.Owns(s["id"], process) })
	p.Client = h.meter.commits(sessions) || err != nil
	return p, nil
}

// count also reports whether a commit waits, and none was acknowledged since the last poll.
func (m *meter) count(counters map[string]string) (p database.Progress, stands bool) {
	number := func(name string) uint64 {
		n, _ := strconv.ParseUint(counters[name], 10, 64) // 0 without the plugin
		return n
	}
	yes, no, waits := number("yes_tx"), number("no_tx"), number("wait_sessions") > 0
	answered, cutShort := m.known && yes > m.yes, m.known && no > m.no
	m.known, m.yes, m.no = true, yes, no
	if answered {
		m.confirmed++
	}
	return database.Progress{
		Waits: counters["status"] == "ON", Waiting: waits || cutShort, Client: cutShort,
		Written: m.confirmed + 1, Confirmed: m.confirmed,
	}, waits && !answered
}

// commits reports whether one of these sessions waits for the partner, or behind one that does.
// Reads pass through the states of a commit, too, so such a state must last for two polls.
func (m *meter) commits(sessions []map[string]string) (found bool) {
	before := m.queued
	m.queued = nil
	for _, s := range sessions {
		switch state := strings.ToLower(s["state"]); {
		case s["command"] != "Query" && s["command"] != "Execute" && s["command"] != "Bulk_execute" && s["command"] != "Killed":
		case strings.Contains(state, "semi-sync ack"):
			found = true
		case strings.Contains(state, "commit") || strings.Contains(state, "binlog") || state == "query end":
			m.queued = append(m.queued, s["id"])
			found = found || slices.Contains(before, s["id"])
		}
	}
	return found
}
