package pgsql

import (
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database/internal/poll"
)

// Reload runs statements, and then makes the local server read its configuration again. When it
// returns, each session's next statement sees the new settings.
//
// pg_reload_conf only signals the postmaster, which reads the files and signals all other processes
// before it does anything else. So any answer to a new connection proves the reload, even a
// refusal. If that answer is slow, the proof is that a second reload arrives after the first. If
// neither proof comes in time, the reload is still under way, which is no failure.
func (c *Session) Reload(ctx context.Context, statements ...string) error {
	if err := c.Do(ctx, statements...); err != nil {
		return err
	}
	const signal = "SELECT pg_conf_load_time() AS loaded, pg_reload_conf()"
	before, err := c.Row(ctx, signal)
	if err != nil {
		return err
	}
	if c.greets(ctx) || !c.reloadedSince(ctx, before["loaded"]) {
		return nil
	}
	if before, err = c.Row(ctx, signal); err == nil {
		c.reloadedSince(ctx, before["loaded"])
	}
	return nil
}

// greetTime is how long a reload waits for an answer to a new connection.
const greetTime = 100 * time.Millisecond

// greets reports whether the server answers a new connection in time. It asks for TLS. On its unix
// socket the server declines that before the costly part of a login, and logs nothing.
func (c *Session) greets(ctx context.Context) bool {
	conn, err := dialAs(ctx, os.Geteuid(), c.socket)
	if err != nil {
		return false
	}
	defer conn.Close()
	request, _ := new(pgproto3.SSLRequest).Encode(nil)
	if _, err := conn.Write(request); err != nil || conn.SetDeadline(time.Now().Add(greetTime)) != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// reloadedSince waits until this session has read the files again, or has rejected them.
func (c *Session) reloadedSince(ctx context.Context, loaded string) (reloaded bool) {
	_ = poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT pg_conf_load_time() <> "+Quote(loaded)+" AS reloaded, EXISTS (SELECT FROM pg_file_settings WHERE applied) AS valid")
		reloaded = r["reloaded"] == "t"
		return reloaded || r["valid"] != "t", err
	})
	return reloaded
}
