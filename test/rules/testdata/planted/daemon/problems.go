package daemon

import (
	"strings"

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

func reads(err error, g api.Group, text string) []any {
	what, _, _ := strings.Cut(text, "; ")
	line, _, _ := strings.Cut(err.Error(), "\n")
	return []any{
		what, line, g.Reason == "", strings.Contains(g.Name, "db"),
		strings.Contains(err.Error(), "refused"),
		strings.HasPrefix(strings.ToLower(g.Reason), "holding"),
		g.Blocked == "no proof",
		pattern.MatchString(g.Blocked),
	}
}
