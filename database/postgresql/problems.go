package postgresql

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/internal/problem"
)

const surveyEvery = 5 * time.Second

// problems are those of this server by itself. With an error some are missing.
func (s *Server) problems(ctx context.Context, c *session, f replstate.Facts) ([]database.Problem, error) {
	out := settings.Problems(f)
	if f.Standby() {
		out = append(out, f.StandbyProblems()...)
	} else if names := f.Settings["synchronous_standby_names"]; names != "" && f.Awaited() == nil {
		out = append(out, database.Problem{
			Code:   problem.UnsafeSetting,
			Text:   "synchronous_standby_names is " + pgsql.Quote(names) + ", and solevip didn't set that",
			Remedy: "ALTER SYSTEM SET synchronous_standby_names = ''; SELECT pg_reload_conf()", Warns: true,
		})
	}
	out = slices.Concat(out, c.archiveProblems(ctx), s.barProblems())
	out = append(out, local.LowDisks(s.directories())...)
	exempt, err1 := s.exemptions.Problems(ctx, c, f)
	mistakes, err2 := settings.FileProblems(ctx, c, f)
	return slices.Concat(out, exempt, mistakes, s.programs.Missing(), s.surveyed(ctx, c, f), s.logicalProblems(ctx, c, f)), cmp.Or(err1, err2)
}

// directories are those in which the server writes. The log's may be a link to another disk.
func (s *Server) directories() []string {
	return append([]string{s.o.Data, s.data().Path("pg_wal")}, s.exchange().SpaceDirs()...)
}

// TestDisks implements [database.DiskTester].
func (s *Server) TestDisks(ctx context.Context) error { return local.TestDisks(ctx, s.directories()) }

// KillCommand implements [database.Killable].
func (s *Server) KillCommand() string { return s.postmaster().KillCommand() }

// survey is what changes seldom.
type survey struct {
	at    time.Time
	found []database.Problem
}

func (s *Server) surveyed(ctx context.Context, c *session, f replstate.Facts) []database.Problem {
	s.mu.Lock()
	old := s.survey
	s.mu.Unlock()
	if !old.at.IsZero() && time.Since(old.at) < surveyEvery {
		return old.found
	}
	found, err := slots.Problems(ctx, c, f)
	lacksConnect, err2 := role.LacksConnect(ctx, c)
	if err != nil || err2 != nil {
		return old.found
	}
	if lacksConnect && !f.Standby() {
		found = append(found, database.Problem{
			Code:   problem.ReplicationAccount,
			Text:   "the role " + role.Name + " has no CONNECT privilege on the database postgres, so no standby can rejoin",
			Remedy: "to grant it (no data is replaced)", Verb: "init", Warns: true,
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.survey = survey{time.Now(), found}
	return found
}
