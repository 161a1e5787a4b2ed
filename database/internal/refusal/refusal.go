// Package refusal weighs the evidence that a MariaDB or MySQL server refuses its clients. A broken
// init_connect only suggests that: accounts with an administrator's privileges skip the statement, and
// some applications have them. The package reads no server and no clock.
package refusal

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// quietTime is how long no login may have worked before a restart.
const quietTime = 30 * time.Second

// refusalLasts is how long a refused login is evidence. It is well below the 30 s after which solevip
// acts, so that a single refusal causes no move and no restart.
const refusalLasts = 20 * time.Second

// Sample is a server's counters and sessions at one test login.
type Sample struct {
	At time.Time
	// Connections counts all attempts to connect, and so is the newest session's number. Own counts
	// those of this daemon.
	Connections, Own int64
	// Internal counts the server's own brief threads, which take a number too. It may jump.
	Internal int64
	// Aborted counts the sessions that ended with an error, as after a failed init_connect. Denied
	// counts the attempts that failed earlier.
	Aborted, Denied int64
	// Remote has the numbers of all TCP sessions and replication threads. Clients has those that are
	// logged in and not solevip's.
	Remote, Clients []int64
	// HasSpared says that a client has a TCP session whose account may skip the statement. That client
	// could log in again, however old its session is.
	HasSpared bool
}

func (s Sample) others() int64 { return s.Connections - s.Own }

// Evidence is about one broken statement in one run of a server. The zero value has none.
type Evidence struct {
	samples     int
	first, last Sample
	refusedAt   time.Time

	// A login that ends between two samples shows only in the counters. One that is under way looks
	// the same, so a rise counts if two samples in a row have it.
	admitted, mostAdmitted int64
	admittedAt             time.Time
	internal               int64 // since the first sample
}

// Weigh takes the next sample, and returns the worst result that the evidence supports.
func (e *Evidence) Weigh(s Sample) dbstate.LoginResult {
	last := e.last
	if e.samples, e.last = e.samples+1, s; e.samples == 1 {
		e.first = s
	} else if threads := s.Internal - last.Internal; threads > 0 && threads <= s.others()-last.others() {
		e.internal += threads
	}
	// The other members' probes are refused too, until those members learn of the first result.
	if e.samples > 2 && s.Aborted > last.Aborted && s.others() > last.others() {
		e.refusedAt = s.At
	}
	admitted := s.others() - e.first.others() - (s.Aborted - e.first.Aborted) - (s.Denied - e.first.Denied)
	admitted -= e.internal
	for _, id := range s.Remote {
		if id > e.first.Connections {
			admitted--
		}
	}
	if lasting := min(admitted, e.admitted); lasting > e.mostAdmitted {
		e.mostAdmitted, e.admittedAt = lasting, s.At
	}
	e.admitted = admitted
	survives := slices.ContainsFunc(s.Clients, func(id int64) bool {
		return id > e.first.Connections && slices.Contains(last.Clients, id)
	})
	switch {
	case survives || s.HasSpared:
		e.admittedAt = s.At
		return dbstate.MayRefuse
	case s.At.Sub(e.refusedAt) >= refusalLasts:
		return dbstate.MayRefuse
	case s.At.Sub(e.admittedAt) < quietTime: // it may be an administrator, so a switchover can still help
		return dbstate.RefusesForGood
	}
	return dbstate.RefusesUntilRestart
}
