package mariadb

import (
	"fmt"
	"path/filepath"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
)

// dropIn has the unit ask for the role each time before it starts the server: the ledger says
// whether this server keeps what no replica has acknowledged. Without an answer it doesn't start.
func (s *Server) dropIn(p Plan) string {
	start := fmt.Sprintf(`EnvironmentFile=-%[1]s
ExecStartPre=+/bin/sh -c 'mkdir -p %[2]s && { mv -f %[5]s %[1]s 2>/dev/null || exec %[3]s db role %[4]s >%[1]s; }'
`, s.o.RoleFile, filepath.Dir(s.o.RoleFile), p.Program, p.Group, s.keepFile())
	return s.host.Unit().Text(p, unit.Parts{Start: start, Asks: true})
}

func (s *Server) unitProblems() []database.Problem {
	if s.o.Control != "" {
		return nil
	}
	u := s.host.Unit()
	return append(u.Missing(u.DropIn()), s.host.UnitProblems()...)
}

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() database.Stop { return s.host.Unit().Stopped() }
