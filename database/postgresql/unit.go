package postgresql

import (
	"context"
	"fmt"
	"os/exec"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/proc"
)

// dropIn has each start of the unit be one as a standby, and none while the data are being rewound.
// The file is made as its directory's owner, who could have put a link there. SIGINT is the fast
// shutdown, which the package's ExecStop would have asked for.
func (s *Server) dropIn(p database.Plan) string {
	start := fmt.Sprintf(`ExecStartPre=+/bin/sh -c 'test ! -e %s && runuser -u %s -- touch %s'
KillSignal=SIGINT
KillMode=mixed
`, s.data().RewindDir(), s.ownerName, s.data().Path(datadir.StandbyFile))
	start += limitLines(p)
	return unit.Named(s.o.Unit).Text(p, unit.Parts{Start: start})
}

// startUnit starts the service. A start that is under way, as at boot, is joined: a restart would
// kill its server. If that start was for a server that has ended since, another one follows.
func (s *Server) startUnit(ctx context.Context) error {
	state := s.unitState(ctx)
	if state == "activating" {
		if err := tool.Control(ctx, "systemctl", "start", s.o.Unit); err == nil && s.postmaster().Runs() {
			return nil
		}
		state = s.unitState(ctx)
	}
	if err := unit.Named(s.o.Unit).MayStart(); err != nil {
		return err
	}
	if state == "active" && !s.postmaster().Runs() { // the unit has not noticed the end of its server
		return tool.Control(ctx, "systemctl", "restart", s.o.Unit)
	}
	return tool.Control(ctx, "systemctl", "start", s.o.Unit)
}

// startUnitUntilItListens leaves the rest of the start to systemd. Debian's pg_ctlcluster goes on
// probing a ready server for two seconds, in which the writer would have no partner. It probes even
// longer if the server stops meanwhile, so this is only for a server that should need no rewind.
func (s *Server) startUnitUntilItListens(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	started := make(chan error, 1)
	go func() {
		defer cancel()
		started <- s.startUnit(ctx)
	}()
	deaf := poll.Until(ctx, func() (bool, error) { return pgsql.Listens(s.endpoint().Socket()), nil })
	cancel() // that ends systemctl, and not its job
	if err := <-started; deaf != nil {
		return err
	}
	return nil
}

// unitState is the service's ActiveState, or "" when systemd doesn't tell.
func (s *Server) unitState(ctx context.Context) string {
	path, err := exec.LookPath("systemctl")
	if err != nil {
		return ""
	}
	r, err := proc.Run(ctx, proc.Command{Path: path, Args: []string{"is-active", s.o.Unit}, Env: proc.Env()})
	if err != nil {
		return ""
	}
	return r.LastLine()
}

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() database.Stop { return unit.Named(s.o.Unit).Stopped() }

// unitProblems reports a drop-in that is missing, or of an older release.
func (s *Server) unitProblems() []database.Problem {
	if s.o.Control != "" {
		return nil
	}
	u := unit.Named(s.o.Unit)
	return append(u.Missing(u.DropIn()), u.Outdated(u.DropIn())...)
}
