package postgresql

import (
	"context"
	"fmt"
)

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

// mistakesQuestion lists what the server refuses in its files. Where a syntax error or an unknown
// name is, nothing is applied. A bad value has the same error as a good one that waits for a
// restart; the first statement makes this session flag those.
const mistakesQuestion = `SELECT count(*) FROM pg_file_settings;
SELECT coalesce(sourcefile, current_setting('config_file')) || coalesce(', line ' || nullif(sourceline, 0), '') AS place, error
	FROM pg_file_settings AS f WHERE error IS NOT NULL AND (NOT EXISTS (SELECT FROM pg_file_settings WHERE applied)
		OR lower(f.name) IN (SELECT lower(name) FROM pg_settings WHERE NOT pending_restart)) ORDER BY seqno`

// checkFiles fails if the server wouldn't start again after a stop. Most such mistakes also make it
// ignore every reload.
func (c *session) checkFiles(ctx context.Context) error {
	all, err := c.all(ctx, mistakesQuestion)
	if err != nil || len(all[1]) == 0 {
		return err
	}
	first := all[1][0]
	return fmt.Errorf("%s: %s; correct that first, PostgreSQL would not start with it", first["place"], first["error"])
}
