package mysqlbase

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// Kept is how many connections the daemon keeps open. Further ones are made when all are in use.
	Kept = 6
	// spareLasts is how long a further connection stays open without being used.
	spareLasts = time.Minute
	// loginTime is how long a login may take. It goes on when its caller gives up, for the next one.
	loginTime = 2 * time.Minute
	// refusalPause is between two logins at a server whose connections are used up.
	refusalPause = 50 * time.Millisecond
	// eagerLogins is how many have a tenth of that pause, after the start and after each success.
	// Clients compete for each place that gets free, but the server may log every refusal.
	eagerLogins = 1000
)

var errDisconnected = errors.New("solevip's connections to the database server are closed")

// lane is one use of the kept connections. Its statements may block in the server, also after they
// were given up, so its width limits how many connections they can hold.
type lane struct {
	turns chan struct{}
	// urgent statements need no table. The last idle connection is kept for them.
	urgent bool
	// yields frees the turn of a statement that was given up, so that no step waits for an earlier one.
	yields bool
}

func newLane(width int) *lane { return &lane{turns: make(chan struct{}, width)} }

func urgentLane() *lane { return &lane{turns: make(chan struct{}, 1), urgent: true} }

// kept are the connections to the server on this machine. No time-out of a caller closes one: a
// server that is full or slow may give no other.
type kept struct {
	logIn func(ctx context.Context, widen bool) (*link, error)
	// exited reports whether the server of the last connection has ended.
	exited func() bool

	lifetime context.Context // of all logins and statements; it ends with [kept.close]
	end      context.CancelFunc
	tasks    sync.WaitGroup

	mu      sync.Mutex
	changed chan struct{} // closed, and replaced, when a connection or a failure has come
	idle    []*link
	busy    int         // connections in use, or whose statement was given up
	urgent  int         // of those
	waiting int         // callers
	least   int         // 0 until the first check: a command needs only what it uses
	logins  []time.Time // when those began that are under way
	failed  error       // of the last login
	ended   int         // counts logins
	refused int         // in a row
	madeAt  time.Time   // when a login last succeeded
	slowAt  time.Time   // when a slow login last ended
	// orphaned says that the server had ended at the last login. No busy connection is worth waiting
	// for then, and it may be the waiting caller's own.
	orphaned bool
}

func newKept(logIn func(context.Context, bool) (*link, error), exited func() bool) *kept {
	k := &kept{logIn: logIn, exited: exited, changed: make(chan struct{})}
	k.lifetime, k.end = context.WithCancel(context.Background())
	return k
}

// take waits for a connection that is idle, comes back, or is made. The caller has its turn in the lane.
func (k *kept) take(ctx context.Context, l *lane) (*link, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.waiting++
	defer func() { k.waiting-- }()
	for before := k.ended; ; {
		k.dropDead()
		switch {
		case k.lifetime.Err() != nil:
			return nil, errDisconnected
		case ctx.Err() != nil && k.failed != nil && !k.loginLasts(): // or the server may hang since
			if errors.Is(k.failed, context.Cause(ctx)) {
				return nil, k.failed
			}
			return nil, fmt.Errorf("%w (%w)", k.failed, context.Cause(ctx))
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case len(k.idle) > 1 || len(k.idle) == 1 && (l.urgent || k.urgent > 0):
			return k.lend(l), nil
		case k.ended != before && k.failed != nil && !IsFull(k.failed) && (k.busy == 0 || k.orphaned):
			return nil, k.failed
		}
		k.fill(k.waiting + 1)
		changed := k.changed
		k.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-k.lifetime.Done():
		}
		k.mu.Lock()
	}
}

// forgetFailure follows any successful login. While enough connections are kept, only a test logs in.
func (k *kept) forgetFailure() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failed = nil
}

// loginLasts reports whether a slow login is under way. It is called with the lock.
func (k *kept) loginLasts() bool { return len(k.logins) > 0 && time.Since(k.logins[0]) > slowLogin }

// lend prefers the connection that the lane had last, so that all are used, and none looks idle to a
// tool like pt-kill. It is called with the lock.
func (k *kept) lend(l *lane) *link {
	i := len(k.idle) - 1
	for j, c := range k.idle {
		if c.lane == l {
			i = j
		}
	}
	c := k.idle[i]
	k.idle, c.lane = slices.Delete(k.idle, i, i+1), l
	k.count(l, +1)
	return c
}

func (k *kept) count(l *lane, n int) {
	if k.busy += n; l.urgent {
		k.urgent += n
	}
}

// giveBack ends the use of a connection, and closes one that isn't fit for the next.
func (k *kept) giveBack(c *link, fit bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.count(c.lane, -1)
	k.park(c, fit)
}

// park is called with the lock.
func (k *kept) park(c *link, fit bool) {
	if c.idleSince = time.Now(); fit && k.lifetime.Err() == nil {
		k.idle = append(k.idle, c)
	} else {
		c.close()
	}
	k.announce()
}

func (k *kept) announce() {
	close(k.changed)
	k.changed = make(chan struct{})
}

// dropDead forgets the connections that the server has ended. It is called with the lock.
func (k *kept) dropDead() {
	k.idle = slices.DeleteFunc(k.idle, func(c *link) bool {
		dead := !c.alive()
		if dead {
			c.close()
		}
		return dead
	})
}

// tend replaces the connections that were ended, and closes one that is spare.
func (k *kept) tend() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.least = Kept
	k.dropDead()
	if len(k.idle)+k.busy > Kept && len(k.idle) > 2 && time.Since(k.idle[0].idleSince) > spareLasts {
		k.idle[0].close()
		k.idle = k.idle[1:]
	}
	k.fill(1)
}

// fill begins the logins that are needed for so many idle connections, and for those that are kept.
// After a failure it begins one at a time. It is called with the lock.
func (k *kept) fill(idle int) {
	lacking := max(idle, k.least-k.busy) - len(k.idle)
	if k.failed != nil {
		lacking = min(lacking, 1)
	}
	for k.lifetime.Err() == nil && len(k.logins) < lacking {
		began, widen := time.Now(), len(k.idle)+k.busy > 0
		k.logins = append(k.logins, began)
		k.tasks.Go(func() { k.add(began, widen) })
	}
}

// add makes one connection. Only over another one can the server's limit be widened for it.
func (k *kept) add(began time.Time, widen bool) {
	ctx, cancel := Soon(k.lifetime, loginTime)
	defer cancel()
	c, err := k.logIn(ctx, widen)
	slow, orphaned := time.Since(began) > slowLogin, err != nil && k.exited()
	k.mu.Lock()
	// On a busy machine, a login that found no server may end after one that reached it.
	if absent := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist); err == nil {
		k.failed, k.orphaned, k.madeAt = nil, false, time.Now()
	} else if !absent || !began.Before(k.madeAt) {
		k.failed, k.orphaned = err, orphaned
	}
	if err != nil && (IsFull(err) || k.busy > 0 && !orphaned) { // callers wait on, and would try again at once
		pause := refusalPause
		if k.refused++; k.refused < eagerLogins && !widen {
			pause /= 10
		}
		k.mu.Unlock()
		sleep.For(ctx, pause)
		k.mu.Lock()
	}
	defer k.mu.Unlock()
	i := slices.Index(k.logins, began)
	k.logins, k.ended = slices.Delete(k.logins, i, i+1), k.ended+1
	if err != nil {
		k.announce()
		return
	}
	if k.refused = 0; slow && widen { // the first ones also wait for a server that starts
		k.slowAt = time.Now()
	}
	k.park(c, true)
	k.fill(0)
}

func (k *kept) isEmpty() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.idle)+k.busy == 0
}

func (k *kept) takeIdle() (idle []*link) {
	k.mu.Lock()
	defer k.mu.Unlock()
	idle, k.idle = k.idle, nil
	return idle
}

// close ends all statements and logins here, and closes the connections.
func (k *kept) close() {
	k.mu.Lock()
	k.end()
	for _, c := range k.idle {
		c.close()
	}
	k.idle = nil
	k.mu.Unlock()
	k.tasks.Wait()
}

// start runs a task that close waits for. After that it runs it all the same: it then ends at once.
func (k *kept) start(task func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lifetime.Err() != nil {
		go task()
		return
	}
	k.tasks.Go(task)
}

// lanes are the uses of the kept connections.
type lanes struct {
	work, watch, heartbeat, meter, log *lane
	signals                            *lane
	pulse, wait                        *lane
	quick                              *lane // for KILL, and for max_connections
}

func newLanes() lanes {
	l := lanes{work: newLane(5), watch: newLane(4), heartbeat: newLane(1), meter: newLane(1), log: newLane(1),
		signals: newLane(1), pulse: urgentLane(), wait: urgentLane(), quick: urgentLane()}
	l.work.yields = true
	return l
}

// Session takes a connection, to be closed by the caller.
func (h *Host) Session(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.work, true) }

// Watch takes a connection for reading only. Statements that change something never use these up.
func (h *Host) Watch(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.watch, true) }

// Lasting takes a connection whose statement goes on in the server when it is given up here. It is
// for commits that may wait for a replica.
func (h *Host) Lasting(ctx context.Context) (*Session, error) {
	return h.take(ctx, h.lanes.work, false)
}

// Heartbeats takes the connection for heartbeats. As with [Host.Lasting], a statement that is given
// up goes on in the server. The next heartbeat waits for its end.
func (h *Host) Heartbeats(ctx context.Context) (*Session, error) {
	return h.take(ctx, h.lanes.heartbeat, false)
}

// Pulse takes a connection for reading variables, which shows that the server is up. While a change
// of accounts waits for the standby, MySQL lets nobody log in or read a table.
func (h *Host) Pulse(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.pulse, false) }

// Switch takes a connection for switching the wait for the standby on or off. No such statement
// overtakes an earlier one, even if that was given up.
func (h *Host) Switch(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.wait, false) }

// Log takes a connection for reading the end of the binary log. That hangs while the log is locked,
// and no KILL ends it. It then holds up one connection, not one for each check.
func (h *Host) Log(ctx context.Context) (*Session, error) { return h.take(ctx, h.lanes.log, false) }

// Once takes a connection for one statement, and returns its first row.
func Once(ctx context.Context, take func(context.Context) (*Session, error), statement string, args ...any) (map[string]string, error) {
	c, err := take(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Row(ctx, statement, args...)
}

// take waits for a turn in a lane, and for a connection. With kills, a statement that is given up is
// ended in the server.
func (h *Host) take(ctx context.Context, l *lane, kills bool) (*Session, error) {
	select {
	case l.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("solevip's earlier statements are still running: %w", context.Cause(ctx))
	}
	c, err := h.kept.take(ctx, l)
	if err != nil {
		<-l.turns
		return nil, fmt.Errorf("connect to %s: %w", h.kind.Name, err)
	}
	return &Session{Conn: c.conn, link: c, host: h, kills: kills}, nil
}
