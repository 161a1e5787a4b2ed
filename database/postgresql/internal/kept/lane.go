package kept

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// LoginTime is how long a login may take. By default the server gives it up after a minute.
	LoginTime = 70 * time.Second
	// pingTime is how long a kept connection may be silent until another one is made.
	pingTime = time.Second
	// turnTime is how long a caller waits for a connection in use until another one is made.
	turnTime = 200 * time.Millisecond
	// spareTime is how long a connection of replication is kept until an ordinary one is tried again.
	spareTime = 30 * time.Second
	// weakTime is how long an unverified connection is kept until a verified one is tried again.
	weakTime = 3 * time.Second
	// mostStuck limits the connections that a hanging server is left with.
	mostStuck = 2
)

// Login makes a connection for a lane.
type Login func(context.Context) (*Conn, error)

// Lane keeps one connection for one purpose, so that no other purpose can use it up. It has more
// only while callers overlap. It logs in beside its callers, and a late login serves the next one.
type Lane struct {
	ctx  context.Context // of the logins
	end  context.CancelFunc
	work sync.WaitGroup

	mu      sync.Mutex
	idle    *Conn
	lent    int // connections that callers have
	stuck   int // connections whose query was given up, and hasn't ended
	last    *attempt
	used    time.Time
	changed chan struct{} // closed and replaced when a connection arrives, or a login ends
}

// attempt is one login.
type attempt struct {
	began time.Time
	ended bool
	err   error
}

// NewLane returns a lane without a connection.
func NewLane() *Lane {
	l := &Lane{changed: make(chan struct{})}
	l.ctx, l.end = context.WithCancel(context.Background())
	return l
}

// Close ends the logins, and closes the connections. Those in use are closed at their release.
func (l *Lane) Close() {
	l.mu.Lock()
	l.end()
	l.mu.Unlock()
	l.work.Wait()
	l.Drain()
}

// Drain closes the connection unless it is in use.
func (l *Lane) Drain() {
	l.mu.Lock()
	c := l.idle
	l.idle = nil
	l.mu.Unlock()
	if c != nil {
		c.Drop()
	}
}

// Take returns a connection that has just answered, to be released by the caller.
func (l *Lane) Take(ctx context.Context, login Login) (*Conn, error) {
	for began := time.Now(); ; {
		c, changed, err := l.next(began, login)
		switch {
		case c != nil && c.answers(ctx):
			return c, nil
		case c != nil:
			c.Release()
		case changed == nil:
			return nil, err
		default:
			select {
			case <-changed:
			case <-time.After(turnTime):
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil && err != nil {
			if errors.Is(err, context.Cause(ctx)) {
				return nil, err
			}
			return nil, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		} else if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
}

func (c *Conn) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	_, err := c.Run(ctx, ";")
	return err == nil
}

// next lends the connection, or says what to wait for, or fails. A login that began before the
// caller came says nothing of the server as it is now.
func (l *Lane) next(came time.Time, login Login) (c *Conn, changed <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used = time.Now()
	if a := l.last; a != nil && !a.began.Before(came) {
		err = a.err
	}
	switch {
	case l.ctx.Err() != nil:
		return nil, nil, errors.New("solevip has closed its connections")
	case l.idle != nil:
		c = l.lend()
		if age := time.Since(c.born); c.spare && age > spareTime || c.Way.Weak() && age > weakTime {
			c.born = time.Now()
			l.begin(login)
		}
		return c, nil, nil
	case err != nil && (!turnedAway(err) || l.lent+l.stuck == 0):
		return nil, nil, err
	case err == nil && l.stuck < mostStuck && (l.lent+l.stuck == 0 || time.Since(came) >= turnTime):
		l.begin(login)
	}
	return nil, l.changed, err
}

// Idle returns the connection without trying it, or nil if none is ready.
func (l *Lane) Idle() *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lend()
}

// lend is called with the lock.
func (l *Lane) lend() (c *Conn) {
	if c, l.idle = l.idle, nil; c != nil {
		c.lane = l
		l.lent++
	}
	return c
}

// begin starts a login unless one is under way. It is called with the lock.
func (l *Lane) begin(login Login) {
	if l.last != nil && !l.last.ended {
		return
	}
	a := &attempt{began: time.Now()}
	l.last = a
	l.work.Go(func() {
		ctx, cancel := context.WithTimeoutCause(l.ctx, LoginTime, errors.New("the login gets no response"))
		defer cancel()
		c, err := login(ctx)
		l.keep(c, func() { a.ended, a.err = true, err })
	})
}

// keep makes a connection the idle one, unless it is of no use or a better one is there. The
// function is called with the lock.
func (l *Lane) keep(c *Conn, note func()) {
	l.mu.Lock()
	note()
	if c != nil && !c.IsClosed() && c.TxStatus() == 'I' && l.ctx.Err() == nil && c.betterThan(l.idle) {
		c, l.idle = l.idle, c
	}
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	if c != nil {
		c.Drop()
	}
}

func (c *Conn) betterThan(other *Conn) bool {
	if other == nil {
		return true
	}
	if c.Way.Weak() != other.Way.Weak() {
		return other.Way.Weak()
	}
	return other.spare && !c.spare
}

func (l *Lane) takeBack(c *Conn) {
	if c.rested == nil {
		l.keep(c, func() { l.lent-- })
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lent--
	l.stuck++
	rest := func() {
		select {
		case <-c.rested:
			c.rested = nil
		case <-l.ctx.Done():
			c.Drop()
		}
		l.keep(c, func() { l.stuck-- })
	}
	if l.ctx.Err() != nil { // nobody waits for the lane's work any more
		go rest()
		return
	}
	l.work.Go(rest)
}

// Tend makes sure, in the background, that the next caller finds a connection that works.
func (l *Lane) Tend(login Login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil || l.lent > 0 || l.last != nil && !l.last.ended {
		return
	}
	l.work.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, 2*pingTime)
		defer cancel()
		if c, err := l.Take(ctx, login); err == nil {
			c.Release()
		}
	})
}

// Outside reports whether the lane has no connection at all, and only because its login is still
// under way or was turned away. Then nothing is known of the server's health.
func (l *Lane) Outside() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.idle == nil && l.lent+l.stuck == 0 && l.last != nil && (!l.last.ended || turnedAway(l.last.err))
}

// turnedAway reports whether a login failed although existing connections may still work.
func turnedAway(err error) bool { return Full(err) || Rejection(err) != nil }
