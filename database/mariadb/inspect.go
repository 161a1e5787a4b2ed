package mariadb

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/internal/problem"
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
	if unfit := s.host.FitsCopy(ctx); unfit != nil {
		tables = append(tables, database.Problem{Code: problem.CannotCopy, Text: "this server can't be rebuilt, which may be necessary after a crash: " + unfit.Error()})
	}
	return slices.Concat(setup.Missing(s.programs()), s.unitCautions(ctx), tables, s.host.AccountCautions(ctx, p)), err
}

func (*Server) programs() []setup.Program {
	const backup = "mariadb-backup (MariaDB-backup from MariaDB's repository, mariadb on SUSE)"
	return []setup.Program{
		{Path: "mariadb-backup", Packages: backup, Without: "no base backup can be sent or received", Receives: true},
		{Path: "mbstream", Packages: backup, Without: "no base backup can be received", Receives: true},
		{Path: "mariadb-binlog", Packages: "mariadb-server (mariadb on Red Hat)", Without: "errant transactions can't be shown"},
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
		Code:    problem.DatabaseUnit,
		Text:    s.o.Unit + " doesn't pass $MYSQLD_OPTS on: a crashed primary will need a rebuild, and scheduled events may run on a read-only server",
		Remedy:  "give the unit an ExecStart that runs mariadbd with $MYSQLD_OPTS",
		Command: problem.Command("systemctl", "edit", s.o.Unit),
	}
}

// unitCautions reads the command and the options with which the unit starts the server.
func (s *Server) unitCautions(ctx context.Context) []database.Problem {
	if s.o.Control != "" {
		return nil
	}
	if command := s.host.Unit().Property(ctx, "ExecStart"); command != "" && !strings.Contains(command, "MYSQLD_OPTS") {
		return []database.Problem{s.dropsOptions()}
	}
	if setsOptions.MatchString(s.host.Unit().Property(ctx, "Environment")) {
		return []database.Problem{{
			Code:   problem.DatabaseUnit,
			Text:   s.o.Unit + " sets MYSQLD_OPTS, and solevip replaces that: the server loses those options at its next start",
			Remedy: "move the options into the server's option file",
		}}
	}
	return nil
}

var setsOptions = regexp.MustCompile(`(^|[ "])MYSQLD_OPTS=[^ "]`)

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
