package mysqlbase

import (
	"context"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
)

// Sessions implements [database.Probe].
func (h *Host) Sessions(ctx context.Context) ([]dbstate.Session, error) {
	conn, err := h.take(ctx, h.lanes.meter, false)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	server, err := conn.Row(ctx, "SELECT 1 /*M! , @@global.proxy_protocol_networks AS proxies */")
	if err != nil {
		return nil, err
	}
	list, err := conn.Rows(ctx, "SHOW PROCESSLIST")
	_, cancels := server["proxies"] // only on MariaDB can a cancel end a commit's wait
	all := loggedIn(list, cancels, h.kind.Member)
	if server["proxies"] != "" { // the list shows the ports of the proxy's clients
		all = append(all, dbstate.Session{})
	}
	return all, err
}

// Places implements [database.Probe].
func (h *Host) Places(ctx context.Context) (int, error) {
	c, err := h.Watch(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	server, err := c.Row(ctx, "SELECT @@global.max_connections AS most")
	if err != nil {
		return 0, err
	}
	most, _ := strconv.Atoi(server["most"])
	places := h.operatorsLimit(most)
	list, err := c.Rows(ctx, "SHOW PROCESSLIST")
	for _, s := range list {
		if s["host"] == "localhost" { // a TCP session has a port
			places--
		}
	}
	return places, err
}

var readStatement = regexp.MustCompile(`(?i)^\s*(select|show)\b[^;]*;?\s*$`)

// loggedIn picks the TCP sessions from a process list. A session shows its user before its client
// learns that the login has ended, but may show the command "Connect" until after that.
func loggedIn(list []map[string]string, cancels bool, member string) (all []dbstate.Session) {
	for _, s := range list {
		port, known := clientPort(s["host"])
		if known && port == 0 || s["user"] == "unauthenticated user" {
			continue
		}
		// An idle session has no statement, but shows the command "Killed" after a late KILL QUERY.
		writes := s["info"] != "" && !readStatement.MatchString(s["info"]) || AwaitsAck(s) || inCommit(s)
		is := dbstate.Session{
			Exempt: s["user"] == Account || s["user"] == member || strings.HasPrefix(s["command"], "Binlog Dump"),
			Writes: cancels && runsStatement(s) && writes, Running: s["command"] == "Connect" || s["info"] != "",
		}
		if known {
			is.Port = port
		}
		if known && (is.Exempt || s["command"] == "Sleep") { // a routine shows the host of its definer
			addr, _ := netip.ParseAddr(s["host"][:strings.LastIndexByte(s["host"], ':')])
			is.Addr = addr.Unmap().WithZone("")
		}
		all = append(all, is)
	}
	return all
}
