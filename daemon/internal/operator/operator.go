// Package operator carries out operators' requests. [Moves], [Drains], [Fences], [Databases],
// [Clients] and [Ledger] each serve one family, and their fields are all that the family can touch. The
// fields are set once.
//
// A request runs on its caller's goroutine. It checks a snapshot, proposes a command, and waits for
// the effect. The snapshot may be stale by then, so the ledger has the last word. Only a fence
// order is planned inside the loop, so that no two begin at once. The package never sees the event
// loop's own state.
package operator

import (
	"context"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// Requests implements [api.Requests] with the methods of the six families.
type Requests struct {
	*Moves
	*Drains
	*Fences
	*Databases
	*Clients
	*Ledger
}

var _ api.Requests = Requests{}

// Loop is the event loop, as requests use it.
type Loop interface {
	// Snapshot copies the state of all groups.
	Snapshot(ctx context.Context) (*snapshot.Snapshot, error)
	// Group copies the state of one group. The group is nil if there is none of that name.
	Group(ctx context.Context, name string) (*snapshot.Cluster, *snapshot.Group, error)
	// ForceClaim lets a group's machine ignore address conflicts for a time. It does nothing, and
	// returns false, unless they still hold the group off.
	ForceClaim(ctx context.Context, group string, limit time.Duration) (forced bool, err error)
	// WantStandby asks the group's primary, with this node's beats, to make a member its synchronous
	// standby. "" ends the request.
	WantStandby(ctx context.Context, group, node string) error
	// RequestCheck asks the group's members, with this node's beats, to check their servers at once.
	// Their reports then quote the number that it returns, or a higher one.
	RequestCheck(ctx context.Context, group string) (request uint64, err error)
	// RequestJobs asks the group's members, with this node's beats, to list their servers' jobs. Their
	// reports then quote the number that it returns, or a higher one.
	RequestJobs(ctx context.Context, group string) (request uint64, err error)
	// ReportDrainWait says with this node's beats which work its drain waits for. Zero ends that.
	ReportDrainWait(ctx context.Context, wait api.AwaitedWork) error
	// DismissClients asks the group's primary, with this node's beats, to stop waiting for the clients in
	// an epoch. 0 ends the request.
	DismissClients(ctx context.Context, group string, epoch uint64) error
	// Go runs f as a task of the daemon, which outlives the request.
	Go(f func(context.Context))
}

// poll checks snapshots of a group until the answer is final or the time is over. It returns the
// last answer. It fails if the group is unknown, or is a leftover that was dropped meanwhile.
func poll[T any](ctx context.Context, loop Loop, group string, within time.Duration, check func(*snapshot.Cluster, *snapshot.Group) (answer T, final bool)) (T, error) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(within); ; {
		cl, g, err := loop.Group(ctx, group)
		if err == nil && g == nil {
			err = noSuchGroup(group)
		}
		if err != nil {
			var none T
			return none, err
		}
		answer, final := check(cl, g)
		if final || time.Now().After(end) {
			return answer, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return answer, nil
		}
	}
}
