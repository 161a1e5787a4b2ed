package database

import (
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// LoginError says that the local server has rejected solevip's login. The server has responded, so
// this is never a reason to kill it. Unless Logins says more, only the account or password is at fault.
type LoginError struct {
	Message  string // the server's own, which must not change from one attempt to the next
	Err      error
	NotFound bool // no login was tried, because the server is missing or is not the expected one
	NewData  bool // see [dbstate.State.NewData]
	// Logins is set if the cause is a fault of the server, and not solevip's account.
	Logins dbstate.Logins
}

func (e *LoginError) Error() string { return control.LoginRefusedText + ": " + e.Message }
func (e *LoginError) Unwrap() error { return e.Err }

// Problem is the warning for the operator.
func (e *LoginError) Problem() dbstate.Problem {
	if e.Logins.Code() != "" {
		return e.Logins.Problem()
	}
	if e.NotFound {
		return dbstate.Problem{Code: problem.ServerNotFound, Text: e.Message, Remedy: proof.FixPlace, Command: problem.Solevip("reload"), Warns: true}
	}
	if e.NewData {
		text := e.Error() + proof.HasNewData
		return dbstate.Problem{
			Code: problem.LoginsRefused, Text: text, Remedy: proof.FixNewData, Verb: "rebuild", Warns: true,
		}
	}
	return dbstate.Problem{Code: problem.LoginsRefused, Text: e.Error(), Remedy: proof.FixLogin, Command: problem.Solevip("reload"), Warns: true}
}

// State is all that is known of the server when no earlier connection is left.
func (e *LoginError) State() dbstate.State {
	return dbstate.State{
		Lag: -1, LockedOut: true, NewData: e.NewData, Logins: e.Logins, Problems: []dbstate.Problem{e.Problem()},
	}
}
