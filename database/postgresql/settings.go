package postgresql

import (
	"context"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
)

// Settings implements [database.Configurable].
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	c, err := s.connect(ctx, "postgres") // a new one: an old session remembers what was pending
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	return settings.Read(ctx, c, s.access(), s.programs)
}

// PlanAdoption implements [database.Configurable]. A copy and a rewind keep this server's own
// postgresql.auto.conf, so what ALTER SYSTEM writes lasts.
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	out := database.Adoption{Manual: map[string]string{}}
	c, err := s.session(ctx)
	if err != nil {
		return out, err
	}
	defer c.Close()
	paths, err := c.Row(ctx, `SELECT current_setting('hba_file') AS "`+access.HBAName+`", current_setting('ident_file') AS "`+access.IdentName+`",
		(SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR') AS libraries`)
	if err != nil {
		return out, err
	}
	var change, changed []string
	var files []access.File
	for _, set := range wanted {
		switch why := settings.Obstacle(ctx, c, set, paths["libraries"]); {
		case why != "":
			out.Manual[set.Name] = why
		case set.Name == access.HBAName: // the writer's may have rules for the account that only fit there
			files = append(files, access.File{Path: paths[set.Name], Text: s.access().WithOwnLines(set.File)})
		case set.Name == access.IdentName:
			files = append(files, access.File{Path: paths[set.Name], Text: set.File})
		default:
			change, changed = append(change, settings.AlterSystem(set)), append(changed, strings.ToLower(set.Name))
		}
	}
	if len(files) > 0 {
		text, replace := s.access().Replace(files)
		out.Steps = append(out.Steps, database.Step{Text: text, Do: s.with(func(c *session, ctx context.Context) error { return replace(ctx, c) })})
	}
	if len(change) > 0 {
		out.Steps = append(out.Steps, database.Step{
			Text: strings.Join(change, "; "),
			Do: s.with(func(c *session, ctx context.Context) error {
				return c.Reload(ctx, change...)
			}),
			Undo: s.ifItStaysDown(s.autoconf().Snapshot(changed)),
		})
	}
	return out, ctx.Err()
}

// ifItStaysDown takes settings back when the server started neither with a copy nor with its old
// data. They may be the cause, and the daemon could never start it.
func (s *Server) ifItStaysDown(restore func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if s.exchange().Pending() || s.runs() && database.AwaitAnswer(ctx, s).Up {
			return database.ErrStays
		}
		return restore(ctx)
	}
}
