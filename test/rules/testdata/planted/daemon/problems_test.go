package daemon

import "github.com/solevip/solevip/internal/problem"

var inTest = []any{problem.Unused, problem.Problem{What: "a test needs no code"}}
