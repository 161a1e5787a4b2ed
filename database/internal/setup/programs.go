package setup

import (
	"fmt"
	"os/exec"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Program is one that solevip runs beside the server.
type Program struct {
	Path     string // or a name that is looked for in PATH
	Packages string // that have it
	Without  string // what goes wrong then
	Receives bool   // no copy can be received without it
}

// Missing names the programs that aren't installed.
func Missing(programs []Program) (out []dbstate.Problem) {
	for _, p := range programs {
		if _, err := exec.LookPath(p.Path); err != nil {
			out = append(out, dbstate.Problem{Code: problem.DatabaseProgramMissing, Text: p.Path + " is missing: " + p.Without, Remedy: "install the package " + p.Packages})
		}
	}
	return out
}

// CanReceive refuses a plan whose copy would fail for lack of a program, before anything is changed.
func CanReceive(plan database.Plan, programs []Program) error {
	for _, p := range programs {
		if missing := Missing([]Program{p}); plan.Replaced && p.Receives && len(missing) > 0 {
			return fmt.Errorf("%s; %s", missing[0].Text, missing[0].Remedy)
		}
	}
	return nil
}
