package drivertest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/syncset"
)

// Driver is what [Upkeep] needs of a driver.
type Driver interface {
	Check(context.Context) dbstate.State
	Upkeep(context.Context, dbstate.Task) error
}

// Upkeep runs the keeper's tracker and upkeep lane for a driver whose role changes the test makes
// itself. The zero value is ready.
type Upkeep struct {
	mu      sync.Mutex
	control control.Upkeep
	lane    runner.Lane
}

var began = time.Now()

// Check returns the server's state as the keeper reports it, and starts the tasks that are due.
func (u *Upkeep) Check(ctx context.Context, d Driver, members ...dbstate.Peer) dbstate.State {
	s := u.check(ctx, d, members)
	if s.Unsure == "" && slices.Contains(s.Due, dbstate.Confirm) { // the keeper sets a timer for this
		time.Sleep(syncset.ConfirmGrace)
		s = u.check(ctx, d, members)
	}
	return s
}

func (u *Upkeep) check(ctx context.Context, d Driver, members []dbstate.Peer) dbstate.State {
	s := d.Check(ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	s = u.control.Observe(time.Since(began), s, members)
	for _, task := range s.Due {
		if !u.control.Begin(time.Since(began), task) {
			continue
		}
		var err error
		u.lane.StartThen(context.Background(), string(task), func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, control.TaskLimit)
			defer cancel()
			err = d.Upkeep(ctx, task)
		}, func() {
			u.mu.Lock()
			defer u.mu.Unlock()
			u.control.Ended(task, err == nil)
		})
	}
	return s
}

// EnableSync runs a driver's EnableSync. The keeper checks the server before that step, so call
// [Upkeep.Check] first.
func (u *Upkeep) EnableSync(enableSync func() error) error {
	err := u.prove(u.control.Acks.BeginQuery, enableSync)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.control.Expedite(dbstate.RecordEvents)
	return err
}

// Heartbeat runs a driver's CommitHeartbeat.
func (u *Upkeep) Heartbeat(commit func() error) error {
	return u.prove(u.control.Acks.BeginHeartbeat, commit)
}

func (u *Upkeep) prove(begin func(time.Duration) syncset.Proof, attempt func() error) error {
	u.mu.Lock()
	proof := begin(time.Since(began))
	u.mu.Unlock()
	err := attempt()
	if err == nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.control.Acks.Proved(proof)
	}
	return err
}

// Stop ends the running tasks, as the keeper does before CatchUp and Demote, and when it ends.
func (u *Upkeep) Stop() { u.lane.Stop(context.Background()) }
