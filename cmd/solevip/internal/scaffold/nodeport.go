package scaffold

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const vipIntro = "\nIf no address can move between a database's members, as in different subnets, answer none.\n\n"

func (s *setup) parseNodePort(text string) error {
	port, err := strconv.ParseUint(text, 10, 16)
	if s.nodePort = uint16(port); err != nil || port < 1024 {
		return fmt.Errorf("%q is not a port from 1024 to 65535", text)
	}
	return nil
}

// silenceLimit is the number of seconds for which clients wait for a machine that answers no packet.
// It exceeds the ttl, so that clients outlast a stall that causes no failover.
func silenceLimit(ttl time.Duration) int { return int((ttl+time.Second-1)/time.Second) + 1 }

// libpqURL lists all members, with timeouts that only a dead machine's kernel misses. Keepalives
// cover a client that waits, and tcp_user_timeout covers one with unacknowledged data. On Linux
// the latter also replaces keepalives_count.
func (s *setup) libpqURL(ttl time.Duration) string {
	var hosts []string
	for _, m := range s.Members {
		hosts = append(hosts, fmt.Sprintf("%s:%d", m.Name, s.nodePort))
	}
	limit := silenceLimit(ttl)
	idle := max(limit/3, 1)
	return fmt.Sprintf("postgresql://%s/DATABASE?connect_timeout=2&tcp_user_timeout=%d"+
		"&keepalives_idle=%d&keepalives_interval=1&keepalives_count=%d",
		strings.Join(hosts, ","), 1000*limit, idle, limit-idle)
}

// hasLibpq reports whether some of the database's drivers can detect a dead machine by themselves.
func (s *setup) hasLibpq() bool { return s.Database.Name == "postgresql" }

// clientAdvice says how clients reach the node port.
func (s *setup) clientAdvice(dir string, ttl time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, `Clients must use port %d, which is open only on the primary. On port %d, an interrupted commit
can be acknowledged and then lost.

`, s.nodePort, s.Database.Port)
	who := "With only a list of the members, drivers hang when the primary's machine dies."
	if s.hasLibpq() {
		who = "Other drivers, such as JDBC, pgx and Node's pg, and PgBouncer can't use this URL."
		fmt.Fprintf(&b, `Clients that use libpq on Linux, such as psql and psycopg, can list all members:

  %s

Load bulk data through HAProxy: this URL also ends a COPY that the server doesn't read for %d s.
`, s.libpqURL(ttl), silenceLimit(ttl))
	}
	fmt.Fprintf(&b, `%s
Run HAProxy on each client's machine, and connect to %s there:

  ssh root@CLIENT '`+installHAProxyFile+`' <%s

Open port %d to the clients, on every member. See docs/clients.md.

`, who, s.haproxyAddress(), shellPath(filepath.Join(dir, haproxyFile)), s.nodePort)
	return b.String()
}
