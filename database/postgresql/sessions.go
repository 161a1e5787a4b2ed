package postgresql

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
)

// sessionsQuery lists the TCP sessions that have logged in. A backend is listed before its client
// learns of that. A WAL sender with a database can run SQL until it begins to stream. An idle
// transaction that has written counts as writing, because its COMMIT can overtake a cancel.
const sessionsQuery = `SELECT host(client_addr) AS address, client_port AS port,
	pg_get_userbyid(usesysid) = '` + hba.Account + `' OR backend_type = 'walsender'
		AND (datid IS NULL OR pid IN (SELECT pid FROM pg_stat_get_wal_senders() WHERE state <> 'startup')) AS exempt,
	state NOT LIKE 'idle%' AS running,
	wait_event = 'SyncRep' OR backend_xid IS NOT NULL OR state NOT LIKE 'idle%'
		AND (state <> 'active' OR query !~* '^\s*(select|show)\M[^;]*;?\s*$') AS writes
	FROM pg_stat_get_activity(NULL) WHERE client_addr IS NOT NULL AND usesysid IS NOT NULL`

func (p *probe) Sessions(ctx context.Context) (all []dbstate.Session, err error) {
	c, err := p.conns.takeIdle(ctx, p.conns.polls)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	rows, err := c.Rows(ctx, sessionsQuery)
	for _, r := range rows {
		addr, _ := netip.ParseAddr(r["address"])
		port, _ := strconv.ParseUint(r["port"], 10, 16)
		all = append(all, dbstate.Session{
			Addr: addr.Unmap(), Port: uint16(port), Exempt: r["exempt"] == "t", Writes: r["writes"] == "t",
			Running: r["running"] == "t",
		})
	}
	return all, err
}

const placesQuery = `SELECT current_setting('max_connections')::int
	- current_setting('superuser_reserved_connections')::int
	- coalesce(current_setting('reserved_connections', true)::int, 0) - count(*) AS places
	FROM pg_stat_get_activity(NULL) WHERE backend_type = 'client backend' AND client_addr IS NULL`

func (p *probe) Places(ctx context.Context) (int, error) {
	c, err := p.conns.takeIdle(ctx, p.conns.polls)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	r, err := c.Row(ctx, placesQuery)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(r["places"])
}
