package database

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Report is what a keeper knows of its server.
type Report struct {
	dbstate.State
	At     time.Duration // when it was checked; 0: never yet
	Doing  string        // what is being done, or why nothing is
	Errant *Errant       // the transactions that keep it from following the primary
	Stop   dbstate.Stop  // that an operator ordered
	Serves bool          // it was promoted for an epoch, and no demotion has begun
	Failed string        // how the last step failed; "" once one went well

	// CheckBegan is when that check began. RehearsalBegan is of the last rehearsal that had a result.
	CheckBegan, RehearsalBegan time.Duration
	// Heartbeat is the number of the newest one that it has committed as the primary, or else applied.
	Heartbeat uint64

	Nominee string // the member that is about to become this primary's standby

	NotSetUp    bool // it failed with [ErrNotSetUp]
	AnswersHeld bool // by the [Guard]
	// OldestWait is how long the oldest commit has waited for the standby, in whole seconds. The time
	// that its transaction took before the commit doesn't count.
	OldestWait time.Duration
	// Copying is how a copy or a rewind stands. Its Phase is "" while none is under way.
	Copying Copying
	// Notice is the latest news of an automatic rebuild.
	Notice dbstate.Notice

	// Undecided says that this node is the last primary, and its standby may still take over. Its unit must
	// not restart the server by itself then: see [Role].
	Undecided bool
}

// loginsRecover covers TCP's retransmission after a hold, and the time that a driver keeps its
// warning about slow logins.
const loginsRecover = 20 * time.Second

// Report returns the server's state.
func (k *Keeper) Report() Report {
	s := k.view().Status()
	for i, p := range s.Problems {
		if !p.Private.IsZero() {
			s.Problems[i].Text += "; " + k.whereQuoted()
		}
	}
	// A hold also delays the server's greeting.
	if h := s.Replies; h.Held || h.ReleasedAt != 0 && k.o.Clock() < h.ReleasedAt+loginsRecover {
		s.Problems = slices.DeleteFunc(s.Problems, func(p dbstate.Problem) bool { return p.Code == problem.LoginsSlow })
	}
	return Report{
		State: s.State, At: s.At, Doing: s.Doing, Errant: errantIn(s.Errant), Stop: s.Stop, Serves: s.Serves,
		Failed: s.Failed, NotSetUp: s.NotSetUp,
		AnswersHeld: s.Replies.Held, OldestWait: s.OldestWait, Copying: k.copies.progress(), Undecided: s.Undecided, Nominee: s.Nominee,
		Notice: s.Notice, CheckBegan: s.CheckBegan, RehearsalBegan: s.RehearsalBegan, Heartbeat: s.Heartbeat,
	}
}

// Served is what the other nodes must know of this server. Obstacle is why this node could not take
// the group from a silent primary, or "".
func (k *Keeper) Served(obstacle string) arbiter.Served {
	now := k.o.Clock()
	return k.view().Served(now, obstacle, k.copies.progress().Phase != "")
}

// Fault says why this node should not have the group, or "".
func (k *Keeper) Fault() string {
	now := k.tick()
	return k.view().Fault(now)
}

// Ails reports whether this primary would leave the group to a standby that is ready. A node that is
// cut off from the ledger can't know that of its standby, so [Keeper.Fault] stays empty there.
func (k *Keeper) Ails() bool {
	now := k.tick()
	return k.view().WouldFailOver(now)
}

// Missed says why a copy may have missed writes while the ledger doesn't know that, or is "".
func (k *Keeper) Missed() string { return k.view().Missed() }
