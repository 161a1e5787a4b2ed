package postgresql

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
)

// dropIn has each start of the unit be one as a standby, and none while the data are being rewound.
// The file is made as its directory's owner, who could have put a link there. SIGINT is the fast
// shutdown, which the package's ExecStop would have asked for.
func (s *Server) dropIn(p database.Plan) string {
	start := fmt.Sprintf(`ExecStartPre=+/bin/sh -c 'test ! -e %s && runuser -u %s -- touch %s'
KillSignal=SIGINT
KillMode=mixed
`, s.aside(), s.ownerName, s.file(standbyFile))
	start += limitLines(p)
	return unit.Named(s.o.Unit).Text(p, unit.Parts{Start: start})
}

// startUnit starts the service. A start joins one that is under way, as at boot, where a restart
// would kill it. Only a unit that has not noticed the end of its server needs a restart.
func (s *Server) startUnit(ctx context.Context) error {
	verb := "start"
	if run(ctx, "systemctl", "is-active", "--quiet", s.o.Unit) == nil && !s.postmaster().Runs() {
		verb = "restart"
	}
	return run(ctx, "systemctl", verb, s.o.Unit)
}

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() database.Stop { return unit.Named(s.o.Unit).Stopped() }

// unitProblems reports a drop-in of an older release.
func (s *Server) unitProblems() []database.Problem {
	if s.o.Control != "" {
		return nil
	}
	u := unit.Named(s.o.Unit)
	return u.Outdated(u.DropIn())
}
