package runner

import (
	"context"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

const never = sysclock.Never

// Move is the input of one promotion or demotion. Its functions are nil without a database.
type Move struct {
	Facts hook.Facts
	Open  func(context.Context) error
	// Close calls before when it is about to close the server. kept means that it refused a planned
	// move, and the server is open.
	Close func(ctx context.Context, before func()) (kept bool, err error)
}

// Outcome is the end of a promotion, a demotion or a stop; see the events of package claim.
type Outcome struct {
	Err            error
	Item, Database bool // which part failed, if it was no hook
	Kept           bool // the database stays open, and the list runs on
	Remains        bool // [Runner.Stop] must follow when the addresses are down
}

// Conditions are what the runner must know of the group and the other members.
type Conditions struct {
	Serves    bool          // the addresses are up here
	Until     time.Duration // when the permit ends; nothing is started after that
	Passive   bool          // in a maintenance the watcher only looks
	Successor bool          // another member would take the group
	Blocked   string        // why items may run on another member, or ""
	OtherFile string        // a living member whose file lacks the added items, or ""
	// InspectAfter makes each item due whose last inspection began before this time.
	InspectAfter time.Duration
}

// State is what the daemon must know of the list.
type State struct {
	service.Report
	Started    bool          // this node has started the list, and has not seen all of it stopped
	Probe      arbiter.Probe // whether items may run here, whoever has started them
	Foreign    bool          // the group is stopping beside an item that this node has not started
	Ineligible string        // why a backup must not start the list, or ""
	GaveUp     string        // why the holder must give the group up, or ""
	Busy       string        // the start or stop that is under way, or ""
	Adds       bool          // a reload has added items that don't run yet
	// FailedStart is the last start that failed with the addresses up. It is zero again once the
	// whole list runs.
	FailedStart problem.Failure
	// Extra is how much longer the list may take than the file says: units have their own time-outs,
	// and items of a former file may still run.
	Extra      service.Limits
	Inspection Inspection
	// InspectedAfter is [Conditions.InspectAfter] once that leaves no item due, and otherwise 0.
	InspectedAfter time.Duration
}

// Pause is how long to wait after so many failures in a row: 1 s, doubled up to 30 s.
func Pause(failures int) time.Duration {
	return min(30*time.Second, time.Second<<min(max(failures-1, 0), 5))
}
