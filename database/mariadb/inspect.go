package mariadb

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/proc"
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
	return slices.Concat(setup.Missing(s.programs()), s.unitCautions(ctx), tables), err
}

func (*Server) programs() []setup.Program {
	const backup = "mariadb-backup (MariaDB-backup from MariaDB's repository, mariadb on SUSE)"
	return []setup.Program{
		{Path: "mariadb-backup", Packages: backup, Without: "no copy can be sent or received", Receives: true},
		{Path: "mbstream", Packages: backup, Without: "no copy can be received", Receives: true},
		{Path: "mariadb-binlog", Packages: "mariadb-server (mariadb on Red Hat)", Without: "transactions that the writer lacks can't be shown"},
	}
}

// installationProblems finds missing programs, and a server that was started without its options.
func (s *Server) installationProblems(f facts) []database.Problem {
	out := setup.Missing(s.programs())
	if s.o.Control == "" && lostOptions(f.process.ID) {
		out = append(out, s.dropsOptions())
	}
	return out
}

func (s *Server) dropsOptions() database.Problem {
	return database.Problem{
		Text:   s.o.Unit + " doesn't pass $MYSQLD_OPTS on: a crashed writer needs a new copy, and scheduled events may run on a closed server",
		Remedy: "systemctl edit " + s.o.Unit + ", and give it an ExecStart that runs mariadbd with $MYSQLD_OPTS",
	}
}

// unitCautions reads the command with which the unit starts the server.
func (s *Server) unitCautions(ctx context.Context) []database.Problem {
	systemctl, err := exec.LookPath("systemctl")
	if s.o.Control != "" || err != nil {
		return nil
	}
	r, err := proc.Run(ctx, proc.Command{Path: systemctl, Args: []string{"show", "--property=ExecStart", s.o.Unit}, Env: proc.Env()})
	if err != nil || !bytes.Contains(r.Output, []byte("argv[]=")) || bytes.Contains(r.Output, []byte("MYSQLD_OPTS")) {
		return nil
	}
	return []database.Problem{s.dropsOptions()}
}

// lostOptions reports whether a process has solevip's options in its environment, and not on its
// command line. They are in the environment only if the drop-in was in force at its start.
func lostOptions(pid int) bool {
	role := []byte("--init-rpl-role=")
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if len(command) == 0 || bytes.Contains(command, role) {
		return false
	}
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for variable := range bytes.SplitSeq(environment, []byte{0}) {
		if bytes.HasPrefix(variable, []byte("MYSQLD_OPTS=")) {
			return bytes.Contains(variable, role)
		}
	}
	return false
}
