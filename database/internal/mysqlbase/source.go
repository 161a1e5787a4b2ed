package mysqlbase

import (
	"context"
	"strconv"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/internal/mysqlverify"
	"github.com/solevip/solevip/database/verify"
)

// closedSessionLasts is how long a session still counts as solevip's after its connection was closed.
const closedSessionLasts = time.Minute

// Source implements [database.Verifier].
func (s Shared) Source() verify.Source { return s.Host.source }

func (h *Host) newSource() *mysqlverify.Source {
	return mysqlverify.New(mysqlverify.Options{
		MariaDB: h.kind.Name == "MariaDB", Connect: h.connectForComparison, ErrorNumber: number,
	})
}

// connectForComparison makes a connection that is not kept. Its failure says nothing about the
// daemon's login, and a full server gets no room for it.
func (h *Host) connectForComparison(ctx context.Context) (mysqlverify.Link, error) {
	l, _, err := h.connectBySocket(ctx, mysql.NewConfig())
	if err != nil {
		return mysqlverify.Link{}, err
	}
	id := strconv.FormatInt(l.id, 10)
	h.mu.Lock()
	defer h.mu.Unlock()
	process := h.process
	h.own[id] = process
	disown := func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.own[id] == process {
			delete(h.own, id)
		}
	}
	return mysqlverify.Link{Conn: l.conn, ID: id, Alive: l.alive, Close: func() {
		l.close()
		time.AfterFunc(closedSessionLasts, disown)
	}}, nil
}
