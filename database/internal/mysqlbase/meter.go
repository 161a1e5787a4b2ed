package mysqlbase

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
)

// meter follows the counters of semi-synchronous replication. The server doesn't say up to which
// position the partner has answered. But commits wait in the order of the log, so one that is
// acknowledged after a poll confirms all that waited, or were cut short, before it.
type meter struct {
	known     bool   // yes and no were read
	yes, no   uint64 // waits that ended with the partner's answer, and without
	confirmed uint64 // polls that found yes grown; the server's counters begin anew at a restart
	queued    []string
	streaming map[string]bool // by query id: it has exchanged rows with its client
}

// Progress does the work of [database.Probe.Progress]. The names of the server's counters begin with prefix.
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
	interrupted := m.known && no != m.no // FLUSH STATUS may hide an increase
	m.known, m.yes, m.no = true, yes, no
	if answered {
		m.confirmed++
	}
	return database.Progress{
		Waits: counters["status"] == "ON", Waiting: waits || cutShort, Client: cutShort, Interrupted: interrupted,
		Written: m.confirmed + 1, Confirmed: m.confirmed,
	}, waits && !answered
}

// commits reports whether one of these sessions waits for the partner, or behind one that does.
// Reads pass through the states of a commit, too, so such a state must last for two polls.
func (m *meter) commits(sessions []map[string]string) (found bool) {
	before := m.queued
	m.queued = nil
	for _, s := range sessions {
		switch {
		case !runsStatement(s):
		case AwaitsAck(s):
			found = true
		case inCommit(s):
			m.queued = append(m.queued, s["id"])
			found = found || slices.Contains(before, s["id"])
		}
	}
	return found
}

// Backlog implements [database.Probe].
func (h *Host) Backlog(ctx context.Context) (b dbstate.Backlog, err error) {
	conn, err := h.take(ctx, h.lanes.meter, false)
	if err != nil {
		return b, err
	}
	defer conn.Close()
	server, err := conn.Row(ctx, "SELECT @@global.port AS port /*M! , @@global.proxy_protocol_networks AS proxies */")
	if err != nil {
		return b, err
	}
	list := "SHOW PROCESSLIST"
	_, cancels := server["proxies"] // only on MariaDB can a cancel end a commit's wait
	if cancels {
		list = "SELECT user, host, command, state, LEFT(info, 6) AS info, query_id, time_ms > 100 AS slow FROM information_schema.processlist"
	}
	sessions, err := conn.Rows(ctx, list)
	if err != nil {
		return b, err
	}
	b, replicas := h.meter.classify(sessions, cancels)
	b.Incomplete = b.Incomplete || server["proxies"] != "" // the list shows the ports of the proxy's clients
	b.Streams, err = local.Streams(server["port"], replicas)
	return b, err
}

// classify also lists a slow SELECT: it may call a function that writes, and time out as it commits.
func (m *meter) classify(sessions []map[string]string, cancels bool) (b dbstate.Backlog, replicas []string) {
	before := m.streaming
	m.streaming = map[string]bool{}
	for _, s := range sessions {
		m.streaming[s["query_id"]] = talksToClient(s) || before[s["query_id"]]
		switch port, known := clientPort(s["host"]); {
		case strings.HasPrefix(s["user"], "solevip_") && strings.HasPrefix(s["command"], "Binlog Dump"):
			replicas = append(replicas, strconv.Itoa(int(port)))
		case cancels && s["command"] == "Killed" && mayCommit(s) && !strings.HasPrefix(s["state"], "Rollback"):
			b.Incomplete = true // if it leads a group commit, those who join it skip the wait, too
		case mayCommit(s) || runsStatement(s) && s["slow"] == "1" && !m.streaming[s["query_id"]]:
			b.Waiters, b.Incomplete = append(b.Waiters, dbstate.Waiter{Port: port}), b.Incomplete || !known
		}
	}
	return b, replicas
}

// clientPort reads a host of the process list. The part before the port is of no use: it may be a
// name, or the host of a routine's definer. MariaDB cuts the column at 63 characters.
func clientPort(host string) (port uint16, known bool) {
	colon, whole := strings.LastIndexByte(host, ':'), len(host) != 63
	if colon < 0 {
		return 0, whole
	}
	n, err := strconv.ParseUint(host[colon+1:], 10, 16)
	return uint16(n), whole && err == nil
}

// mayCommit errs towards yes. DDL queues for the binary log in any state, and skips the wait if it was
// killed meanwhile. A session that exchanges rows with its client would never end if it were held.
func mayCommit(s map[string]string) bool {
	reads := strings.HasPrefix(strings.ToLower(s["info"]), "select") || talksToClient(s) || s["state"] == userSleep
	return AwaitsAck(s) || runsStatement(s) && (inCommit(s) || !reads)
}

func talksToClient(s map[string]string) bool {
	return slices.Contains([]string{"Writing to net", "Sending to client", "Reading from net", "Receiving from client", "Reading file"}, s["state"])
}

func runsStatement(s map[string]string) bool {
	return slices.Contains([]string{"Query", "Execute", "Bulk_execute", "Killed"}, s["command"])
}

func inCommit(s map[string]string) bool {
	state := strings.ToLower(s["state"])
	return strings.Contains(state, "commit") || strings.Contains(state, "binlog") || state == "query end"
}
