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
	// Resume undoes both. The clients that have waited log in as the server has places for them.
	Resume()
	// Prepare makes the same true of a new primary, whose VIPs are about to come up. For a short time,
	// it has no places while lacksStandby is true.
	Prepare(ctx context.Context, lacksStandby func() bool)
}

// openAdmission never stops a connection.
type openAdmission struct{}

func (openAdmission) Suspend(context.Context)              {}
func (openAdmission) Close()                               {}
func (openAdmission) Resume()                              {}
func (openAdmission) Prepare(context.Context, func() bool) {}

// longestWait is how long new connections wait for a drain. Many drivers give up after 10 s, and the last
// SYN before that leaves after 7 s. The rest of the move has the time in between.
const longestWait = 5 * time.Second

// whileSuspended runs a drain, and returns with new connections suspended if it succeeds. Logins
// end before the drain begins, so that waiting for them doesn't lengthen the pause of the writes.
// During a longer drain than longestWait, clients log in at this server again.
func whileSuspended(ctx context.Context, a Admission, drain func() error) error {
	began := time.Now()
	a.Suspend(ctx)
	var resumed sync.WaitGroup
	resumed.Add(1)
	timer := time.AfterFunc(longestWait-time.Since(began), func() {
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
