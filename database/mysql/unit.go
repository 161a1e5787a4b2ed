package mysql

import (
	"fmt"
	"os"
	"regexp"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/internal/problem"
)

// defaultUnit is mysqld.service where packages call it so, as Red Hat's do.
func defaultUnit() string {
	if exists("/usr/lib/systemd/system/mysqld.service") && !exists("/usr/lib/systemd/system/mysql.service") {
		return "mysqld.service"
	}
	return "mysql.service"
}

// dropIn makes the unit ask solevip before each start and each stop. An orderly stop of MySQL
// acknowledges commits that no replica has, so the server is closed first. If that fails, it is
// killed, which acknowledges nothing.
func dropIn(u unit.Unit, p database.Plan) string {
	start := fmt.Sprintf("ExecStartPre=+%s db role %s --run-dir %s\n", p.Program, p.Group, p.RunDir)
	return u.Text(p, unit.Parts{Start: start, Asks: true, KillUnclosed: true})
}

// Stopped implements [database.Stoppable].
func (s *Server) Stopped() database.Stop { return s.host.Unit().Stopped() }

var callsLeave = regexp.MustCompile(`(?m)^ExecStop=.* db leave .*--stopping`)

// unitProblems asks for the drop-in at a path.
func unitProblems(name, path string) []database.Problem {
	if text, _ := os.ReadFile(path); callsLeave.Match(text) {
		return nil
	}
	return []database.Problem{{
		Code:   problem.DatabaseUnit,
		Text:   name + " doesn't call solevip db leave, so stopping the server can acknowledge commits that the synchronous standby hasn't received",
		Remedy: "to write " + path, Verb: "init",
		Breaks: true,
	}}
}
