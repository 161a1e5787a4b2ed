package dbstate

import "github.com/solevip/solevip/internal/problem"

// Logins is how the newest test login to a server ended. Kept connections don't show that.
type Logins struct {
	Result LoginResult
	// Why and Remedy are set from [LoginFails] on. Why has no number that changes by itself.
	Why, Remedy string
}

// NewSocketGone is the result of a login at a removed socket, which is named in words.
func NewSocketGone(socket string) Logins {
	return Logins{
		Result: LoginFails, Why: socket + " was deleted or replaced",
		Remedy: "restart the database server, which creates the socket again; clients that use TCP are not affected",
	}
}

// LoginResult is ordered: each result from [LoginFails] on is worse than the one before it.
type LoginResult int

// The results of a test login.
const (
	// LoginUnknown also covers a rejection of solevip's account, a start, a timeout and all limits.
	LoginUnknown LoginResult = iota
	LoginWorks
	// LoginFails says that solevip gets no new connection, although clients may.
	LoginFails
	// MayRefuse says that a fault would keep ordinary clients out, but none was seen to be refused, or
	// some still log in. It keeps a server from taking over, and has no other effect.
	MayRefuse
	// Refuses says that no ordinary client can log in. An operator may want that.
	Refuses
	// RefusesForGood says that the cause is a fault, and doesn't pass by itself.
	RefusesForGood
	// RefusesUntilRestart says that a restart removes that fault.
	RefusesUntilRestart
)

// RestartCures is the remedy for [RefusesUntilRestart].
const RestartCures = "restart the database server; solevip tries that once after 30 s, except during maintenance"

// Code is "" unless the login has failed.
func (l Logins) Code() problem.Code {
	switch {
	case l.Result >= Refuses:
		return problem.RefusesEverybody
	case l.Result >= LoginFails:
		return problem.LoginsRefused
	}
	return ""
}

// Problem is the warning about a failed login.
func (l Logins) Problem() Problem {
	text := "the database server refuses new clients: "
	switch l.Result {
	case LoginFails:
		text = "solevip can't open a new connection to the database server: "
	case MayRefuse:
		text = "the database server may refuse new clients: "
	}
	return Problem{Code: l.Code(), Text: text + l.Why, Remedy: l.Remedy, Warns: true}
}
