package mysqlbase

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/signals"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
)

// Signals implements [database.Verifier].
func (s Shared) Signals(ctx context.Context, token string) (dbstate.Signals, error) {
	c, err := s.take(ctx, s.lanes.signals, true)
	if err != nil {
		return dbstate.Signals{}, err
	}
	defer c.Close()
	return s.watcher.Read(ctx, c.watched(), token)
}

// watched is the server behind a session on this machine.
func (c *Session) watched() signals.Server {
	process := c.host.Find()
	server := signals.Server{Conn: c, Owns: func(id string) bool { return c.host.Owns(id, process) }}
	if process != (local.Process{}) {
		server.Run = fmt.Sprint(proc.BootID(), process)
	}
	return server
}

// setLogging is the only way in which solevip sets sql_log_bin. Any other would count as a signal.
func (c *Session) setLogging(ctx context.Context, on bool) error {
	return c.host.watcher.SetLogging(ctx, c.watched(), on)
}
