package postgresql

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/status"
	"github.com/solevip/solevip/internal/problem"
)

// alter is [pgsql.Reload] for settings. It leaves out those that the settings file has already,
// because each ALTER SYSTEM syncs several times.
func (c *session) alter(ctx context.Context, change ...autoconf.Setting) error {
	var statements []string
	for _, set := range change {
		if line, err := c.s.autoconf().LineFor(set.Name); err != nil || line != set.Line() {
			statements = append(statements, "ALTER SYSTEM SET "+set.Line())
		}
	}
	return c.Reload(ctx, statements...)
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
	all, err := c.All(ctx, mistakesQuestion)
	if err != nil || len(all[1]) == 0 {
		return err
	}
	first := all[1][0]
	return fmt.Errorf("%s: %s; correct that first, PostgreSQL would not start with it", first["place"], first["error"])
}

// fileProblems name the first mistake in the files. A standby that ignores reloads can't stop
// receiving, so it can't take over. A writer's partner can, and is needed all the more.
func (c *session) fileProblems(ctx context.Context, f status.Facts) ([]database.Problem, error) {
	if r, err := c.Row(ctx, "SELECT error FROM pg_file_settings WHERE error IS NOT NULL"); err != nil || r == nil {
		return nil, err // the usual case reads the files only once
	}
	all, err := c.All(ctx, mistakesQuestion)
	if err != nil || len(all[1]) == 0 {
		return nil, err
	}
	first := all[1][0]
	p := database.Problem{Code: problem.BadServerFile, Text: first["place"] + ": " + first["error"] + "; the server would not start again", Remedy: "correct that line", Warns: true}
	switch {
	case first["blocks"] != "t":
	case f.Standby():
		p.Text, p.Breaks = p.Text+", and can neither follow nor open", true
	default:
		p.Text += ", and can't go on alone or take a new partner"
	}
	return []database.Problem{p}, nil
}
