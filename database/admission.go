package database

import (
	"context"
	"sync"
	"time"
)

// Admission stops new connections to the group's addresses while the primary is demoted. A server
// that is shutting down would refuse their logins, and a pool such as PgBouncer then stalls for long.
// It is only an optimization, so its methods return no errors. Taking the addresses down ends its effect.
type Admission interface {
	// Suspend makes new connections to the VIPs wait. It returns when logins that have begun should
	// have ended.
	Suspend(ctx context.Context)
	// Close makes them wait too, but returns at once. It also refuses them at the node port.
	Close()
	// Resume undoes both.
	Resume()
}

// openAdmission never stops a connection.
type openAdmission struct{}

func (openAdmission) Suspend(context.Context) {}
func (openAdmission) Close()                  {}
func (openAdmission) Resume()                 {}

// briefDrain is how long new connections wait for a drain, during which they could still read.
const briefDrain = 300 * time.Millisecond

// whileSuspended runs a drain, and returns with new connections suspended if it succeeds. Logins
// end before the drain begins, so that waiting for them doesn't lengthen the pause of the writes.
func whileSuspended(ctx context.Context, a Admission, drain func() error) error {
	a.Suspend(ctx)
	var resumed sync.WaitGroup
	resumed.Add(1)
	timer := time.AfterFunc(briefDrain, func() {
		defer resumed.Done()
		a.Resume()
	})
	err := drain()
	if !timer.Stop() {
		if resumed.Wait(); err == nil {
			a.Suspend(ctx)
		}
	}
	return err
}
