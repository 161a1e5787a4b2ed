package daemon

import (
	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

var (
	none     = api.Problem{}
	words    = problem.Problem{What: "only its sentence is taken"}.String()
	good     = api.Problem{Code: problem.Used, Command: problem.Solevip("status")}
	bare     = api.Problem{What: "no code"}
	listed   = []problem.Problem{{What: "no code"}}
	unquoted = api.Problem{Code: problem.Used, Command: "solevip status " + words}
)
