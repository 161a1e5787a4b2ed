package mysql

import (
	"fmt"
	"os"
	"regexp"

	"github.com/solevip/solevip/database"
)

// defaultUnit is mysqld.service where packages call it so, as Red Hat's do.
func defaultUnit() string {
	if exists("/usr/lib/systemd/system/mysqld.service") && !exists("/usr/lib/systemd/system/mysql.service") {
		return "mysqld.service"
	}
	return "mysql.service"
}

// dropIn makes the unit ask solevip before each start and each stop. Systemd also runs ExecStop after
// the server has ended by itself; MAINPID is unset then. The empty ExecStop removes commands of the
// package, which would stop the server first.
func dropIn(p database.Plan) string {
	return fmt.Sprintf(`# Written by solevip db init. An orderly stop of MySQL acknowledges commits that no replica has,
# so the server is closed first. If that fails, it is killed, which acknowledges nothing.
[Unit]
After=solevip.service

[Service]
ExecStartPre=+%[1]s db role %[2]s --run-dir %[3]s
ExecStop=
ExecStop=+/bin/sh -c '[ -z "$$MAINPID" ] || %[1]s db leave %[2]s --stopping --run-dir %[3]s --config %[4]s --node %[5]s || kill -9 $$MAINPID'
`, p.Program, p.Group, p.RunDir, p.File, p.Node)
}

var callsLeave = regexp.MustCompile(`(?m)^ExecStop=.* db leave .*--stopping`)

// unitProblems asks for the drop-in at a path.
func unitProblems(unit, path string) []database.Problem {
	if text, _ := os.ReadFile(path); callsLeave.Match(text) {
		return nil
	}
	return []database.Problem{{
		Text:   unit + " doesn't call solevip db leave, so a stop of the server can acknowledge writes that the partner lacks",
		Remedy: "solevip db init writes " + path,
		Breaks: true,
	}}
}
