package sim

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// The statements about heartbeats. A heartbeat is a write like any other.

var errClosed = errors.New("the server accepts no writes")

func (d *statements) Expect(e dbstate.Expected) {
	d.p.tell("expect", func() {
		if d.s.expected = e; e.Standby.Node == d.nominee {
			d.nominee = ""
		}
	})
}

func (d *statements) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	s, at := d.s, 0
	err := d.call(ctx, "commit heartbeat", func(done func(error)) {
		commit := func(err error) {
			if err != nil || !s.writable {
				done(errors.Join(errClosed, err))
				return
			}
			s.data.written++
			s.data.heartbeats[s.data.written], at = h, len(s.log)+1
			id := s.data.written
			s.append(id, func(ok bool) {
				switch {
				case !ok:
					done(errDown)
				case s.logsNothing():
					done(database.ErrNotLogged)
				default:
					s.committed(id)
					done(nil)
				}
			})
		}
		s.unhindered(ctx, func() { d.when(func() error { return ctx.Err() }, commit) })
	})
	if err != nil { // its session ends, and its row stays in the log
		d.p.tell("gives up", func() { s.commits = slices.DeleteFunc(s.commits, func(c *commit) bool { return c.at == at }) })
		return "", err
	}
	return strconv.Itoa(at), nil
}

func (d *statements) LastHeartbeat(ctx context.Context) (dbstate.Heartbeat, error) {
	var row dbstate.Heartbeat
	if err := d.now(ctx, "read heartbeat", func() error { row = d.s.lastHeartbeat(); return nil }); err != nil {
		return dbstate.Heartbeat{}, err
	}
	return row, nil
}

// lastHeartbeat is the one that clients see.
func (s *Server) lastHeartbeat() dbstate.Heartbeat {
	for _, id := range slices.Backward(s.log[:s.ended]) {
		if s.data.isHeartbeat(id) {
			return s.data.heartbeats[id]
		}
	}
	return dbstate.Heartbeat{}
}

func (d *statements) HasReceived(ctx context.Context, position string) (bool, error) {
	at, err := strconv.Atoi(position)
	if err != nil {
		return false, err
	}
	has := false
	err = d.now(ctx, "find heartbeat", func() error { has = len(d.s.log)+len(d.s.received) >= at; return nil })
	return err == nil && has, err
}

func (d *statements) Fix(ctx context.Context) error {
	return d.now(ctx, "fix", func() error {
		d.s.endBlunders(lax)
		return nil
	})
}
