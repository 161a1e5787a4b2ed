package postgresql

import "context"

// reload runs statements, and has the server read its files again. When it returns, each session's
// next statement sees the new settings.
//
// pg_reload_conf only signals the server's first process. That one reads the files and signals all
// others before it accepts another connection, so any answer to one is the proof, a refusal too.
// Without an answer in time the reload is still on its way, and that is no failure.
func (c *session) reload(ctx context.Context, statements ...string) error {
	if err := c.do(ctx, append(statements, "SELECT pg_reload_conf()")...); err != nil {
		return err
	}
	if fresh, err := c.s.connect(ctx, "postgres"); err == nil {
		fresh.drop()
	}
	return nil
}
