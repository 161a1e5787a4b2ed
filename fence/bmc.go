package fence

import (
	"errors"

	"github.com/solevip/solevip/internal/problem"
)

// These are the failures that a BMC can have by any protocol.
var (
	ErrBMCLogin = problem.Mark(problem.FenceLoginRefused,
		errors.New("the BMC refuses the user name, password or privilege"))
	ErrBMCSilent   = problem.Mark(problem.FenceNoAnswer, errors.New("no answer from the BMC"))
	ErrBMCStarting = problem.Mark(problem.FenceStarting,
		errors.New("the BMC reports off, but it is still starting and may be wrong"))
)
