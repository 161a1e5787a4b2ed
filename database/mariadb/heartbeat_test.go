package mariadb

import (
	"errors"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

// heartbeat commits a heartbeat, and returns its position.
func (n *node) heartbeat(number uint64) string {
	n.t.Helper()
	at, err := n.CommitHeartbeat(n.ctx(), dbstate.Heartbeat{Data: "shop", Number: number})
	must(n.t, err)
	return at
}

func (n *node) awaitHeartbeat(number uint64) {
	n.t.Helper()
	n.await("the heartbeat is applied", func() bool {
		h, err := n.LastHeartbeat(n.ctx())
		return err == nil && h == dbstate.Heartbeat{Data: "shop", Number: number}
	})
}

// TestHeartbeat: a pair without the table gets one, and the row arrives in each format of the log.
func TestHeartbeat(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "--transaction-isolation=READ-COMMITTED")
	a.do("DROP TABLE solevip.heartbeat")
	if h, err := a.LastHeartbeat(a.ctx()); err != nil || h != (dbstate.Heartbeat{}) {
		t.Errorf("without a table: %v, %v", h, err)
	}
	for i, format := range []string{"STATEMENT", "MIXED", "ROW"} {
		a.do("SET GLOBAL binlog_format = " + format)
		a.heartbeat(uint64(i + 1))
		at := a.heartbeat(uint64(i + 1)) // a number may be repeated
		b.awaitHeartbeat(uint64(i + 1))
		c, err := a.host.Heartbeats(a.ctx())
		must(t, err)
		if row, err := c.Row(a.ctx(), "SELECT @@session.binlog_format AS format"); row["format"] != format {
			t.Errorf("the heartbeat's session has %v, not %s: %v", row, format, err)
		}
		c.Close()
		if has, err := b.HasReceived(b.ctx(), at); !has || err != nil {
			t.Errorf("%s: %s wasn't received: %v", format, at, err)
		}
	}
	if has, err := b.HasReceived(b.ctx(), "0-1-1000"); has || err != nil {
		t.Errorf("a position that nobody wrote: %v, %v", has, err)
	}
	if _, err := b.CommitHeartbeat(b.ctx(), dbstate.Heartbeat{Number: 9}); !errors.Is(err, mysqlbase.ErrReadOnly) {
		t.Errorf("a heartbeat on a closed server: %v", err)
	}
	if one, other := a.check().Copy, b.check().Copy; one == "" || one == other {
		t.Errorf("the copies are called %q and %q", one, other)
	}
}
