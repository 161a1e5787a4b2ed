// Package mysqlcensus reads the sessions and the counters of logins from MariaDB and MySQL. It
// changes no setting, so it has only what the server collects anyway.
package mysqlcensus

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
)

// Conn returns rows by the names of their columns, in lower case.
type Conn interface {
	Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error)
}

// Only MySQL has the performance schema on by default. Without it these queries return nothing.
const (
	sessionsQuery = `SELECT p.user, p.host, p.db, p.command, t.connection_type FROM performance_schema.processlist p
		JOIN performance_schema.threads t ON t.processlist_id = p.id`
	accountsQuery = `SELECT a.user, a.host, a.total_connections, c.ip FROM performance_schema.accounts a
		LEFT JOIN performance_schema.host_cache c ON c.host = a.host WHERE a.user IS NOT NULL AND a.host <> 'localhost'`
)

// Take does the work of [database.Probe.Census].
func Take(ctx context.Context, c Conn, isMariaDB, withCounters bool) (out dbstate.Census, err error) {
	var rows []map[string]string
	if !isMariaDB {
		rows, _ = c.Rows(ctx, sessionsQuery) // the next query has all but TLS
	}
	hasAccounts := len(rows) > 0
	if !hasAccounts {
		if rows, err = c.Rows(ctx, "SHOW PROCESSLIST"); err != nil {
			return out, err
		}
	}
	out.Sessions = parseSessions(rows)
	if isMariaDB && slices.ContainsFunc(out.Sessions, func(s dbstate.ClientSession) bool { return !s.Exempt }) {
		out.Sessions = parseSessions(addConnectionTypes(ctx, c, rows))
	}
	if !withCounters {
		return out, nil
	}
	// This counter is global in any scope, and GLOBAL would add up those of all sessions.
	if rows, err = c.Rows(ctx, "SHOW SESSION STATUS LIKE 'Aborted_connects'"); err != nil || len(rows) == 0 {
		return out, err
	}
	if out.Refusals, _ = strconv.ParseInt(rows[0]["value"], 10, 64); !hasAccounts {
		return out, nil
	}
	rows, err = c.Rows(ctx, accountsQuery)
	out.Logins = parseAccounts(rows)
	return out, err
}

// addConnectionTypes completes MariaDB's process list, if its performance schema is on.
func addConnectionTypes(ctx context.Context, c Conn, list []map[string]string) []map[string]string {
	threads, _ := c.Rows(ctx, `SELECT processlist_id AS id, connection_type FROM performance_schema.threads
		WHERE connection_type = 'SSL/TLS'`)
	types := map[string]string{}
	for _, t := range threads {
		types[t["id"]] = t["connection_type"]
	}
	for _, r := range list {
		r["connection_type"] = types[r["id"]]
	}
	return list
}

// unsettled are the commands of a session whose login the server may still refuse, or whose database
// it doesn't show. MariaDB says "Busy" if it can't get the session's lock at once.
var unsettled = []string{"Connect", "Busy", "Quit", "Killed"}

// parseSessions picks the TCP sessions from a process list.
func parseSessions(rows []map[string]string) (all []dbstate.ClientSession) {
	for _, r := range rows {
		colon := strings.LastIndexByte(r["host"], ':') // IPv6 has no brackets here
		port, err := strconv.ParseUint(r["host"][colon+1:], 10, 16)
		if colon < 0 || err != nil || slices.Contains(unsettled, r["command"]) || r["user"] == "unauthenticated user" {
			continue
		}
		s := dbstate.ClientSession{Port: uint16(port)}
		// While a routine runs, the list shows the user and the host of its definer.
		host := r["host"][:colon]
		if isDefiner := host == "" || host == "localhost" || strings.ContainsAny(host, "%/"); !isDefiner {
			s.Client = newClient(r["user"], host)
			s.Database, s.TLS = r["db"], r["connection_type"] == "SSL/TLS"
			s.Exempt = isOwn(r["user"]) || strings.HasPrefix(r["command"], "Binlog Dump")
		}
		all = append(all, s)
	}
	return all
}

func parseAccounts(rows []map[string]string) map[dbstate.Client]int64 {
	counts := map[dbstate.Client]int64{}
	for _, r := range rows {
		c := newClient(r["user"], r["host"])
		if addr, err := netip.ParseAddr(r["ip"]); err == nil {
			c.Addr = addr.Unmap()
		}
		if !isOwn(c.User) {
			counts[c], _ = strconv.ParseInt(r["total_connections"], 10, 64)
		}
	}
	return counts
}

func newClient(user, host string) dbstate.Client {
	if addr, err := netip.ParseAddr(host); err == nil {
		return dbstate.Client{User: user, Addr: addr.Unmap().WithZone("")}
	}
	return dbstate.Client{User: user, Name: host}
}

func isOwn(user string) bool { return strings.HasPrefix(user, "solevip_") }
