package mysql

import (
	"context"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
)

// Contents implements [database.Inspector].
func (s *Server) Contents(ctx context.Context) ([]database.Content, error) {
	return s.host.Contents(ctx)
}

// Received implements [database.Inspector].
func (s *Server) Received() uint64 { return s.exchange().Received() }

// Cautions implements [database.Inspector].
func (s *Server) Cautions(ctx context.Context, p database.Plan) ([]database.Problem, error) {
	tables, err := s.host.MemoryTables(ctx, p)
	return slices.Concat(missingPrograms(), tables, s.host.AccountCautions(ctx, p)), err
}

func missingPrograms() []database.Problem {
	return setup.Missing([]setup.Program{{
		Path: "mysqlbinlog", Without: "errant transactions can't be saved as SQL",
		Packages: "of MySQL that has it: mysql-server-core, mysql-community-client or mysql",
	}})
}
