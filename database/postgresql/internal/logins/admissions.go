package logins

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/local"
)

// admissionLasts is how long a client's login shows that the server doesn't refuse everybody.
const admissionLasts = 30 * time.Second

// Sample is what a server shows of its clients after it has rejected solevip's login.
type Sample struct {
	At       time.Time
	Server   local.Process
	Clients  []local.Process // that are logged in
	Sessions int64           // all logins that have worked; 0 if unknown
}

// Admissions finds clients that have logged in while solevip can't. The zero value is ready.
type Admissions struct {
	first      Sample
	sessions   int64
	admittedAt time.Time
}

// Observe takes the next sample, and reports whether a client has recently logged in.
func (a *Admissions) Observe(s Sample) bool {
	if a.first.At.IsZero() || s.Server != a.first.Server {
		*a = Admissions{first: s}
	}
	isNew := func(p local.Process) bool { return !slices.Contains(a.first.Clients, p) }
	// A session adds itself to the counter some seconds after its login.
	isCurrent := s.At.Sub(a.first.At) > resultLasts
	if slices.ContainsFunc(s.Clients, isNew) || isCurrent && a.sessions != 0 && s.Sessions > a.sessions {
		a.admittedAt = s.At
	}
	if s.Sessions != 0 {
		a.sessions = s.Sessions
	}
	return s.At.Sub(a.admittedAt) < admissionLasts
}
