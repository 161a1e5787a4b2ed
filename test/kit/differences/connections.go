package differences

import (
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

// SparesConnections requires that a source closes idle connections, gets by with two on a server that
// is nearly full, and makes no room on one that is full.
func SparesConnections(t *testing.T, p Pair) {
	l, source := newLab(t, p), p.Replica.Source()
	mark, err := p.Primary.Source().Mark(t.Context())
	l.must(err)
	_, err = source.Await(t.Context(), mark.Position)
	l.must(err)
	admin := l.connect(p.Replica, "root")
	// Not all sessions are root's: the primary's driver keeps its own if the login was slow.
	countSessions := func() (n int) {
		l.must(admin.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Threads_connected'").Scan(new(string), &n))
		return n
	}
	used := countSessions()
	l.await("idle connections are closed", func() bool { return countSessions() <= used-2 })

	limit := admin.get("SELECT @@max_connections")
	defer admin.do("SET GLOBAL max_connections = " + limit)
	for range 10 { // that is MariaDB's least limit
		l.connect(p.Replica, "root")
	}
	used = countSessions()
	admin.do("SET GLOBAL max_connections = " + strconv.Itoa(used))
	if _, err := source.Mark(t.Context()); err == nil || !strings.Contains(err.Error(), "no free connection") {
		t.Errorf("on a full server, a read ends with %v", err)
	}
	l.await("the administrator's place is free", func() bool { return countSessions() <= used })

	admin.do("SET GLOBAL max_connections = " + strconv.Itoa(used+2))
	var readers sync.WaitGroup
	l.await("a read succeeds", func() bool { _, err := source.Mark(t.Context()); return err == nil })
	for range 8 {
		readers.Go(func() {
			if _, err := source.Describe(t.Context(), []verify.Name{table("shop", "orders")}); err != nil {
				t.Errorf("with two free connections: %v", err)
			}
		})
	}
	readers.Wait()
}
