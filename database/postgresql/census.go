package postgresql

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
)

// censusQuery lists the TCP sessions. A backend has no state until its login is complete. A
// subscriber is a client, but a physical replica has no database.
const censusQuery = `SELECT host(client_addr) AS address, client_port AS port, client_hostname AS name, ssl,
	pg_get_userbyid(usesysid) AS role, (SELECT datname FROM pg_database WHERE oid = datid) AS database
	FROM pg_stat_get_activity(NULL) WHERE client_addr IS NOT NULL AND usesysid IS NOT NULL AND state <> 'starting'`

// loginsQuery counts the successful logins. Before version 15, each query would make the statistics
// collector write its file.
const loginsQuery = `SELECT datname, to_jsonb(d) ->> 'sessions' AS logins FROM pg_stat_database d
	WHERE datname IS NOT NULL AND current_setting('server_version_num')::int >= 150000`

func (p *probe) Census(ctx context.Context, withCounters bool) (out dbstate.Census, err error) {
	c, err := p.conns.takeIdle(ctx, p.conns.polls)
	if err != nil {
		return out, err
	}
	defer c.Close()
	rows, err := c.Rows(ctx, censusQuery)
	for _, r := range rows {
		addr, _ := netip.ParseAddr(r["address"])
		port, _ := strconv.ParseUint(r["port"], 10, 16)
		s := dbstate.ClientSession{Port: uint16(port), Exempt: r["role"] == hba.Account || r["database"] == ""}
		s.Addr, s.Name, s.TLS = addr.Unmap().WithZone(""), r["name"], r["ssl"] == "t"
		s.User, s.Database = r["role"], r["database"]
		out.Sessions = append(out.Sessions, s)
	}
	if err != nil || !withCounters {
		return out, err
	}
	rows, err = c.Rows(ctx, loginsQuery)
	out.Logins = map[dbstate.Client]int64{}
	for _, r := range rows {
		n, _ := strconv.ParseInt(r["logins"], 10, 64)
		out.Logins[dbstate.Client{Database: r["datname"]}] = n - p.pg.ownLogins.In(r["datname"])
	}
	return out, err
}
