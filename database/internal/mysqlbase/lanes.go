package mysqlbase

import (
	"context"
	"fmt"
)

// lanes are the uses of the kept connections.
type lanes struct {
	work, watch, beat, meter, log *lane
	pulse, wait                   *lane
	quick                         *lane // for KILL, and for max_connections
}

func newLanes() lanes {
	l := lanes{work: newLane(5), watch: newLane(4), beat: newLane(1), meter: newLane(1), log: newLane(1),
		pulse: urgentLane(), wait: urgentLane(), quick: urgentLane()}
	l.work.yields = true
	return l
}

// Session takes a connection, to be closed by the caller.
func (h *Host) Session(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.work, true) }

// Watch takes a connection for reading only. Statements that change something never use these up.
func (h *Host) Watch(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.watch, true) }

// Lasting takes a connection whose statement goes on in the server when it is given up here. It is
// for commits that may wait for a replica.
func (h *Host) Lasting(ctx context.Context) (*Session, error) {
	return h.take(ctx, h.lanes.work, false)
}

// Heartbeats takes the connection for heartbeats. As with [Host.Lasting], a statement that is given
// up goes on in the server. The next heartbeat waits for its end.
func (h *Host) Heartbeats(ctx context.Context) (*Session, error) {
	return h.take(ctx, h.lanes.beat, false)
}

// Pulse takes a connection for reading variables, which shows that the server is up. While a change
// of accounts waits for the partner, MySQL lets nobody log in or read a table.
func (h *Host) Pulse(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.pulse, false) }

// Switch takes a connection for switching the wait for the partner on or off. No such statement
// overtakes an earlier one, even if that was given up.
func (h *Host) Switch(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.wait, false) }

// Log takes a connection for reading the end of the binary log. That hangs while the log is locked,
// and no KILL ends it. It then holds up one connection, not one for each look.
func (h *Host) Log(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.log, false) }

// Once takes a connection for one statement, and returns its first row.
func Once(ctx context.Context, take func(context.Context) (*Session, error), statement string) (map[string]string, error) {
	c, err := take(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Row(ctx, statement)
}

// take waits for a turn in a lane, and for a connection. With kills, a statement that is given up is
// ended in the server.
func (h *Host) take(ctx context.Context, l *lane, kills bool) (*Session, error) {
	select {
	case l.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("solevip's earlier statements are still running: %w", context.Cause(ctx))
	}
	c, err := h.kept.take(ctx, l)
	if err != nil {
		<-l.turns
		return nil, fmt.Errorf("connect to %s: %w", h.kind.Name, err)
	}
	return &Session{Conn: c.conn, link: c, host: h, kills: kills}, nil
}
