package postgresql

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// reload runs statements, and has the server read its files again. When it returns, each session's
// next statement sees the new settings.
//
// pg_reload_conf only signals the server's first process. That one reads the files and signals all
// others before it does anything else. So any answer to a new connection is the proof, a refusal
// too. Where that is slow, the proof is that a second reload arrives after the first. Without
// either in time the reload is still on its way, and that is no failure.
func (c *session) reload(ctx context.Context, statements ...string) error {
	if err := c.do(ctx, statements...); err != nil {
		return err
	}
	const signal = "SELECT pg_conf_load_time() AS loaded, pg_reload_conf()"
	before, err := c.row(ctx, signal)
	if err != nil {
		return err
	}
	if c.s.greets(ctx) || !c.reloadedSince(ctx, before["loaded"]) {
		return nil
	}
	if before, err = c.row(ctx, signal); err == nil {
		c.reloadedSince(ctx, before["loaded"])
	}
	return nil
}

// greetTime is how long a reload waits for an answer to a new connection.
const greetTime = 100 * time.Millisecond

// greets reports whether the server answers a new connection in time. It asks for TLS, which the
// server declines on its unix socket before the costly part of a login, and without a line in its log.
func (s *Server) greets(ctx context.Context) bool {
	conn, err := dialAs(ctx, os.Geteuid(), s.socket())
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

// alter is [session.reload] for settings. It leaves out those that the settings file has already,
// because each ALTER SYSTEM syncs several times.
func (c *session) alter(ctx context.Context, change ...setting) error {
	var statements []string
	for _, set := range change {
		if line, err := c.s.lineFor(set.name); err != nil || line != set.line() {
			statements = append(statements, "ALTER SYSTEM SET "+set.line())
		}
	}
	return c.reload(ctx, statements...)
}

// reloadedSince waits until this session has read the files again, unless it refuses them.
func (c *session) reloadedSince(ctx context.Context, loaded string) (reloaded bool) {
	_ = until(ctx, func() (bool, error) {
		r, err := c.row(ctx, "SELECT pg_conf_load_time() <> "+quote(loaded)+" AS reloaded, EXISTS (SELECT FROM pg_file_settings WHERE applied) AS valid")
		reloaded = r["reloaded"] == "t"
		return reloaded || r["valid"] != "t", err
	})
	return reloaded
}

// mistakesQuestion lists what the server refuses in its files. Where a syntax error or an unknown
// name is, nothing is applied. A bad value has the same error as a good one that waits for a
// restart; the first statement makes this session flag those.
const mistakesQuestion = `SELECT count(*) FROM pg_file_settings;
SELECT coalesce(sourcefile, current_setting('config_file')) || coalesce(', line ' || nullif(sourceline, 0), '') AS place, error,
	NOT EXISTS (SELECT FROM pg_file_settings WHERE applied) AS blocks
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

// fileProblems name the first mistake in the files. A standby that ignores reloads can't stop
// receiving, so it can't take over. A writer's partner can, and is needed all the more.
func (c *session) fileProblems(ctx context.Context, f facts) ([]database.Problem, error) {
	if r, err := c.row(ctx, "SELECT error FROM pg_file_settings WHERE error IS NOT NULL"); err != nil || r == nil {
		return nil, err // the usual case reads the files only once
	}
	all, err := c.all(ctx, mistakesQuestion)
	if err != nil || len(all[1]) == 0 {
		return nil, err
	}
	first := all[1][0]
	p := database.Problem{Code: problem.BadServerFile, Text: first["place"] + ": " + first["error"] + "; the server would not start again", Remedy: "correct that line", Warns: true}
	switch {
	case first["blocks"] != "t":
	case f.standby():
		p.Text, p.Breaks = p.Text+", and can neither follow nor open", true
	default:
		p.Text += ", and can't go on alone or take a new partner"
	}
	return []database.Problem{p}, nil
}
