package proof

import "github.com/solevip/solevip/internal/problem"

// Logins is what a daemon reports of its newest test login. The zero value says that nothing is known.
type Logins struct {
	Work bool `json:"work,omitempty"` // only a replica reports that
	// Code, Why and Remedy describe a failure.
	Code   problem.Code `json:"code,omitempty"`
	Why    string       `json:"why,omitempty"`
	Remedy string       `json:"remedy,omitempty"`
}

// RefusesEverybody reports whether no new client can log in. Old sessions may go on.
func (f Facts) RefusesEverybody() bool { return f.Logins.Code == problem.RefusesEverybody }

// failedLogin is the problem of a server that accepts no new connection, or zero.
func (s Side) failedLogin() problem.Problem {
	if s.Logins.Code == "" {
		return problem.Problem{}
	}
	return problem.Problem{Code: s.Logins.Code, Node: s.Node, What: s.Node + ": " + s.Logins.Why, Remedy: s.Logins.Remedy}
}
